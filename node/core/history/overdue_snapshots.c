/* overdue_snapshots: notices that automatic snapshots have stopped, whatever the cause
 * (protocol/snapshot-durability.md#keys-that-cannot-be-repaired).
 *
 * Each storage node checks for itself that the last sealed minute in the settings keeps changing,
 * so the warning does not depend on the node that takes the snapshots. It measures by its monotonic
 * clock, so a wall clock that jumps neither raises the warning nor hides it. */
#include "core/history/cluster_snapshots_priv.h"
#include "rules/health_warning_text.h"

#include <stdio.h>

enum {
    GRACE_S = 180, /* a barrier may wait over a minute for a stopped node, and is then repeated */
    PAUSED_S = 30, /* without a check for this long, the process or its machine was suspended */
    UNREAD_S = 30  /* the settings are normally read every 10 s */
};

/* Returns the time between automatic snapshots, or 0 if they are off. Settings that were never read
 * give one minute. Those of protocol version 4 give 0: they list every minute implicitly. */
static uint64_t step_of(const struct settings_cache *cache)
{
    const struct history_settings *settings = &cache->settings;
    if (cache->loaded_by == 0)
        return HISTORY_MINUTE_US;
    if (settings->generation == 0 || settings->schedule.count == 0)
        return 0;
    return settings->schedule.tiers[0].step_minutes * settings->minute_us;
}

/* Returns the time until the next snapshot of the schedule is due: at most one step. */
static uint64_t time_left_us(const struct core *core, uint64_t last_time_us, uint64_t step_us)
{
    uint64_t wall_us = core_cluster_us(core);
    uint64_t last_us = last_time_us != 0 ? last_time_us : wall_us;
    uint64_t next_us = (last_us / step_us + 1) * step_us;
    return next_us - min_u64(max_u64(wall_us, last_us), next_us);
}

void overdue_tick(struct core *core)
{
    struct overdue *overdue = &core->history->overdue;
    uint64_t last_time_us = core->history->cache.settings.last_time_us;
    uint64_t step_us = core->config.storing ? step_of(&core->history->cache) : 0;
    if (step_us != 0 && (step_us != overdue->step_us || last_time_us != overdue->last_time_us))
        overdue->due_us = core->now_us + time_left_us(core, last_time_us, step_us);
    else if (!overdue->is_overdue && core->now_us > overdue->checked_us + PAUSED_S * SECOND_US)
        overdue->due_us = max_u64(overdue->due_us, core->now_us); /* like a start */
    overdue->last_time_us = last_time_us;
    overdue->step_us = step_us;
    overdue->checked_us = core->now_us;
    overdue->is_overdue = step_us != 0 && core->now_us > overdue->due_us + GRACE_S * SECOND_US;
}

struct stoppage overdue_stoppage(const struct core *core)
{
    const struct settings_cache *cache = &core->history->cache;
    struct obstacle obstacle;
    if (cache->loaded_by == 0 || core->now_us > cache->loaded_asked_us + UNREAD_S * SECOND_US)
        return (struct stoppage){STEP_READ, obstacle_of_settings(core, cache->status)};
    if (audit_is_delayed(core, &obstacle))
        return (struct stoppage){STEP_AUDIT, obstacle};
    return core->history->keeper.stoppage;
}

bool history_describe_overdue(const struct core *core, struct warning_line *ret)
{
    const struct history_settings *settings = &core->history->cache.settings;
    char time[SNAPSHOT_TEXT_SIZE] = "";
    if (!core->history->overdue.is_overdue)
        return false;
    for (size_t i = 0; i < settings->snapshot_count; i++)
        if (settings->snapshots[i].previous_us != 0)
            history_time_text(settings->minute_us, settings->snapshots[i].time_us, time);
    bool has_one = time[0] != '\0';
    struct stoppage_text cause;
    stoppage_describe(core, overdue_stoppage(core), &cause);
    warning_line_format(ret, "automatic snapshots are overdue%s%s%s, because %s" REMEDY "%s",
                        has_one ? " (the last one is of " : "", time, has_one ? " UTC)" : "",
                        cause.problem, cause.remedy);
    return true;
}
