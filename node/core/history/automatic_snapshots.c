/* automatic_snapshots: takes the automatic snapshots. It seals each full minute, makes it durable,
 * and advances the settings: lists the minute, expires old snapshots, and moves the logical clock
 * after a wall clock was wrong (protocol/snapshot-sealing.md#sealing).
 *
 * The first live storage node does this shortly after the minute. The others follow at intervals if
 * the minute is still open. Two at once do no harm, because the put is conditional.
 * An awaited second, which was asked for while a node was absent, is sealed in the same way. */
#include "core/history/cluster_snapshots_priv.h"
#include "core/members/members.h"
#include "core/view/view.h"

enum {
    GRACE_SHARE = 12, /* of a minute: puts under way end before it is fenced */
    RANKS_MAX = 4
};

static uint64_t rank(const struct core *core)
{
    const struct layout *newest = view_newest(core);
    uint64_t before = 0;
    for (size_t i = 0; i < newest->member_count && newest->members[i].id != core->id; i++)
        before += members_alive(core, newest->members[i].id);
    return min_u64(before, RANKS_MAX);
}

bool keeper_is_first(const struct core *core)
{
    return core->history->in_layout && rank(core) == 0;
}

static bool advance(struct core *core, uint64_t handle, struct history_settings *settings)
{
    struct history *history = core->history;
    struct history_clocks *clocks = &history->keeper.clocks;
    (void)handle;
    clocks->wall_us = core_cluster_us(core);
    clocks->aged_us = min_u64(history->cache.aged_us, clocks->wall_us);
    if (history->keeper.second_us != 0 && clocks->sealed_us != 0)
        return history_list_seconds(settings, clocks->sealed_us, clocks->wall_us);
    bool converts = history->cache.settings.generation == 0 && settings->minute_us != 0;
    return history_advance(settings, clocks) || converts;
}

static void keeper_on_updated(struct core *core, uint64_t handle, enum toystore_status status)
{
    struct keeper *keeper = &core->history->keeper;
    (void)handle; /* the next tick sees whether the minute is still open */
    if (keeper->clocks.sealed_us != 0)
        keeper->stoppage = status == TOYSTORE_OK
                               ? (struct stoppage){STEP_NONE, {0}}
                               : (struct stoppage){STEP_LIST, obstacle_of_settings(core, status)};
    keeper->busy = false;
    keeper->next_us = core->now_us + min_u64(SECOND_US, core->retention.minute_us / GRACE_SHARE);
}

/* Old snapshots expire even if the minute cannot be listed. */
static void keeper_on_stopped(struct core *core, enum obstacle_step step, struct obstacle obstacle)
{
    core->history->keeper.stoppage = (struct stoppage){step, obstacle};
    settings_update(core, advance, keeper_on_updated, 0);
}

static void keeper_on_durable(struct core *core, uint64_t at_us, const struct obstacle *failure)
{
    if (failure != NULL) {
        keeper_on_stopped(core, STEP_BARRIER, *failure);
        return;
    }
    core->history->keeper.clocks.sealed_us = at_us;
    settings_update(core, advance, keeper_on_updated, 0);
}

static void keeper_on_fenced(struct core *core, uint64_t at_us, const struct rpc_answer *answers,
                             size_t count)
{
    struct seal_outcome outcome = seal_evaluate(core, answers, count);
    core->history->keeper.clocks = (struct history_clocks){.highest_us = outcome.highest_us};
    if (!audit_covers(core, at_us))
        keeper_on_stopped(core, STEP_AUDIT, audit_obstacle(core));
    else if (!outcome.fenced)
        keeper_on_stopped(core, STEP_FENCE, outcome.unfenced);
    else if (protocol_allows(core, PROTOCOL_DURABLE_SNAPSHOTS))
        barrier_begin(core, at_us, keeper_on_durable);
    else
        keeper_on_durable(core, at_us, NULL);
}

/* History that is switched on begins only when no node can believe any more that it is off. That is
 * so early if all of them have read the settings since. */
static bool begin_now(struct core *core, uint64_t from_us, struct history_settings *settings)
{
    if (settings->from_us != from_us)
        return false;
    settings->from_us = min_u64(from_us, snapshot_clock_latest_us(core) + 1);
    return settings->from_us != from_us;
}

static void keeper_on_refreshed(struct core *core, uint64_t from_us,
                                const struct rpc_answer *answers, size_t count)
{
    struct seal_outcome outcome = seal_evaluate(core, answers, count);
    core->history->keeper.clocks = (struct history_clocks){0};
    if (outcome.done == count && outcome.layout == core->history->keeper.layout)
        settings_update(core, begin_now, keeper_on_updated, from_us);
    else
        keeper_on_updated(core, 0, TOYSTORE_UNAVAILABLE);
}

static void keeper_hasten_beginning(struct core *core, uint64_t from_us)
{
    struct keeper *keeper = &core->history->keeper;
    if (from_us <= snapshot_clock_latest_us(core) + SECOND_US || !keeper_is_first(core) ||
        !protocol_allows(core, PROTOCOL_HORIZONS))
        return;
    keeper->busy = true;
    keeper->layout = view_newest(core)->number;
    seal_round(core, SEAL_REFRESH, 0, keeper_on_refreshed, from_us);
}

void keeper_tick(struct core *core)
{
    struct keeper *keeper = &core->history->keeper;
    const struct history_settings *settings = &core->history->cache.settings;
    uint64_t minute_us = settings->minute_us;
    if (keeper->busy || core->now_us < keeper->next_us || minute_us == 0 ||
        !core->history->in_layout || !protocol_allows(core, PROTOCOL_SEALS) ||
        core->history->cache.loaded_by != core->history->cache.reads)
        return;
    uint64_t now_us = snapshot_clock_now_us(core), grace_us = minute_us / GRACE_SHARE;
    uint64_t at_us = (now_us - min_u64(now_us, grace_us)) / minute_us * minute_us;
    bool overdue = now_us > settings->closed_us + minute_us + grace_us * (1 + 2 * rank(core));
    bool behind = keeper_is_first(core) && history_is_behind(settings, core_cluster_us(core),
                                                             core->snapshot_clock.marks.clock_us);
    uint64_t clock_us = snapshot_clock_latest_us(core);
    uint64_t second_us =
        history_awaited_second(settings, clock_us - min_u64(clock_us, rank(core) * SECOND_US));
    /* The later of the two times comes first. A sealed minute lists the seconds before it. */
    keeper->second_us = !behind && (!overdue || second_us > at_us) ? second_us : 0;
    if (keeper->second_us != 0) {
        at_us = second_us;
    } else if (!overdue && !behind && settings->generation != 0) {
        keeper->stoppage = (struct stoppage){STEP_NONE, {0}};
        keeper_hasten_beginning(core, settings->from_us);
        return;
    }
    keeper->busy = true;
    seal_round(core, SEAL_FENCE_MINUTE, at_us, keeper_on_fenced, at_us);
}
