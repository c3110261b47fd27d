/* settings_cache: reads the history settings by quorum, one read at a time, and turns them into
 * this node's retention plan. Until the first read succeeds the plan keeps everything: settings
 * that are unknown never count as "history is off".
 *
 * A read carries this node's logical clock to a majority of the replicas, and the plan's horizon is
 * a fixed time after that clock. The node that next changes the settings learns of the clock, and
 * so of the horizon (protocol/snapshot-sealing.md#absent-nodes). */
#include "core/history/cluster_snapshots_priv.h"
#include "core/replica/snapshot_only_data.h"
#include "core/view/view.h"

#include <stdlib.h>

enum {
    AGING_RATE = 60,     /* expiry follows a clock that jumps ahead by an hour a minute at most */
    AGED_STORED_S = 600, /* how far the stored aged_us may lag */
    V4_GRACE_MINUTES = 2 /* protocol 4: versions outlive the listing of their snapshot */
};

struct settings_waiter {
    struct list link;
    history_done_fn *done;
    uint64_t handle;
};

void settings_cache_init(struct settings_cache *cache)
{
    history_settings_init(&cache->settings);
    list_init(&cache->waiting);
    list_init(&cache->next);
}

void settings_cache_free(struct settings_cache *cache)
{
    struct list *link;
    while ((link = list_pop_front(&cache->waiting)) || (link = list_pop_front(&cache->next)))
        free(container_of(link, struct settings_waiter, link));
}

/* ---- the plan ---- */

/* A node that is down when the protocol version becomes active must already keep its horizon. */
static bool has_horizon(const struct core *core)
{
    return core->protocol.speaks >= PROTOCOL_HORIZONS && core->protocol.lets_in >= PROTOCOL_SEALS;
}

bool settings_need_horizon(const struct core *core)
{
    uint64_t written_us = core->snapshot_clock.written_us;
    return has_horizon(core) && core->history->cache.settings.minute_us != 0 && written_us != 0 &&
           core->now_us < written_us + HISTORY_MINUTE_US;
}

void settings_plan(struct core *core)
{
    struct settings_cache *cache = &core->history->cache;
    struct history_settings *settings = &cache->settings;
    struct retention *plan = &core->retention;
    if (settings->generation == 0) {
        uint64_t aged_us =
            cache->aged_us - min_u64(cache->aged_us, V4_GRACE_MINUTES * settings->minute_us);
        history_derive(settings, aged_us, aged_us);
    }
    history_retention(settings, plan);
    plan->known = cache->loaded_by > cache->joined_at;
    plan->horizon_us = has_horizon(core) ? cache->horizon_us : 0;
    cache->off_until_us = 0;
    if (settings->minute_us == 0 && core->now_us < cache->loaded_asked_us + HISTORY_OFF_TERM_US) {
        cache->off_until_us = cache->loaded_asked_us + HISTORY_OFF_TERM_US;
    } else if (settings->minute_us == 0) { /* history may have been turned on since */
        plan->minute_us = HISTORY_MINUTE_US;
        plan->closed_us = 0;
    }
    for (size_t i = 0; i < cache->confirmed_count; i++)
        retention_add(plan, cache->confirmed[i].at_us);
}

void settings_on_step(struct core *core)
{
    const struct settings_cache *cache = &core->history->cache;
    if ((cache->off_until_us != 0 && core->now_us >= cache->off_until_us) ||
        (core->retention.horizon_us != cache->horizon_us && has_horizon(core)))
        settings_plan(core);
    if (!cache->asked_for_horizon && !cache->reading && !core->stopping &&
        settings_need_horizon(core))
        settings_refresh(core, NULL, 0);
}

const struct history_settings *settings_current(struct core *core)
{
    struct settings_cache *cache = &core->history->cache;
    if (cache->loaded_by == 0)
        return NULL;
    if (cache->settings.generation == 0)
        history_derive_listed(&cache->settings, max_u64(core_cluster_us(core), cache->aged_us));
    return &cache->settings;
}

bool settings_are_newest(const struct core *core)
{
    uint64_t generation = core->history->cache.settings.generation;
    return generation != 0 && generation >= core->snapshot_clock.marks.generation;
}

/* ---- new settings ---- */

/* Advances cache->aged_us, the clock by which snapshots expire, toward the cluster's time, by at
 * most AGING_RATE times `elapsed_us`. Stores it when the stored value lags by AGED_STORED_S, in the
 * form that protocol version 4 uses, for a node that is downgraded. */
