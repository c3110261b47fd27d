/* low_space_expiry: expires automatic snapshots early, the oldest first, when this node's disk runs
 * short or when they exceed the cluster's limit (protocol/snapshot-expiry.md#early-expiry). Named
 * snapshots always stay. Held ones yield to a short disk, after all others, but not to the limit.
 *
 * The counters of retained items only say whether expiry might help. Before anything expires, a
 * survey measures what it would really free, and the disks are measured again.
 *
 * For a shortage, the survey stops once the oldest snapshots are known to be worth expiring, and
 * only those go. Its work thus follows what is freed, not what is kept. */
#include "core/admin_log/admin_log.h"
#include "core/history/cluster_snapshots_priv.h"
#include "core/members/members.h"
#include "core/replica/snapshot_only_data.h"
#include "core/replica/tree.h"
#include "core/state/chunk_body_store.h"
#include "core/view/holders.h"
#include "core/view/view.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    GOAL_SHARE = 5,    /* expiry aims at this share */
    WORTH_SHARE = 100, /* snapshots that take less are not worth expiring */
    /* Another program may fill a disk briefly. For this long, half of the snapshots are spared, and
     * all of them if expiry could not end the shortage anyway. */
    BRIEF_S = 30,
    SLOW_SHARE = 4, /* then this share of the snapshots goes at each step */
    STEP_S = 3,
    /* The pause after a survey is this many times its duration. */
    SHORT_PAUSE_FACTOR = 4,
    LIMIT_PAUSE_FACTOR = 50,
    IN_VAIN_PAUSE_FACTOR = 50
};

uint64_t space_kept_bytes(const struct core *core, const struct history_settings *settings)
{
    struct retention plan;
    history_retention(settings, &plan);
    return retained_bytes_for(core, &plan);
}

/* A former replica keeps a partition until the new ones have caught up, which may take days. */
uint64_t space_cluster_bytes(const struct core *core, uint64_t own_bytes)
{
    uint64_t owned = 0;
    for (uint32_t i = 0; own_bytes != 0 && i < view_ring_size(core); i++)
        owned += view_owner(core, i, core->id) || tree_key_count(core, i) != 0;
    return owned == 0 ? 0 : own_bytes * view_ring_size(core) / owned;
}

/* Counts the bytes that the snapshots of `plan` keep in a pool, or with SPACE_POOLS in all. */
typedef uint64_t count_fn(const struct core *core, const struct retention *plan,
                          enum space_pool pool);

static uint64_t count_at_most(const struct core *core, const struct retention *plan,
                              enum space_pool pool)
{
    (void)pool;
    return retained_bytes_for(core, plan);
}

/* The plan of the snapshots that cannot expire early. */
static void plan_kept(const struct history_settings *settings, bool with_held,
                      struct retention *ret)
{
    history_retention(settings, ret);
    ret->time_count = 0;
    for (size_t i = 0; i < settings->snapshot_count; i++) {
        const struct snapshot *snapshot = &settings->snapshots[i];
        if (history_is_named(settings, snapshot->at_us) || snapshot->state != SNAPSHOT_SEALED ||
            (with_held && history_is_held(settings, snapshot->at_us)))
            retention_insert(ret, snapshot->at_us, snapshot->complete);
    }
}

/* Returns the bytes that this node would free if all sealed snapshots without a name expired. Held
 * snapshots count only in a single pool, which stands for a shortage, and not after a partial
 * survey: they go last, so all the snapshots that it has not measured would go before them. */
static uint64_t expirable_bytes(const struct core *core, const struct history_settings *settings,
                                count_fn *count, enum space_pool pool)
{
    bool is_partial =
        count == retained_surveyed_bytes && core->history->space.last_survey.is_partial;
    struct retention plan;
    history_retention(settings, &plan);
    uint64_t all = count(core, &plan, pool);
    plan_kept(settings, pool == SPACE_POOLS || is_partial, &plan);
    return all - count(core, &plan, pool);
}

static size_t unnamed_count(const struct history_settings *settings)
{
    size_t count = 0;
    for (size_t i = 0; i < settings->snapshot_count; i++)
        count += !history_is_named(settings, settings->snapshots[i].at_us);
    return count;
}

