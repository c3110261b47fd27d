/* Derives the state of a protocol upgrade from the members' reports (upgrade.h), and warns if an
 * upgrade is held. */
#include "verdict/upgrade.h"

#include "verdict/verdict_priv.h"
#include "wire/upgrade_blockers.h"
#include "wire/messages.h"

static bool holds_upgrade(const struct judged_member *member)
{
    return member->status != NULL && field_or(member->status->upgrade_held, false);
}

/* A node of an older release reports its hold file, but not `upgrade_held`, because it knows no
 * newer version. Its hold takes effect as soon as it is upgraded. */
static bool has_hold_file(const struct judged_member *member)
{
    return member->status != NULL && *field_or(member->status->upgrade_hold, "") != '\0';
}

void judge_upgrade_hold(struct judgement *judgement)
{
    FOR_ITEMS (member, judgement->members)
        member->is_marked = holds_upgrade(member);
    warning_add_for_marked(judgement, KIND_upgrade_held, WARNING_ADVISORY, "holds", "hold",
                           " the upgrade, so the newest protocol version is not active" REMEDY
                           "finish it once you no longer need a rollback (toystore upgrade "
                           "--finish)");
}

static void raise_to(unsigned *highest, struct optional_u64 field)
{
    if (field.is_known && field.value > *highest)
        *highest = (unsigned)min_u64(field.value, UINT32_MAX);
}

static void add_blocker(struct upgrade *upgrade, const char *name, const char *why,
                        const char *remedy)
{
    FOR_ITEMS (blocker, upgrade->waits_for)
        if (field_is(blocker->name, name))
            return;
    *REPORT_APPEND(&upgrade->arena, &upgrade->waits_for) = (struct upgrade_blocker_info){
        .name = report_copy(&upgrade->arena, name), .why = why, .remedy = remedy};
}

static void add_older(struct upgrade *upgrade, const char *name)
{
    add_blocker(upgrade, name, "runs an older release", "upgrade toystore there");
}

static void add_silent(struct upgrade *upgrade, const char *name, bool is_storing)
{
    add_blocker(upgrade, name, BLOCKER_SILENT,
                is_storing ? "follow the advice of toystore status"
                           : "check the mount; a dead one is forgotten after a minute, but a "
                             "frozen one must be resumed or ended");
}

/* Adds the obstacles that only a node knows: its connected commands, and former members with
 * data. */
static void add_reported_blockers(struct upgrade *upgrade, const struct judgement *judgement,
                                  const struct judged_member *node)
{
    FOR_ITEMS (blocker, node->status->protocol_waits_for) {
        const char *name = blocker->name;
        const struct judged_member *member = member_by_name(judgement, name);
        /* A member's own report is more recent, and list_blockers() uses that. */
        if (blocker_is_older(blocker) && member == NULL)
            add_blocker(upgrade, name, "runs an older release",
                        "upgrade toystore there, and end or hand over that process");
        else if (blocker_is_older(blocker) && member->status == NULL)
            add_older(upgrade, name);
        else if (field_is(blocker->why, BLOCKER_SILENT))
            add_silent(upgrade, name, member == NULL || member->is_storing);
    }
}

static void list_blockers(struct upgrade *upgrade, const struct judgement *judgement)
{
    FOR_ITEMS (member, judgement->members) {
        if (member->status == NULL) {
            if (member->is_placed || member->is_up)
                add_silent(upgrade, member->name, member->is_storing);
        } else if (field_or(member->status->protocol_supported, 0) < upgrade->newest) {
            add_older(upgrade, member->name);
        } else if (member->is_storing) {
            add_reported_blockers(upgrade, judgement, member);
        }
    }
}

static void add_member(struct upgrade *upgrade, const struct judged_member *member)
{
    struct upgrade_member_info *info = REPORT_APPEND(&upgrade->arena, &upgrade->members);
    info->name = report_copy(&upgrade->arena, member->name);
    info->storing = member->is_storing;
    if (member->status == NULL)
        return;
    info->version = known_text(report_copy(&upgrade->arena, member->status->version));
    info->supports = member->status->protocol_supported;
    if (member->status->upgrade_hold.is_known)
        info->hold = known_text(report_copy(&upgrade->arena, member->status->upgrade_hold.value));
}

struct upgrade upgrade_evaluate(const struct cluster_report *cluster)
{
    struct judgement judgement = {.evidence = &(struct verdict_evidence){.cluster = cluster}};
    members_load(&judgement);
    struct upgrade upgrade = {.state = UPGRADE_AUTOMATIC,
                              .newest = PROTOCOL_VERSION_HIGH,
                              .has_silent_node = judgement.own == NULL};
    unsigned minimum = 0;
    FOR_ANSWERED (member, &judgement) {
        raise_to(&upgrade.active, member->status->protocol);
        raise_to(&upgrade.newest, member->status->protocol_supported);
        raise_to(&upgrade.probe_interval_ms, member->status->probe_interval_ms);
        raise_to(&minimum, member->status->protocol_minimum);
    }
    FOR_ITEMS (member, judgement.members) {
        if (!member->is_placed && !member->is_up)
            continue;
        add_member(&upgrade, member);
        upgrade.has_silent_node |= member->is_storing && member->status == NULL;
        upgrade.has_lagging_member |=
            member->status != NULL && field_or(member->status->protocol, 0) < upgrade.active;
        if (has_hold_file(member))
            upgrade.state = UPGRADE_HELD;
        else if (upgrade.state == UPGRADE_AUTOMATIC && member->is_storing &&
                 (member->status == NULL || !member->status->upgrade_hold.is_known))
            upgrade.state = UPGRADE_UNKNOWN;
    }
    if (upgrade.active >= upgrade.newest)
        upgrade.state = UPGRADE_COMPLETE;
    else if (minimum >= upgrade.newest)
        upgrade.state = UPGRADE_ACTIVATING;
    if (upgrade.state != UPGRADE_COMPLETE)
        list_blockers(&upgrade, &judgement);
    members_release(&judgement);
    return upgrade;
}

void upgrade_free(struct upgrade *upgrade)
{
    arena_free(&upgrade->arena);
    *upgrade = (struct upgrade){0};
}