static void age(struct core *core, uint64_t elapsed_us)
{
    struct settings_cache *cache = &core->history->cache;
    uint64_t wall_us = core_cluster_us(core);
    if (cache->settings.minute_us == 0)
        cache->aged_us = 0;
    else if (cache->aged_us == 0)
        cache->aged_us = wall_us;
    else if (wall_us > cache->aged_us)
        cache->aged_us = min_u64(wall_us, cache->aged_us + AGING_RATE * elapsed_us);
    if (cache->aged_us >= cache->aged_stored_us &&
        cache->aged_us < cache->aged_stored_us + AGED_STORED_S * SECOND_US)
        return;
    struct batch batch = {0};
    struct buf value = {0};
    wire_put_U64(&value, cache->aged_us);
    wire_put_U64(&value, cache->settings.from_us);
    batch_put_blob(&batch, TOYSTORE_META, slice_str(META_HISTORY_AGED), buf_take(&value));
    disk_commit(core, &batch, false, (struct resume){0});
    cache->aged_stored_us = cache->aged_us;
}

/* Drops the snapshot times that this node has confirmed and need no longer keep: those that were
 * fenced before the last read of the settings, and unfenced ones that have timed out. A snapshot is
 * in the settings before it is fenced, so a later read has it. */
static void forget_confirmed(struct core *core)
{
    struct settings_cache *cache = &core->history->cache;
    size_t kept = 0;
    for (size_t i = 0; i < cache->confirmed_count; i++) {
        const struct confirmed_time *one = &cache->confirmed[i];
        if (one->fenced_at != 0 ? cache->loaded_by <= one->fenced_at
                                : core->now_us < one->expires_us)
            cache->confirmed[kept++] = *one;
    }
    cache->confirmed_count = kept;
}

static void observe_settings(struct core *core, const struct history_settings *settings)
{
    struct snapshot_marks marks = {.generation = settings->generation};
    for (size_t i = 0; settings->generation != 0 && i < settings->snapshot_count; i++)
        if (settings->snapshots[i].state == SNAPSHOT_SEALED)
            marks.fence_us = settings->snapshots[i].at_us;
    core->snapshot_clock.offset_us = settings->offset_us;
    snapshot_clock_observe(core, marks);
}

/* Replaces the cached settings with those decoded from `version`, or with the defaults if it is
 * NULL. Returns false if the record is malformed; the old settings then stay. */
static bool replace_settings(struct core *core, const struct toystore_version *version)
{
    struct settings_cache *cache = &core->history->cache;
    struct history_settings *settings = base_alloc(sizeof *settings);
    history_settings_init(settings);
    bool decoded =
        version == NULL || history_settings_decode(slice_public(version->value), settings);
    if (decoded && settings->generation == 0 && !protocol_allows(core, PROTOCOL_SNAPSHOTS))
        history_turn_off(settings); /* no node keeps anything yet */
    if (decoded && settings->forgotten_count != cache->settings.forgotten_count &&
        settings->generation == 0 && settings->forgotten_count != 0)
        retained_sweep_all(core);
    if (decoded) {
        cache->settings = *settings;
        cache->version = version != NULL ? version->op : (struct toystore_op){.sequence = 0};
        core->history->sweep_us = 0;
    }
    free(settings);
    return decoded;
}

static enum toystore_status load(struct core *core, const struct toystore_result *result)
{
    struct settings_cache *cache = &core->history->cache;
    const struct toystore_version *version =
        result->status == TOYSTORE_OK && result->version_count > 0 ? result->versions : NULL;
    if (version == NULL && result->status != TOYSTORE_NOT_FOUND)
        return TOYSTORE_UNAVAILABLE;
    struct op_id before = op_from_public(cache->version);
    struct op_id now =
        version != NULL ? op_from_public(version->op) : (struct op_id){.sequence = 0};
    bool same = op_id_equal(&before, &now) && (version == NULL || cache->settings.generation != 0);
    if (!same && !replace_settings(core, version))
        return TOYSTORE_MISMATCH;
    age(core, cache->loaded_by != 0 ? cache->asked_us - cache->loaded_asked_us : 0);
    cache->loaded_by = cache->reads;
    cache->loaded_asked_us = cache->asked_us;
    cache->horizon_us = cache->asked_clock_us + RETENTION_HORIZON_US;
    forget_confirmed(core);
    observe_settings(core, &cache->settings);
    settings_plan(core);
    return TOYSTORE_OK;
}

/* ---- reading ---- */

static void read_begin(struct core *core);

