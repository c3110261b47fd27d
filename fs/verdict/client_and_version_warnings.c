/* client_and_version_warnings: the members of a judgement, and the warnings about clients that do
 * not answer and about members that run an older release. */
#include "verdict/verdict_priv.h"

#include "wire/upgrade_blockers.h"

#include <stdlib.h>

bool verdict_ring_lacks_majority(const struct member_info_list *members)
{
    size_t in_ring = 0, up = 0;
    FOR_ITEMS (member, *members) {
        in_ring += field_or(member->in_ring, false);
        up += field_or(member->in_ring, false) && member_info_is_up(member);
    }
    return 2 * up <= in_ring;
}

static int compare_members(const void *one, const void *other)
{
    const struct judged_member *a = one, *b = other;
    int by_name = strcmp(a->name, b->name);
    return by_name != 0 ? by_name : strcmp(a->id, b->id);
}

void members_load(struct judgement *judgement)
{
    const struct cluster_report *cluster = judgement->evidence->cluster;
    struct judged_member *members = base_alloc((cluster->members.count + 1) * sizeof *members);
    judgement->members.items = members;
    FOR_ITEMS (entry, cluster->members) {
        struct status_report *status = cluster_decode_status(cluster, entry->id);
        bool is_in_ring =
            field_or(entry->in_ring, layout_info_has(ring_newest(&cluster->ring), entry->id));
        members[judgement->members.count++] = (struct judged_member){
            .entry = entry,
            .status = status,
            .id = entry->id,
            .name = entry->name,
            .is_storing = entry->storing,
            .is_in_ring = is_in_ring,
            .is_placed = is_in_ring || layout_info_has(cluster->ring.layouts.items, entry->id),
            .is_up = member_info_is_up(entry)};
        if (field_is(cluster->id, entry->id))
            judgement->own = status;
    }
    qsort(members, judgement->members.count, sizeof *members, compare_members);
}

void members_release(struct judgement *judgement)
{
    FOR_ITEMS (member, judgement->members)
        report_free(member->status);
    free(judgement->members.items);
}

struct judged_member *member_by_id(const struct judgement *judgement, const char *id)
{
    FOR_ITEMS (member, judgement->members)
        if (strcmp(member->id, id) == 0)
            return member;
    return NULL;
}

struct judged_member *member_by_name(const struct judgement *judgement, const char *name)
{
    FOR_ITEMS (member, judgement->members)
        if (strcmp(member->name, name) == 0)
            return member;
    return NULL;
}

bool member_has_place(const struct judged_member *member, const char *place)
{
    return member->status != NULL && field_is(member->status->place, place);
}

bool member_joined_after(const struct judgement *judgement, const struct judged_member *member,
                         uint64_t layout)
{
    FOR_ITEMS (admission, judgement->evidence->cluster->joined_after)
        if (field_is(admission->id, member->id))
            return admission->layout >= layout;
    return false;
}

const char *member_word(const struct judgement *judgement, const struct judged_member *member)
{
    bool is_clear = member->name[0] != '-' && member->name[0] != '\0';
    FOR_ITEMS (other, judgement->members)
        is_clear &= other == member || (strcmp(other->name, member->name) != 0 &&
                                        strcmp(other->id, member->name) != 0 &&
                                        !field_is(other->entry->host, member->name));
    return quote_shell(is_clear ? member->name : member->id);
}

bool member_is_placed_as(const struct judged_member *member, const char *word)
{
    return member->is_placed && (strcmp(member->name, word) == 0 || strcmp(member->id, word) == 0);
}

bool members_share_address(const struct judged_member *one, const struct judged_member *other)
{
    return field_is(one->entry->host, other->entry->host) &&
           one->entry->rpc_port == other->entry->rpc_port;
}

bool member_is_too_old(const struct judged_member *member)
{
    return member->status != NULL && !member->status->secrets.is_known;
}

/* A client that restarts is a new member with the old name or address. */
static bool has_restarted(const struct judgement *judgement, const struct judged_member *client)
{
    FOR_ITEMS (member, judgement->members)
        if (member != client && member->is_up && !member->is_storing &&
            (members_share_address(member, client) || strcmp(member->name, client->name) == 0))
            return true;
    return false;
}

bool member_is_silent_client(const struct judgement *judgement, const struct judged_member *member)
{
    return !member->is_storing && member->status == NULL &&
           !field_is(member->entry->state, "left") && !has_restarted(judgement, member);
}