static bool is_over_limit(const struct core *core, const struct history_settings *settings,
                          count_fn *count)
{
    return settings->limit_bytes != 0 &&
           space_cluster_bytes(core, expirable_bytes(core, settings, count, SPACE_POOLS)) >
               settings->limit_bytes;
}

/* ---- shortages ---- */

void history_on_disk_report(struct core *core, const struct body_report *report)
{
    struct space *space = &core->history->space;
    memcpy(space->reported, report->pools, sizeof space->reported);
    space->metadata_takes_bodies = report->metadata_takes_bodies;
    space->has_absent_disk = false;
    for (size_t i = 0; i < report->disk_count; i++)
        space->has_absent_disk |= report->disks[i].state == DISK_ABSENT;
}

static struct pool_space pool_space(const struct core *core, enum space_pool pool)
{
    const struct pool_space *reported = core->history->space.reported;
    if (pool == SPACE_METADATA && reported[pool].size == 0)
        return (struct pool_space){core->condition.disk_size, core->condition.disk_free};
    return reported[pool];
}

/* While a disk may still return, the node does not know how much space it has. */
/* A witness is never short: snapshots are the way to recover from a lost data node
 * (protocol/witnesses.md#rules). */
static bool is_short(const struct core *core, enum space_pool pool)
{
    if (core->config.witness)
        return false;
    struct pool_space space = pool_space(core, pool);
    return !core->history->space.has_absent_disk && space.free < space.size / SPACE_SHORT_SHARE;
}

bool space_is_short(const struct core *core)
{
    return is_short(core, SPACE_METADATA) || is_short(core, SPACE_BODIES);
}

static void note_shortages(struct core *core, const struct history_settings *settings)
{
    for (enum space_pool pool = 0; pool < SPACE_POOLS; pool++) {
        struct shortage *shortage = &core->history->space.shortages[pool];
        if (!is_short(core, pool))
            shortage->since_us = 0;
        else if (shortage->since_us == 0)
            *shortage = (struct shortage){core->now_us, (unnamed_count(settings) + 1) / 2};
    }
}

static bool is_worth_expiring(const struct core *core, const struct history_settings *settings,
                              count_fn *count, enum space_pool pool)
{
    return is_short(core, pool) && core->history->space.shortages[pool].since_us != 0 &&
           expirable_bytes(core, settings, count, pool) > pool_space(core, pool).size / WORTH_SHARE;
}

/* Returns the pool's free bytes as they will be once all old versions that no snapshot in
 * `settings` needs have been deleted. */
static uint64_t free_bytes(const struct core *core, const struct history_settings *settings,
                           enum space_pool pool)
{
    static const struct retention everything;
    struct retention plan;
    history_retention(settings, &plan);
    return pool_space(core, pool).free + retained_surveyed_bytes(core, &everything, pool) -
           retained_surveyed_bytes(core, &plan, pool);
}

/* Returns how many unnamed snapshots may be expired now because the pool is short of space; 0 if it
 * is not short, or if they take too little of its space. */
static size_t allowance(const struct core *core, const struct history_settings *settings,
                        enum space_pool pool)
{
    const struct shortage *shortage = &core->history->space.shortages[pool];
    uint64_t enough = pool_space(core, pool).size / SPACE_SHORT_SHARE;
    uint64_t free = free_bytes(core, settings, pool);
    size_t count = unnamed_count(settings);
    if (!is_worth_expiring(core, settings, retained_surveyed_bytes, pool) || free >= enough)
        return 0;
    bool helps = free + expirable_bytes(core, settings, retained_surveyed_bytes, pool) >= enough;
    if (core->now_us < shortage->since_us + BRIEF_S * SECOND_US)
        return helps ? count - min_size(count, shortage->spared) : 0;
    return helps ? count : (count + SLOW_SHARE - 1) / SLOW_SHARE;
}

/* ---- expiry ---- */

/* Returns the number of snapshots that it has removed from `settings`. */
static size_t expire_for(const struct core *core, struct history_settings *settings,
                         enum space_pool pool)
{
    size_t allowed = allowance(core, settings, pool), expired = 0;
    while (expired < allowed &&
           expirable_bytes(core, settings, retained_surveyed_bytes, pool) > 0 &&
           free_bytes(core, settings, pool) < pool_space(core, pool).size / GOAL_SHARE &&
           history_expire_oldest(settings, true))
        expired++;
    return expired;
}

