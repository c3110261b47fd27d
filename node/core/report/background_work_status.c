/* background_work_status: see background_work_status.h. A cause lasts until the node has no work
 * left, so the chunks that a newcomer fetches after its rebalance are still planned work. A repair
 * overrides a plan. */
#include "core/report/background_work_status.h"

#include "base/hash.h"
#include "core/lease/key_lease_grant.h"
#include "core/members/members.h"
#include "core/move/move.h"
#include "core/repair/chunk_damage_status.h"
#include "core/repair/chunk_refetch.h"
#include "core/replica/tree.h"
#include "core/report/rebalance_progress.h"
#include "core/view/view.h"
#include "wire/reports.h"

enum {
    FEW_CHUNKS = 256,
    RESTART_S = 10 /* until then, even a few missing chunks are the result of an outage */
};

enum work_cause {
    WORK_NONE,
    WORK_MINOR,   /* a few chunks that a running node has missed, as under load */
    WORK_PLANNED, /* a change of the layout in which no data was lost */
    WORK_REPAIR   /* anything else: some data has fewer copies than before */
};

struct workload {
    enum work_cause work;
    uint64_t started_us, advanced_us;
    uint64_t mark; /* value that changes whenever the rebalance or repair advances */
    struct transfer transfer;

    /* As of the last observation: */
    uint32_t layout;
    size_t removed;
    uint64_t corrupt, fetched;
};

struct backlog_counts {
    uint64_t unheld, recovering, keys_to_give;
};

struct workload *workload_new(void)
{
    return base_alloc(sizeof(struct workload));
}

static struct backlog_counts count_backlog(struct core *core)
{
    struct backlog_counts counts = {0};
    for (uint32_t partition = 0; partition < view_partition_count(core); partition++) {
        if (!view_owner(core, partition, core->id)) {
            counts.keys_to_give += tree_key_count(core, partition);
            continue;
        }
        counts.unheld += !view_holds(core, partition);
        counts.recovering += view_partition(core, partition)->mute;
    }
    return counts;
}

static bool has_removed_member(const struct core *core, const struct layout *layout)
{
    for (size_t i = 0; layout != NULL && i < layout->member_count; i++)
        if (gone_is(core, layout->members[i].id))
            return true;
    return false;
}

static bool is_layout_changing(struct core *core)
{
    const char *place = move_place(core);
    return view_oldest(core) != view_newest(core) || strcmp(place, "joining") == 0 ||
           strcmp(place, "leaving") == 0;
}

static enum work_cause classify(struct core *core, const struct backlog_counts *backlog)
{
    const struct workload *last = core->reports->workload;
    struct body_counts bodies = body_status_counts(core);
    bool is_first = last->layout == 0, is_changing = is_layout_changing(core);
    if (backlog->recovering > 0 || has_removed_member(core, view_oldest(core)))
        return WORK_REPAIR;
    bool has_work = is_changing || backlog->unheld + backlog->keys_to_give + bodies.to_fetch > 0;
    if (!has_work) /* a change also delays writes, until earlier leases expire */
        return last->work == WORK_PLANNED && grants_barred_until(core) > core->now_us ? WORK_PLANNED
                                                                                      : WORK_NONE;
    if (last->work == WORK_REPAIR || bodies.corrupt > last->corrupt ||
        (!is_first && gone_count(core) != last->removed))
        return WORK_REPAIR;
    if (last->work == WORK_PLANNED || is_changing ||
        (!is_first && view_newest(core)->number != last->layout))
        return WORK_PLANNED;
    bool has_restarted = core->now_us - last->started_us < RESTART_S * 1000000ULL;
    bool is_minor = backlog->unheld + backlog->keys_to_give == 0 && bodies.to_fetch <= FEW_CHUNKS;
    return is_minor && !has_restarted ? WORK_MINOR : WORK_REPAIR;
}

void workload_observe(struct core *core)
{
    struct workload *workload = core->reports->workload;
    struct backlog_counts backlog = count_backlog(core);
    struct body_counts bodies = body_status_counts(core);
    if (workload->started_us == 0)
        workload->started_us = core->now_us;
    enum work_cause work = classify(core, &backlog);
    workload->layout = view_newest(core) != NULL ? view_newest(core)->number : 0;
    workload->removed = gone_count(core);
    workload->corrupt = bodies.corrupt;
    /* The chunks of new writes must not hide that all others are blocked. */
    if (bodies.blocked == 0 || bodies.to_fetch > bodies.blocked)
        workload->fetched = filler_status(core).filled;

    const uint64_t counters[] = {work,
                                 workload->layout,
                                 view_oldest(core) != NULL ? view_oldest(core)->number : 0,
                                 backlog.unheld,
                                 trees_unknown_count(core),
                                 backlog.keys_to_give,
                                 move_records_taken(core),
                                 workload->fetched};
    uint64_t mark = hash64(slice_of(counters, sizeof counters));
    if (mark != workload->mark)
        workload->advanced_us = core->now_us;
    workload->mark = mark;
    workload->work = work;
    transfer_observe(core, &workload->transfer, work == WORK_PLANNED || work == WORK_REPAIR,
                     (struct transfer_backlog){backlog.unheld, backlog.keys_to_give});
}

void workload_report(struct core *core, struct arena *arena, struct status_report *status)
{
    static const char *const words[] = {[WORK_NONE] = "none",
                                        [WORK_MINOR] = "minor",
                                        [WORK_PLANNED] = "planned",
                                        [WORK_REPAIR] = "repair"};
    const struct workload *workload = core->reports->workload;
    if (!core->config.storing)
        return;
    workload_observe(core);
    status->work = known_text(words[workload->work]);
    status->work_idle_s = known_u64((core->now_us - workload->advanced_us) / 1000000);
    status->uptime_s = known_u64((core->now_us - workload->started_us) / 1000000);
    status->transfer = arena_alloc(arena, sizeof *status->transfer);
    transfer_report(core, &workload->transfer, arena, status->transfer);
}
