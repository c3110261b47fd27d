/* members: the members of a judgement, and the warnings about clients that do not answer and
 * about members that run an older release. */
#include "verdict/verdict_priv.h"

#include "wire/blockers.h"

#include <stdio.h>
#include <stdlib.h>

bool verdict_member_is_up(const json_t *member)
{
    return field_is(member, "state", "alive") || field_is(member, "state", "suspect");
}

bool verdict_ring_lacks_majority(const json_t *members)
{
    size_t in_ring = 0, up = 0;
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        in_ring += field_is_true(member, "in_ring");
        up += field_is_true(member, "in_ring") && verdict_member_is_up(member);
    }
    return 2 * up <= in_ring;
}

static int compare_members(const void *one, const void *other)
{
    const struct judged_member *a = one, *b = other;
    int by_name = strcmp(a->name, b->name);
    return by_name != 0 ? by_name : strcmp(a->id, b->id);
}

/* Returns NULL unless `report` is the status of the member `id`. Another process may have taken
 * over its address. */
static json_t *parse_status(json_t *report, const char *id)
{
    json_t *status = json_is_string(report) ? json_loads(text_of(report), JSON_ALLOW_NUL, NULL)
                                            : json_incref(report);
    if (field_is(status, "id", id))
        return status;
    json_decref(status);
    return NULL;
}

static bool is_in_live_layout(const json_t *cluster, const json_t *entry)
{
    const json_t *layouts = json_object_get(json_object_get(cluster, "ring"), "layouts");
    const json_t *oldest = json_object_get(json_array_get(layouts, 0), "members");
    for (size_t i = 0; i < json_array_size(oldest); i++)
        if (field_is(json_array_get(oldest, i), "id", field_text(entry, "id")))
            return true;
    return field_is_true(entry, "in_ring");
}

void members_load(struct judgement *judgement)
{
    const json_t *cluster = judgement->evidence->cluster;
    const json_t *entries = json_object_get(cluster, "members");
    judgement->member_count = json_array_size(entries);
    judgement->members = base_alloc((judgement->member_count + 1) * sizeof *judgement->members);
    for (size_t i = 0; i < judgement->member_count; i++) {
        const json_t *entry = json_array_get(entries, i);
        const char *id = field_text(entry, "id");
        judgement->members[i] = (struct judged_member){
            .entry = entry,
            .status = parse_status(json_object_get(json_object_get(cluster, "reports"), id), id),
            .id = id,
            .name = field_text(entry, "name"),
            .is_storing = field_is_true(entry, "storing"),
            .is_placed = is_in_live_layout(cluster, entry),
            .is_up = verdict_member_is_up(entry)};
        if (field_is(cluster, "id", id))
            judgement->own = judgement->members[i].status;
    }
    qsort(judgement->members, judgement->member_count, sizeof *judgement->members, compare_members);
}

void members_release(struct judgement *judgement)
{
    for (size_t i = 0; i < judgement->member_count; i++)
        json_decref(judgement->members[i].status);
    free(judgement->members);
}

struct judged_member *member_with(const struct judgement *judgement, const char *field,
                                  const char *value)
{
    for (size_t i = 0; i < judgement->member_count; i++)
        if (field_is(judgement->members[i].entry, field, value))
            return &judgement->members[i];
    return NULL;
}

const char *member_word(const struct judgement *judgement, const struct judged_member *member)
{
    bool is_clear = member->name[0] != '-' && member->name[0] != '\0';
    for (size_t i = 0; i < judgement->member_count; i++) {
        const struct judged_member *other = &judgement->members[i];
        is_clear &= other == member || (strcmp(other->name, member->name) != 0 &&
                                        strcmp(other->id, member->name) != 0 &&
                                        !field_is(other->entry, "host", member->name));
    }
    return quote_shell(is_clear ? member->name : member->id);
}

bool member_is_placed_as(const struct judged_member *member, const char *word)
{
    return member->is_placed && (strcmp(member->name, word) == 0 || strcmp(member->id, word) == 0);
}

bool members_share_address(const struct judged_member *one, const struct judged_member *other)
{
    return field_is(one->entry, "host", field_text(other->entry, "host")) &&
           field_number(one->entry, "rpc_port") == field_number(other->entry, "rpc_port");
}

bool member_is_too_old(const struct judged_member *member)
{
    return member->status != NULL && json_object_get(member->status, "secrets") == NULL;
}

/* A client that restarts is a new member with the old name or address. */
static bool has_restarted(const struct judgement *judgement, const struct judged_member *client)
{
    for (size_t i = 0; i < judgement->member_count; i++) {
        const struct judged_member *member = &judgement->members[i];
        if (member != client && member->is_up && !member->is_storing &&
            (members_share_address(member, client) || strcmp(member->name, client->name) == 0))
            return true;
    }
    return false;
}

bool member_is_silent_client(const struct judgement *judgement, const struct judged_member *member)
{
    return !member->is_storing && member->status == NULL &&
           !field_is(member->entry, "state", "left") && !has_restarted(judgement, member);
}

void names_insert(json_t *names, json_t *name)
{
    size_t at = 0;
    while (at < json_array_size(names) &&
           strcmp(text_of(json_array_get(names, at)), text_of(name)) < 0)
        at++;
    if (!json_equal(json_array_get(names, at), name))
        json_array_insert(names, at, name);
}

/* ---- older releases ---- */

#define CANNOT_ACTIVATE                                                                            \
    " an older release, so the cluster cannot activate its newest protocol version"

static const char *advise_upgrade(bool is_storing)
{
    return is_storing ? "upgrade toystore there, and restart each node, one at a time"
                      : "upgrade toystore there, and restart the mount or program. A mount from "
                        "before 0.3.0 cannot hand over, and needs one last unmount";
}

