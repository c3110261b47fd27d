/* space: expires automatic snapshots early, the oldest first, when this node's disk runs short or
 * when they exceed the cluster's limit (PROTOCOL 12). Named snapshots always stay. Held ones yield
 * to a short disk, after all others, but not to the limit. */
#include "core/history/history_priv.h"
#include "core/members/members.h"
#include "core/replica/retained.h"
#include "core/view/view.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    SHORT_SHARE = 10,  /* a disk with less than this share free is short */
    GOAL_SHARE = 5,    /* expiry aims at this share */
    WORTH_SHARE = 100, /* snapshots that take less are not worth expiring */
    /* Another program may fill a disk briefly. For this long, half of the snapshots are spared, and
     * all of them if expiry could not end the shortage anyway. */
    BRIEF_S = 30,
    SLOW_SHARE = 4, /* then this share of the snapshots goes at each step */
    STEP_S = 3
};

uint64_t space_kept_bytes(const struct core *core, const struct history_settings *settings)
{
    struct retention plan;
    history_retention(settings, &plan);
    return retained_bytes_for(core, &plan);
}

uint64_t space_cluster_bytes(const struct core *core, uint64_t own_bytes)
{
    uint64_t owned = 0;
    for (uint32_t i = 0; own_bytes != 0 && i < view_ring_size(core); i++)
        owned += view_owner(core, i, core->id);
    return owned == 0 ? 0 : own_bytes * view_ring_size(core) / owned;
}

/* Returns the bytes that this node would free if all sealed snapshots without a name expired. Held
 * snapshots count only if `held_too` is set. */
static uint64_t expirable_bytes(const struct core *core, const struct history_settings *settings,
                                bool held_too)
{
    struct retention plan;
    history_retention(settings, &plan);
    uint64_t all = retained_bytes_for(core, &plan);
    plan.time_count = 0;
    for (size_t i = 0; i < settings->snapshot_count; i++) {
        const struct snapshot *snapshot = &settings->snapshots[i];
        if (history_is_named(settings, snapshot->at_us) || snapshot->state != SNAPSHOT_SEALED ||
            (!held_too && history_is_held(settings, snapshot->at_us)))
            retention_insert(&plan, snapshot->at_us, snapshot->complete);
    }
    return all - retained_bytes_for(core, &plan);
}

static size_t unnamed_count(const struct history_settings *settings)
{
    size_t count = 0;
    for (size_t i = 0; i < settings->snapshot_count; i++)
        count += !history_is_named(settings, settings->snapshots[i].at_us);
    return count;
}

static bool is_over_limit(const struct core *core, const struct history_settings *settings)
{
    return settings->limit_bytes != 0 &&
           space_cluster_bytes(core, expirable_bytes(core, settings, false)) >
               settings->limit_bytes;
}

/* Returns the disk's free bytes as they will be once all old versions that no snapshot in
 * `settings` needs have been deleted. */
static uint64_t free_bytes(const struct core *core, const struct history_settings *settings)
{
    return core->condition.disk_free + retained_bytes(core) - space_kept_bytes(core, settings);
}

/* Returns how many unnamed snapshots may be expired now because this node's disk is short of space;
 * 0 if it is not short, or if they take too little space. */
static size_t allowance(const struct core *core, const struct history_settings *settings)
{
    const struct space *space = &core->history->space;
    uint64_t size = core->condition.disk_size, expirable = expirable_bytes(core, settings, true);
    size_t count = unnamed_count(settings);
    if (space->short_since_us == 0 || expirable <= size / WORTH_SHARE ||
        free_bytes(core, settings) >= size / SHORT_SHARE)
        return 0;
    bool helps = free_bytes(core, settings) + expirable >= size / SHORT_SHARE;
    if (core->now_us < space->short_since_us + BRIEF_S * SECOND_US)
        return helps ? count - min_size(count, space->spared) : 0;
    return helps ? count : (count + SLOW_SHARE - 1) / SLOW_SHARE;
}

static bool expire_edit(struct core *core, uint64_t handle, struct history_settings *settings)
{
    struct space *space = &core->history->space;
    size_t before = settings->snapshot_count;
    (void)handle;
    while (is_over_limit(core, settings) && history_expire_oldest(settings, false))
        continue;
    size_t allowed = allowance(core, settings);
    space->expiring = 0;
    while (space->expiring < allowed && expirable_bytes(core, settings, true) > 0 &&
           free_bytes(core, settings) < core->condition.disk_size / GOAL_SHARE &&
           history_expire_oldest(settings, true))
        space->expiring++;
    if (space->expiring > 0) {
        settings->expired_early.count += space->expiring;
        settings->expired_early.time_us = core_cluster_us(core);
        snprintf(settings->expired_early.by, sizeof settings->expired_early.by, "%s",
                 core->self.name);
    }
    return settings->snapshot_count != before;
}

static void space_on_updated(struct core *core, uint64_t handle, enum toystore_status status)
{
    struct space *space = &core->history->space;
    (void)handle;
    if (status == TOYSTORE_OK && space->expiring > 0)
        core_log(core, LOG_WARNING,
                 "the disk is almost full: %llu of the oldest snapshots were expired early",
                 (unsigned long long)space->expiring);
    space->expiring = 0;
    space->busy = false;
    space->next_us = core->now_us + STEP_S * SECOND_US;
}

static void decide(struct core *core)
{
    struct space *space = &core->history->space;
    const struct history_settings *settings = settings_current(core);
    const struct condition *disk = &core->condition;
    if (disk->disk_size == 0 || disk->disk_free >= disk->disk_size / SHORT_SHARE) {
        space->short_since_us = 0;
    } else if (space->short_since_us == 0) {
        space->short_since_us = core->now_us;
        space->spared = (unnamed_count(settings) + 1) / 2;
    }
    /* Every node estimates the total from its own share. One decides, so that the estimate that
     * happens to be highest does not always win. */
    bool limits = keeper_is_first(core) && is_over_limit(core, settings);
    space->busy = limits || allowance(core, settings) > 0;
    if (space->busy)
        settings_update(core, expire_edit, space_on_updated, 0);
}

static void space_on_measured(struct core *core, const struct core_event *event,
                              struct resume resume)
{
    (void)resume;
    if (event->status == 0)
        condition_heard(&core->condition, &(struct condition){.disk_size = event->room_size,
                                                              .disk_free = event->room_free});
    decide(core);
}

void space_tick(struct core *core)
{
    struct space *space = &core->history->space;
    if (space->busy || core->now_us < space->next_us ||
        core->history->cache.settings.minute_us == 0)
        return;
    space->next_us = core->now_us + SECOND_US;
    space->busy =
        core->config.on_disk && retained_bytes(core) > core->condition.disk_size / WORTH_SHARE;
    if (space->busy) /* the disk is otherwise measured only every few seconds */
        disk_room(core, resume_to(space_on_measured, 0, 0));
    else
        decide(core);
}