void names_insert(struct arena *arena, struct text_list *names, const char *name)
{
    if (list_has_text(*names, name))
        return;
    const char **at = REPORT_APPEND(arena, names);
    for (; at > names->items && strcmp(at[-1], name) > 0; at--)
        at[0] = at[-1];
    *at = name;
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

bool blocker_is_older(const struct blocker_info *blocker)
{
    return strncmp(blocker->why, BLOCKER_OLDER, strlen(BLOCKER_OLDER)) == 0;
}

/* The other reasons to wait are over within seconds, or have a warning of their own. */
static struct text_list list_upgrade_blockers(const struct judgement *judgement)
{
    struct text_list names = {0};
    FOR_ANSWERED (member, judgement)
        FOR_ITEMS (blocker, member->status->protocol_waits_for)
            if (member->is_storing && blocker_is_older(blocker))
                names_insert(judgement->arena, &names, blocker->name);
    return names;
}

/* A node and a mount may have one name. Of those, only the older one holds an upgrade back. */
static bool member_has_older_namesake(const struct judgement *judgement,
                                      const struct judged_member *member)
{
    FOR_ANSWERED (other, judgement)
        if (member->status != NULL && strcmp(other->name, member->name) == 0 &&
            strverscmp(other->status->version, member->status->version) < 0)
            return true;
    return false;
}

/* Warns about the storage nodes, or about the clients. */
static void judge_releases_of(struct judgement *judgement, struct text_list blockers,
                              bool is_storing)
{
    FOR_ITEMS (member, judgement->members)
        member->is_marked = member->is_storing == is_storing &&
                            list_has_text(blockers, member->name) &&
                            !member_has_older_namesake(judgement, member);
    warning_add_for_marked(judgement, KIND_upgrade_waits, WARNING_ADVISORY, "runs", "run",
                           CANNOT_ACTIVATE REMEDY "%s", advise_upgrade(is_storing));
    FOR_ITEMS (member, judgement->members)
        member->is_marked = member->is_storing == is_storing && member_is_too_old(member) &&
                            !list_has_text(blockers, member->name);
    warning_add_for_marked(judgement, KIND_member_too_old, WARNING_ADVISORY, "runs", "run",
                           " an older release, which does not report all failures" REMEDY "%s",
                           advise_upgrade(is_storing));
}

static void judge_releases(struct judgement *judgement)
{
    struct text_list blockers = list_upgrade_blockers(judgement);
    FOR_ITEMS (name, blockers)
        if (member_by_name(judgement, *name) == NULL) /* it is connected to a node */
            warning_add(judgement, KIND_upgrade_waits, WARNING_ADVISORY, NULL,
                        "%s runs" CANNOT_ACTIVATE REMEDY
                        "upgrade toystore there, and end that program",
                        quote_name(*name));
    judge_releases_of(judgement, blockers, true);
    judge_releases_of(judgement, blockers, false);
}

void judge_members(struct judgement *judgement)
{
    judge_admissions(judgement);
    judge_absent_nodes(judgement);
    if ((judgement->own == NULL || judgement->layout->members.count == 0) &&
        judgement->warnings.count == 0)
        warning_add(judgement, KIND_member_unknown, WARNING_CONDITION, NULL,
                    "the node returned no report of itself, its members or its ring" REMEDY
                    "try again");
    FOR_ITEMS (member, judgement->members)
        member->is_marked = member_is_silent_client(judgement, member);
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

void describe_members(struct judgement *judgement)
{
    FOR_ITEMS (member, judgement->members) {
        const struct member_info *entry = member->entry;
        struct member_health_info *info =
            REPORT_APPEND(judgement->arena, &judgement->report.members);
        *info = (struct member_health_info){
            .name = entry->name,
            .id = entry->id,
            .zone = entry->zone,
            .storing = entry->storing,
            .in_ring = entry->in_ring,
            .state = entry->state,
            .address =
                member_info_address(entry, arena_alloc(judgement->arena, MEMBER_ADDRESS_SIZE)),
            .role = entry->role,
            .health = describe_health(member),
            .clock_offset_ms = member->clock_offset_ms,
            .down = describe_outage(judgement, member)};
        if (member->status == NULL)
            continue;
        if (member->status->observed != NULL)
            info->mount_point = member->status->observed->mounted_at;
        info->version = known_text(member->status->version);
        info->disk_bytes = member->status->disk_bytes;
        info->disk_free_bytes = member->status->disk_free_bytes;
        info->full_percent = member->status->storage.full_percent;
        info->fullest = member->status->storage.fullest;
        info->disks = member->status->storage.disks;
    }
}
