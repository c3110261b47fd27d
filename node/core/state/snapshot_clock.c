/* snapshot_clock: see snapshot_clock.h. */
#include "core/state/snapshot_clock.h"
#include "core/state/state.h"
#include "rules/snapshot_settings_edit.h"
#include "rules/key.h"
#include "rules/versions_kept_for_snapshots.h"
#include "wire/messages.h"

/* The stored clock is this far ahead, so that it is written once a second at most. */
enum { STORED_AHEAD_US = 1000000, STORED_BEHIND_US = 20000000 };

uint64_t snapshot_clock_now_us(const struct core *core)
{
    return history_logical_us(core->retention.minute_us, core->retention.closed_us,
                              core->snapshot_clock.offset_us, core_cluster_us(core));
}

uint64_t snapshot_clock_latest_us(const struct core *core)
{
    return max_u64(snapshot_clock_now_us(core), core->snapshot_clock.marks.clock_us);
}

void snapshot_clock_save(struct core *core, struct batch *batch)
{
    struct snapshot_clock *clock = &core->snapshot_clock;
    uint64_t bound_us = clock->stored.clock_us;
    struct buf value = {0};
    clock->stored = clock->marks;
    clock->stored.clock_us =
        clock->marks.clock_us > bound_us ? clock->marks.clock_us + STORED_AHEAD_US : bound_us;
    wire_put_U64(&value, clock->stored.clock_us);
    wire_put_U64(&value, clock->stored.fence_us);
    wire_put_U64(&value, clock->stored.generation);
    wire_put_U64(&value, clock->unaudited_us);
    batch_put_blob(batch, TOYSTORE_META, slice_str(META_SNAPSHOT_CLOCK), buf_take(&value));
}

void snapshot_clock_restore(struct core *core, struct slice value)
{
    struct cursor cursor = cursor_of(value);
    struct snapshot_marks marks;
    if (cursor_u64(&cursor, &marks.clock_us) && cursor_u64(&cursor, &marks.fence_us) &&
        cursor_u64(&cursor, &marks.generation))
        core->snapshot_clock.marks = core->snapshot_clock.stored = marks;
    if (!cursor_u64(&cursor, &core->snapshot_clock.unaudited_us))
        core->snapshot_clock.unaudited_us = core->snapshot_clock.marks.fence_us;
}

static void on_stored(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)resume;
    if (event->status != 0) /* the next observation writes the marks again */
        core->snapshot_clock.stored = (struct snapshot_marks){0};
}

void snapshot_clock_observe(struct core *core, struct snapshot_marks marks)
{
    struct snapshot_clock *clock = &core->snapshot_clock;
    struct snapshot_marks *own = &clock->marks;
    if (core->protocol.lets_in < PROTOCOL_SEALS || marks.clock_us > SNAPSHOT_MARK_MAX ||
        marks.fence_us > SNAPSHOT_MARK_MAX || marks.generation > SNAPSHOT_MARK_MAX)
        return;
    own->fence_us = max_u64(own->fence_us, marks.fence_us);
    if (core->protocol.agreed < PROTOCOL_AUDITS)
        clock->unaudited_us = own->fence_us;
    own->clock_us = max_u64(own->clock_us, marks.clock_us);
    if (own->fence_us != 0)
        own->clock_us = max_u64(own->clock_us, own->fence_us + 1);
    own->generation = max_u64(own->generation, marks.generation);
    bool stored = own->clock_us <= clock->stored.clock_us &&
                  own->fence_us <= clock->stored.fence_us &&
                  own->generation <= clock->stored.generation;
    if (stored || !core->config.storing)
        return;
    struct batch batch = {0};
    snapshot_clock_save(core, &batch);
    disk_commit(core, &batch, false, resume_to(on_stored, 0, 0));
}

void snapshot_clock_observe_record(struct core *core, const struct record *record)
{
    uint64_t stamp_us = record->has_register ? record->reg.since_us : 0;
    for (size_t i = 0; i < record->sloppy_count; i++)
        if (!sloppy_is_unstamped(&record->sloppy[i]))
            stamp_us = max_u64(stamp_us, record->sloppy[i].since_us);
    if (stamp_us > core->snapshot_clock.marks.clock_us)
        snapshot_clock_observe(core, (struct snapshot_marks){.clock_us = stamp_us});
}

bool snapshot_covers_key(struct slice key)
{
    return !key_is_internal(key) || key_has_prefix(key, KEY_FILES);
}

void snapshot_clock_note_write(struct core *core, struct slice key)
{
    if (snapshot_covers_key(key) || key_is_immutable(key))
        core->snapshot_clock.written_us = core->now_us;
    /* The stored clock dates a power cut (losses/torn_file_list.h), also while snapshots are off.
     */
    if (key_is_immutable(key) &&
        snapshot_clock_now_us(core) > core->snapshot_clock.marks.clock_us + STORED_BEHIND_US)
        snapshot_clock_observe(core,
                               (struct snapshot_marks){.clock_us = snapshot_clock_now_us(core)});
}

struct old_version_rules snapshot_rules(const struct core *core, struct slice key)
{
    struct old_version_rules rules = {.plan = &core->retention,
                                      .monotonic = core->protocol.agreed >= PROTOCOL_SEALS,
                                      .audited = core->protocol.agreed >= PROTOCOL_AUDITS &&
                                                 snapshot_covers_key(key),
                                      .carries = core->protocol.agreed >= PROTOCOL_CARRIED_VALUES,
                                      .file = key_file(key)};
    if (core->protocol.agreed < PROTOCOL_SNAPSHOTS || retention_is_off(&core->retention) ||
        !snapshot_covers_key(key))
        return rules;
    rules.now_us = max_u64(snapshot_clock_now_us(core), core->snapshot_clock.marks.clock_us + 1);
    return rules;
}