bool blocker_is_older(const json_t *blocker)
{
    return strncmp(field_text(blocker, "why"), BLOCKER_OLDER, strlen(BLOCKER_OLDER)) == 0;
}

/* The other reasons to wait are over within seconds, or have a warning of their own. */
static json_t *list_upgrade_blockers(const struct judgement *judgement)
{
    json_t *names = json_array();
    for (size_t i = 0; i < judgement->member_count; i++) {
        const struct judged_member *member = &judgement->members[i];
        const json_t *blockers = json_object_get(member->status, "protocol_waits_for");
        for (size_t at = 0; member->is_storing && at < json_array_size(blockers); at++) {
            const json_t *blocker = json_array_get(blockers, at);
            if (blocker_is_older(blocker))
                names_insert(names, json_object_get(blocker, "name"));
        }
    }
    return names;
}

/* A node and a mount may have one name. Of those, only the older one holds an upgrade back. */
static bool member_has_older_namesake(const struct judgement *judgement,
                                      const struct judged_member *member)
{
    for (size_t i = 0; member->status != NULL && i < judgement->member_count; i++) {
        const struct judged_member *other = &judgement->members[i];
        if (other->status != NULL && strcmp(other->name, member->name) == 0 &&
            strverscmp(field_text(other->status, "version"),
                       field_text(member->status, "version")) < 0)
            return true;
    }
    return false;
}

/* Warns about the storage nodes, or about the clients. */
static void judge_releases_of(struct judgement *judgement, const json_t *blockers, bool is_storing)
{
    for (size_t i = 0; i < judgement->member_count; i++) {
        struct judged_member *member = &judgement->members[i];
        member->is_marked = member->is_storing == is_storing &&
                            list_has_text(blockers, member->name) &&
                            !member_has_older_namesake(judgement, member);
    }
    warning_add_for_marked(judgement, KIND_upgrade_waits, WARNING_ADVISORY, "runs", "run",
                           CANNOT_ACTIVATE REMEDY "%s", advise_upgrade(is_storing));
    for (size_t i = 0; i < judgement->member_count; i++) {
        struct judged_member *member = &judgement->members[i];
        member->is_marked = member->is_storing == is_storing && member_is_too_old(member) &&
                            !list_has_text(blockers, member->name);
    }
    warning_add_for_marked(judgement, KIND_member_too_old, WARNING_ADVISORY, "runs", "run",
                           " an older release, which does not report all failures" REMEDY "%s",
                           advise_upgrade(is_storing));
}

static void judge_releases(struct judgement *judgement)
{
    json_t *blockers = list_upgrade_blockers(judgement);
    for (size_t i = 0; i < json_array_size(blockers); i++) {
        const char *name = text_of(json_array_get(blockers, i));
        if (member_with(judgement, "name", name) == NULL) /* it is connected to a node */
            warning_add(judgement, KIND_upgrade_waits, WARNING_ADVISORY, NULL,
                        "%s runs" CANNOT_ACTIVATE REMEDY
                        "upgrade toystore there, and end that program",
                        quote_name(name));
    }
    judge_releases_of(judgement, blockers, true);
    judge_releases_of(judgement, blockers, false);
    json_decref(blockers);
}

void judge_members(struct judgement *judgement)
{
    judge_admissions(judgement);
    judge_absent_nodes(judgement);
    if ((judgement->own == NULL || judgement->layout == NULL) &&
        json_array_size(judgement->warnings) == 0)
        warning_add(judgement, KIND_member_unknown, WARNING_CONDITION, NULL,
                    "the node returned no report of itself, its members or its ring" REMEDY
                    "try again");
    for (size_t i = 0; i < judgement->member_count; i++)
        judgement->members[i].is_marked =
            member_is_silent_client(judgement, &judgement->members[i]);
    warning_add_for_marked(judgement, KIND_client_unknown, WARNING_ADVISORY,
                           "is a client that does", "are clients that do",
                           " not answer" REMEDY
                           "check the mount or program, and its machine. A dead "
                           "client is forgotten after a minute");
    judge_releases(judgement);
    judge_upgrade_hold(judgement);
}

/* ---- the list of members ---- */

static const char *describe_health(const struct judged_member *member)
{
    if (member->status == NULL)
        return "unknown";
    if (member->has_warning)
        return "warning";
    if (member_is_too_old(member))
        return "unknown";
    return member->has_advisory ? "advisory" : "well";
}

static void copy_fields(json_t *to, const json_t *from, const char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        json_t *value = json_object_get(from, names[i]);
        json_object_set(to, names[i], value != NULL ? value : null_value());
    }
}

json_t *describe_members(const struct judgement *judgement)
{
    static const char *const of_entry[] = {"name", "id", "zone", "storing", "in_ring", "state"};
    static const char *const of_status[] = {"version",      "disk_bytes", "disk_free_bytes",
                                            "full_percent", "fullest",    "disks"};
    json_t *list = json_array();
    for (size_t i = 0; i < judgement->member_count; i++) {
        const struct judged_member *member = &judgement->members[i];
        const char *host = field_text(member->entry, "host");
        json_t *one = json_object();
        copy_fields(one, member->entry, of_entry, ARRAY_COUNT(of_entry));
        json_object_set_new(one, "address",
                            json_sprintf(strchr(host, ':') ? "[%s]:%lld" : "%s:%lld", host,
                                         field_number(member->entry, "rpc_port")));
        if (json_object_get(member->entry, "role") != NULL)
            json_object_set(one, "role", json_object_get(member->entry, "role"));
        json_object_set_new(one, "health", json_string(describe_health(member)));
        copy_fields(one, member->status, of_status, ARRAY_COUNT(of_status));
        json_array_append_new(list, one);
    }
    return list;
}
