/* upgrade: see upgrade.h. It also raises the warning that an upgrade is held. */
#include "verdict/upgrade.h"

#include "verdict/verdict_priv.h"
#include "wire/blockers.h"
#include "wire/messages.h"

static bool holds_upgrade(const struct judged_member *member)
{
    return field_is_true(member->status, "upgrade_held");
}

void judge_upgrade_hold(struct judgement *judgement)
{
    for (size_t i = 0; i < judgement->member_count; i++)
        judgement->members[i].is_marked = holds_upgrade(&judgement->members[i]);
    warning_add_for_marked(judgement, KIND_upgrade_held, WARNING_ADVISORY, "holds", "hold",
                           " the upgrade, so the newest protocol version is not active" REMEDY
                           "finish it once you no longer need a rollback (toystore upgrade "
                           "--finish)");
}

static unsigned highest(const struct judgement *judgement, const char *field)
{
    uint64_t value = 0;
    for (size_t i = 0; i < judgement->member_count; i++)
        value = max_u64(value, field_count(judgement->members[i].status, field));
    return (unsigned)min_u64(value, UINT32_MAX);
}

static void add_blocker(struct upgrade *upgrade, const char *name, const char *why,
                        const char *remedy)
{
    for (size_t i = 0; i < json_array_size(upgrade->waits_for); i++)
        if (field_is(json_array_get(upgrade->waits_for, i), "name", name))
            return;
    json_array_append_new(upgrade->waits_for,
                          json_pack("{ssssss}", "name", name, "why", why, "remedy", remedy));
}

static void add_older(struct upgrade *upgrade, const char *name)
{
    add_blocker(upgrade, name, "runs an older release", "upgrade toystore there");
}

static void add_silent(struct upgrade *upgrade, const char *name, bool is_storing)
{
    add_blocker(upgrade, name, BLOCKER_SILENT,
                is_storing ? "follow the advice of toystore status"
                           : "check the mount; a dead one is forgotten after a minute");
}

/* A node also knows the commands that are connected to it, and former members that have data. */
static void add_reported_blockers(struct upgrade *upgrade, const struct judgement *judgement,
                                  const struct judged_member *node)
{
    const json_t *blockers = json_object_get(node->status, "protocol_waits_for");
    for (size_t i = 0; i < json_array_size(blockers); i++) {
        const json_t *blocker = json_array_get(blockers, i);
        const char *name = field_text(blocker, "name");
        const struct judged_member *member = member_with(judgement, "name", name);
        /* A member's own report is more recent, and list_blockers() uses that. */
        if (blocker_is_older(blocker) && (member == NULL || member->status == NULL))
            add_older(upgrade, name);
        else if (field_is(blocker, "why", BLOCKER_SILENT))
            add_silent(upgrade, name, member == NULL || member->is_storing);
    }
}

static void list_blockers(struct upgrade *upgrade, const struct judgement *judgement)
{
    for (size_t i = 0; i < judgement->member_count; i++) {
        const struct judged_member *member = &judgement->members[i];
        if (member->status == NULL) {
            if (member->is_placed || member->is_up)
                add_silent(upgrade, member->name, member->is_storing);
        } else if (field_count(member->status, "protocol_supported") < upgrade->newest) {
            add_older(upgrade, member->name);
        } else if (member->is_storing) {
            add_reported_blockers(upgrade, judgement, member);
        }
    }
}

static json_t *describe_member(const struct judged_member *member)
{
    return json_pack("{sssbsO?sO?sO?}", "name", member->name, "storing", member->is_storing,
                     "version", json_object_get(member->status, "version"), "supports",
                     json_object_get(member->status, "protocol_supported"), "hold",
                     json_object_get(member->status, "upgrade_hold"));
}

struct upgrade upgrade_evaluate(json_t *cluster)
{
    struct judgement judgement = {.evidence = &(struct verdict_evidence){.cluster = cluster}};
    members_load(&judgement);
    struct upgrade upgrade = {.state = UPGRADE_AUTOMATIC,
                              .active = highest(&judgement, "protocol"),
                              .newest = (unsigned)max_u64(highest(&judgement, "protocol_supported"),
                                                          PROTOCOL_VERSION_HIGH),
                              .probe_interval_ms = highest(&judgement, "probe_interval_ms"),
                              .has_silent_node = judgement.own == NULL,
                              .members = json_array(),
                              .waits_for = json_array()};
    for (size_t i = 0; i < judgement.member_count; i++) {
        const struct judged_member *member = &judgement.members[i];
        if (!member->is_placed && !member->is_up)
            continue;
        json_array_append_new(upgrade.members, describe_member(member));
        upgrade.has_silent_node |= member->is_storing && member->status == NULL;
        upgrade.has_lagging_member |=
            member->status != NULL && field_count(member->status, "protocol") < upgrade.active;
        if (holds_upgrade(member))
            upgrade.state = UPGRADE_HELD;
        else if (upgrade.state == UPGRADE_AUTOMATIC && member->is_storing &&
                 json_object_get(member->status, "upgrade_hold") == NULL)
            upgrade.state = UPGRADE_UNKNOWN;
    }
    if (upgrade.active >= upgrade.newest)
        upgrade.state = UPGRADE_COMPLETE;
    else if (highest(&judgement, "protocol_minimum") >= upgrade.newest)
        upgrade.state = UPGRADE_ACTIVATING;
    if (upgrade.state != UPGRADE_COMPLETE)
        list_blockers(&upgrade, &judgement);
    members_release(&judgement);
    return upgrade;
}

void upgrade_free(struct upgrade *upgrade)
{
    json_decref(upgrade->members);
    json_decref(upgrade->waits_for);
    *upgrade = (struct upgrade){0};
}