static void read_end(struct core *core, enum toystore_status status)
{
    struct settings_cache *cache = &core->history->cache;
    struct list *link;
    cache->status = status;
    while ((link = list_pop_front(&cache->waiting)) != NULL) {
        struct settings_waiter waiter = *container_of(link, struct settings_waiter, link);
        free(container_of(link, struct settings_waiter, link));
        if (waiter.done != NULL)
            waiter.done(core, waiter.handle, status);
    }
    cache->reading = false;
    if (!list_empty(&cache->next))
        read_begin(core);
    history_wake(core);
}

void settings_put(struct core *core, const struct history_settings *settings, ask_done_fn *done,
                  uint64_t handle)
{
    const struct settings_cache *cache = &core->history->cache;
    struct buf value = {0};
    history_settings_encode(settings, &value);
    struct toystore_request put = {.type = TOYSTORE_PUT,
                                   .key = slice_to_public(slice_str(KEY_HISTORY)),
                                   .condition = TOYSTORE_IF_MATCH,
                                   .match = &cache->version,
                                   .match_count = cache->version.sequence != 0,
                                   .exclusive = true,
                                   .durable = true,
                                   .kind = TOYSTORE_INTERNAL,
                                   .value = slice_to_public(buf_slice(&value))};
    ask(core, &put, NULL, done, handle);
    buf_free(&value);
}

static void note_founding(struct core *core, bool founds)
{
    struct batch batch = {0};
    core->history->cache.founds = founds;
    if (founds)
        batch_put(&batch, TOYSTORE_META, slice_str(META_HISTORY_FOUNDS), slice_str("1"));
    else
        batch_remove(&batch, TOYSTORE_META, slice_str(META_HISTORY_FOUNDS));
    disk_commit(core, &batch, false, (struct resume){0});
}

void history_found(struct core *core)
{
    if (core->config.keeps_past && core->protocol.speaks >= PROTOCOL_SNAPSHOTS)
        note_founding(core, true);
}

static void on_founded(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    (void)handle;
    if (result->status == TOYSTORE_OK || result->status == TOYSTORE_CONFLICT)
        read_begin(core);
    else
        read_end(core, TOYSTORE_UNAVAILABLE);
}

static void found_settings(struct core *core)
{
    struct history_settings *settings = base_alloc(sizeof *settings);
    uint64_t now_us = core_cluster_us(core);
    history_settings_init(settings);
    history_begin_edit(settings, protocol_allows(core, PROTOCOL_SEALS), now_us, 0);
    history_turn_on(settings, now_us);
    if (view_newest(core)->member_count == 1) /* no other node can believe that history is off */
        settings->from_us = now_us;
    settings_put(core, settings, on_founded, 0);
    free(settings);
}

static void on_read(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    (void)handle;
    if (core->history->cache.founds && result->status == TOYSTORE_NOT_FOUND) {
        found_settings(core);
        return;
    }
    if (core->history->cache.founds && result->status == TOYSTORE_OK)
        note_founding(core, false);
    read_end(core, load(core, result));
}

static void read_begin(struct core *core)
{
    struct settings_cache *cache = &core->history->cache;
    const struct layout *newest = view_newest(core);
    struct list *link;
    while ((link = list_pop_front(&cache->next)) != NULL)
        list_push_back(&cache->waiting, link);
    cache->reading = true;
    cache->reads++;
    cache->asked_us = core->now_us;
    cache->asked_for_horizon = settings_need_horizon(core);
    if (cache->asked_for_horizon)
        snapshot_clock_observe(core,
                               (struct snapshot_marks){.clock_us = snapshot_clock_now_us(core)});
    cache->asked_clock_us = core->snapshot_clock.marks.clock_us;
    /* A majority meets every write quorum, whatever read quorum this node was given. */
    size_t replicas =
        newest ? max_size(layout_owner_count(newest), layout_owner_count(view_oldest(core))) : 1;
    struct toystore_request get = {.type = TOYSTORE_GET,
                                   .key = slice_to_public(slice_str(KEY_HISTORY)),
                                   .r = (unsigned)(replicas / 2 + 1),
                                   .strict = 1};
    ask(core, &get, NULL, on_read, 0);
}

void settings_refresh(struct core *core, history_done_fn *done, uint64_t handle)
{
    struct settings_cache *cache = &core->history->cache;
    if (done != NULL || list_empty(&cache->next)) {
        struct settings_waiter *waiter = base_alloc(sizeof *waiter);
        *waiter = (struct settings_waiter){.done = done, .handle = handle};
        list_push_back(&cache->next, &waiter->link);
    }
    if (!cache->reading)
        read_begin(core);
}