/* Returns true if the member has joined with the newest layout, and has not caught up yet. */
static bool is_newcomer(const struct core *core, node_id id)
{
    const struct layout *newest = view_newest(core);
    const struct layout *before = view_layout(core, newest->number - 1);
    if (before == NULL || layout_find(before, id) != NULL)
        return false;
    for (uint32_t i = 0; i < view_ring_size(core); i++)
        if (layout_owns(newest, i, id) && !holder_took(core, id, i))
            return true;
    return false;
}

/* Every node estimates the total from its own share. One decides, so that the estimate that happens
 * to be highest does not always win. A newcomer does not have its share yet. */
static bool decides_limit(const struct core *core)
{
    const struct layout *newest = view_newest(core);
    for (size_t i = 0; core->history->in_layout && i < newest->member_count; i++) {
        node_id id = newest->members[i].id;
        if (members_alive(core, id) && !is_newcomer(core, id))
            return id == core->id;
    }
    return keeper_is_first(core);
}

static bool must_limit(struct core *core, const struct history_settings *settings, count_fn *count)
{
    return is_over_limit(core, settings, count) && decides_limit(core);
}

static bool expire_edit(struct core *core, uint64_t handle, struct history_settings *settings)
{
    struct space *space = &core->history->space;
    size_t before = settings->snapshot_count;
    (void)handle;
    while (is_over_limit(core, settings, retained_surveyed_bytes) &&
           history_expire_oldest(settings, false))
        continue;
    space->limiting = before - settings->snapshot_count;
    /* A file system that is in both pools takes one step, not two. */
    space->expiring = expire_for(core, settings, SPACE_METADATA);
    if (space->expiring == 0)
        space->expiring = expire_for(core, settings, SPACE_BODIES);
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
    if (status == TOYSTORE_OK && space->expiring > 0)
        space->last_survey.outcome = SURVEY_USED;
    if (status == TOYSTORE_OK) {
        admin_log_on_expiry(core, EXPIRY_FOR_LIMIT, space->limiting);
        admin_log_on_expiry(core, EXPIRY_FOR_SPACE, space->expiring);
    }
    space->expiring = space->limiting = 0;
    space->busy = false;
    space->next_us = core->now_us + STEP_S * SECOND_US;
}

static bool may_help(const struct core *core, const struct history_settings *settings,
                     count_fn *count)
{
    return is_worth_expiring(core, settings, count, SPACE_METADATA) ||
           is_worth_expiring(core, settings, count, SPACE_BODIES);
}

static void decide(struct core *core)
{
    struct space *space = &core->history->space;
    const struct history_settings *settings = settings_current(core);
    if (settings != NULL && !space->last_survey.is_partial &&
        may_help(core, settings, count_at_most) &&
        !may_help(core, settings, retained_surveyed_bytes)) {
        space->last_survey.outcome = SURVEY_IN_VAIN;
        space->last_survey.counted_bytes = retained_bytes(core);
    }
    space->busy = settings != NULL && (must_limit(core, settings, retained_surveyed_bytes) ||
                                       allowance(core, settings, SPACE_METADATA) > 0 ||
                                       allowance(core, settings, SPACE_BODIES) > 0);
    if (space->busy)
        settings_update(core, expire_edit, space_on_updated, 0);
}

/* ---- measuring ---- */

enum { MEASURED_BEFORE_SURVEY, MEASURED_AFTER_SURVEY };

static void space_on_measured(struct core *core, const struct core_event *event,
                              struct resume resume);

/* Returns true if the survey so far is enough to decide on the pool's shortage. */
static bool is_measured(const struct core *core, const struct history_settings *settings,
                        enum space_pool pool)
{
    return is_worth_expiring(core, settings, count_at_most, pool) &&
           (is_worth_expiring(core, settings, retained_surveyed_bytes, pool) ||
            free_bytes(core, settings, pool) >= pool_space(core, pool).size / SPACE_SHORT_SHARE);
}

