/* automatic_change_entries: the entries for changes that no command announces: the creation of the
 * cluster, new layouts and early expiry. Every storage node records each layout, under the same
 * ids, so the log gets it even if its proposer fails or runs an older release. */
#include "core/admin_log/admin_log_priv.h"

#include "base/utc_format.h"
#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "core/view/view.h"

#include <stdio.h>

enum { SERIES_GAP_S = 2 * 3600, ZONE_TEXT_SIZE = ZONE_SIZE_MAX + 10 };

void admin_log_record_own_changes(struct core *core)
{
    core->admin_log->records_own_changes = core->protocol.speaks >= PROTOCOL_COMPLETE_LOG;
}

/* ---- layouts ---- */

/* `subject` tells the entries of one layout apart: a member's id, or 0 for the settings. */
static struct admin_entry layout_entry(const struct core *core, const struct layout *layout,
                                       node_id subject, const char *text)
{
    char id[17];
    snprintf(id, sizeof id, "%016llx", (unsigned long long)subject);
    return (struct admin_entry){.id = hash64_seeded(slice_str(id), layout->number),
                                .layout = layout->number,
                                .topic = slice_str(subject != 0 ? "membership" : "setting"),
                                .text = slice_str(text),
                                .node = slice_str(core->self.name)};
}

static const char *zone_text(const struct layout_member *member, char ret[ZONE_TEXT_SIZE])
{
    snprintf(ret, ZONE_TEXT_SIZE, "%s%s", member->zone[0] ? ", zone " : "", member->zone);
    return ret;
}

void admin_log_on_founded(struct core *core, const struct layout *layout)
{
    char text[ADMIN_TEXT_MAX + 1];
    if (!core->admin_log->records_own_changes)
        return;
    snprintf(text, sizeof text, "%s (%016llx) created the cluster, with copies %u", core->self.name,
             (unsigned long long)core->id, layout->n);
    struct admin_entry entry = layout_entry(core, layout, core->id, text);
    entry.flags = ADMIN_CREATES_CLUSTER;
    admin_log_add(core, entry);
}

/* `before` or `after` is NULL if the member is only in one of the layouts. */
static void compare_member(struct core *core, const struct layout *layout,
                           const struct layout_member *before, const struct layout_member *after)
{
    char text[ADMIN_TEXT_MAX + 1], zone[ZONE_TEXT_SIZE];
    node_id id = after != NULL ? after->id : before->id;
    const struct member *member = members_find(core, id);
    const char *name = members_name(core, id);
    size_t used = (size_t)snprintf(text, sizeof text, "%s (%016llx) ",
                                   name != NULL ? name : "a node", (unsigned long long)id);
    if (after == NULL)
        snprintf(text + used, sizeof text - used, "left the ring%s",
                 gone_is(core, id) ? " by force" : "");
    else if (before == NULL || before->weight != after->weight ||
             strcmp(before->zone, after->zone) != 0)
        snprintf(text + used, sizeof text - used, "%s weight %u%s",
                 before != NULL   ? "changed to"
                 : after->witness ? "joined the ring as a witness with"
                                  : "joined the ring with",
                 after->weight, zone_text(after, zone));
    else
        return;
    struct admin_entry entry = layout_entry(core, layout, id, text);
    if (after != NULL && member != NULL) /* a node asks for its own place in the ring */
        entry.node = slice_str(member->name);
    admin_log_add(core, entry);
}

static void compare_settings(struct core *core, const struct layout *before,
                             const struct layout *after)
{
    char text[ADMIN_TEXT_MAX + 1];
    if (before->n == after->n && before->stripe == after->stripe)
        return;
    size_t used = (size_t)snprintf(text, sizeof text, "the ring now has copies %u", after->n);
    if (after->stripe != 0)
        snprintf(text + used, sizeof text - used, " and stripe %u", after->stripe);
    admin_log_add(core, layout_entry(core, after, 0, text));
}

void admin_log_on_view_changed(struct core *core)
{
    struct admin_log *log = core->admin_log;
    const struct layout *before = view_oldest(core), *after = view_newest(core);
    if (!log->records_own_changes || !core->config.storing || after == NULL ||
        before->number + 1 != after->number || after->number <= log->compared_layout)
        return;
    log->compared_layout = after->number;
    for (size_t i = 0; i < after->member_count; i++)
        compare_member(core, after, layout_find(before, after->members[i].id), &after->members[i]);
    for (size_t i = 0; i < before->member_count; i++)
        if (layout_find(after, before->members[i].id) == NULL)
            compare_member(core, after, &before->members[i], NULL);
    compare_settings(core, before, after);
}

/* ---- early expiry ---- */

void admin_log_on_expiry(struct core *core, enum expiry_cause cause, uint64_t count)
{
    struct expiry_series *series = &core->admin_log->expiries[cause];
    char text[ADMIN_TEXT_MAX + 1], last[UTC_TEXT_SIZE];
    if (count == 0 || !core->admin_log->records_own_changes)
        return;
    if (series->count == 0 || core->now_us - series->last_us > SERIES_GAP_S * UINT64_C(1000000))
        *series = (struct expiry_series){.id = admin_log_new_id(core)};
    series->count += count;
    series->last_us = core->now_us;
    utc_text(core_cluster_us(core), true, last);
    snprintf(text, sizeof text, "expired %llu snapshot%s early, because %s%s%s",
             (unsigned long long)series->count, series->count == 1 ? "" : "s",
             cause == EXPIRY_FOR_SPACE ? "a disk was almost full" : "of the history-limit",
             series->count > count ? "; the last at " : "", series->count > count ? last : "");
    admin_log_add(core, (struct admin_entry){.id = series->id,
                                             .revision = series->count,
                                             .topic = slice_str("expiry"),
                                             .text = slice_str(text),
                                             .node = slice_str(core->self.name)});
}