/* A survey for the limit must measure everything, but serves a shortage that begins meanwhile. */
static bool survey_wants_more(struct core *core, enum pace_priority *ret_priority)
{
    const struct history_settings *settings = settings_current(core);
    if (settings == NULL)
        return false;
    note_shortages(core, settings);
    if (is_measured(core, settings, SPACE_METADATA) || is_measured(core, settings, SPACE_BODIES))
        return false;
    bool is_for_shortage = may_help(core, settings, count_at_most);
    *ret_priority = is_for_shortage ? PACE_DEGRADED : PACE_NORMAL;
    return is_for_shortage || must_limit(core, settings, count_at_most);
}

static void space_on_surveyed(struct core *core, enum retained_survey_end end, uint64_t took_us)
{
    struct space *space = &core->history->space;
    space->last_survey = (struct last_survey){
        .ended_us = core->now_us, .took_us = took_us, .is_partial = end != SURVEY_COMPLETE};
    if (end == SURVEY_FAILED)
        space->busy = false;
    else if (core->config.on_disk)
        disk_room(core, resume_to(space_on_measured, 0, MEASURED_AFTER_SURVEY));
    else
        decide(core);
}

static bool has_paused(const struct core *core, uint64_t factor)
{
    const struct last_survey *last = &core->history->space.last_survey;
    return core->now_us >= last->ended_us + max_u64(factor * last->took_us, STEP_S * SECOND_US);
}

/* A survey that was in vain is repeated soon only once the snapshots have grown. */
static uint64_t short_pause_factor(const struct core *core)
{
    const struct last_survey *last = &core->history->space.last_survey;
    if (last->outcome != SURVEY_IN_VAIN)
        return last->outcome == SURVEY_USED ? 0 : SHORT_PAUSE_FACTOR;
    for (enum space_pool pool = 0; pool < SPACE_POOLS; pool++)
        if (is_short(core, pool) &&
            retained_bytes(core) > last->counted_bytes + pool_space(core, pool).size / WORTH_SHARE)
            return SHORT_PAUSE_FACTOR;
    return IN_VAIN_PAUSE_FACTOR;
}

static void survey_if_needed(struct core *core)
{
    struct space *space = &core->history->space;
    const struct history_settings *settings = settings_current(core);
    space->busy = false;
    if (settings == NULL || !retained_is_counted(core))
        return;
    note_shortages(core, settings);
    space->busy =
        (may_help(core, settings, count_at_most) && has_paused(core, short_pause_factor(core))) ||
        (must_limit(core, settings, count_at_most) && has_paused(core, LIMIT_PAUSE_FACTOR));
    if (!space->busy)
        return;
    struct retained_query request = {.metadata_pools =
                                         1U << SPACE_METADATA |
                                         (space->metadata_takes_bodies ? 1U << SPACE_BODIES : 0),
                                     .wants_more = survey_wants_more,
                                     .done = space_on_surveyed};
    plan_kept(settings, false, &request.kept);
    space->last_survey.is_partial = true; /* while it runs */
    retained_survey(core, &request);
}

static void space_on_measured(struct core *core, const struct core_event *event,
                              struct resume resume)
{
    if (event->status != 0) {
        core->history->space.busy = false;
        return;
    }
    condition_heard(&core->condition, &(struct condition){.disk_size = event->room_size,
                                                          .disk_free = event->room_free});
    if (resume.index == MEASURED_AFTER_SURVEY)
        decide(core);
    else
        survey_if_needed(core);
}

static bool may_matter(const struct core *core, enum space_pool pool)
{
    uint64_t size = pool_space(core, pool).size;
    return size != 0 && retained_bytes(core) > size / WORTH_SHARE;
}

void space_tick(struct core *core)
{
    struct space *space = &core->history->space;
    if (space->busy || core->now_us < space->next_us ||
        core->history->cache.settings.minute_us == 0)
        return;
    space->next_us = core->now_us + SECOND_US;
    space->busy = core->config.on_disk &&
                  (may_matter(core, SPACE_METADATA) || may_matter(core, SPACE_BODIES));
    if (space->busy) /* the disks are otherwise measured only every few seconds */
        disk_room(core, resume_to(space_on_measured, 0, MEASURED_BEFORE_SURVEY));
    else
        survey_if_needed(core);
}
