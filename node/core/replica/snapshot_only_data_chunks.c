/* snapshot_only_data_chunks: decides what becomes of an immutable key when a record for it arrives:
 * the chunk, a tombstone, or the chunk marked as deleted and kept for snapshots
 * (protocol/chunks.md#immutable-keys, protocol/snapshots.md#immutable-keys). */
#include "core/members/protocol_version.h"
#include "core/replica/snapshot_only_data_priv.h"
#include "core/view/view.h"
#include "rules/chunk.h"
#include "rules/key.h"

/* A record, encoded and decoded. `record` is NULL if there is none. */
struct copy {
    struct slice bytes;
    const struct record *record;
};

static bool is_tombstone(struct copy copy)
{
    return copy.record != NULL && copy.record->reg.version.kind == TOYSTORE_TOMBSTONE;
}

static bool is_chunk(struct copy copy)
{
    return copy.record != NULL && !is_tombstone(copy);
}

static uint64_t deleted_at(struct copy copy)
{
    if (copy.record == NULL)
        return 0;
    return is_tombstone(copy) ? copy.record->reg.version.time_us : copy.record->chunk.deleted_us;
}

uint64_t retained_earlier(uint64_t a_us, uint64_t b_us)
{
    return a_us == 0 || b_us == 0 ? a_us + b_us : min_u64(a_us, b_us);
}

static uint64_t local_body_size(const struct record *record)
{
    return record->chunk.body_size / max_u64(record->chunk.stripe, 1);
}

bool retained_chunk_note(const struct core *core, struct replica_work *work, struct slice chunk,
                         uint64_t deleted_us, struct retained_note *ret_note)
{
    const struct record *record = chunk_decode(&work->arena, chunk);
    if (record == NULL || record->reg.version.kind == TOYSTORE_TOMBSTONE)
        return false;
    const struct version *version = &record->reg.version;
    /* The key of a chunk names its file. That of a copy names a version, whose file is inside. */
    struct op_id named = key_file(work->key), file = op_from_public(version->attributes.file);
    const struct retention *plan = &core->retention;
    enum shown_by shown_by = file_shown_by(file.sequence != 0 ? &file : &named);
    *ret_note =
        (struct retained_note){.since_us = version->time_us,
                               .deleted_us = deleted_us,
                               .shown_by = shown_by,
                               .bytes = version->value.size + version->extra.size +
                                        local_body_size(record) + VERSION_OVERHEAD_BYTES,
                               .marked = deleted_us != 0 && protocol_allows(core, PROTOCOL_BODIES)};
    uint64_t from_us = max_u64(version->time_us,
                               retention_visible_from(plan, file.sequence != 0 ? &file : &named));
    return !retention_forgets(plan, &named, &file, deleted_us) &&
           retention_needs_for(plan, shown_by, from_us, deleted_us, &ret_note->span);
}

void retained_chunk_keep(struct replica_work *work, struct slice chunk,
                         const struct retained_note *note)
{
    struct slice bytes =
        note->marked != 0 ? chunk_mark_deleted(&work->arena, chunk, note->deleted_us) : chunk;
    if (!slice_equal(bytes, work->entry.record))
        replica_set_immutable(work, bytes, chunk_decode(&work->arena, bytes));
}

void retained_chunk_free(struct core *core, struct replica_work *work, uint64_t deleted_us)
{
    struct view view = view_of(core, view_partition_of(core, work->key));
    struct record record = {.has_register = true, .reg.born = view_era(view)};
    struct buf out = {0};
    record.reg.version.kind = TOYSTORE_TOMBSTONE;
    record.reg.version.time_us = deleted_us;
    record.reg.version.checksum = version_checksum(&record.reg.version);
    record_encode(&out, &record);
    replica_set_immutable(work, arena_copy(&work->arena, buf_slice(&out)), &record);
    buf_free(&out);
}

static bool may_retain(const struct core *core)
{
    return !retention_is_off(&core->retention) && protocol_allows(core, PROTOCOL_SNAPSHOTS);
}

bool retained_keeps_chunk(const struct core *core, struct replica_work *work)
{
    struct copy incoming = {work->incoming, chunk_decode(&work->arena, work->incoming)};
    struct retained_note note;
    return may_retain(core) &&
           retained_chunk_note(core, work, work->entry.record, deleted_at(incoming), &note);
}

/* Keeps a deleted chunk as the key's record, with a note in the index of retained items, if a
 * snapshot may need it. Returns true if the chunk stays. */
static bool retain(struct core *core, struct replica_work *work, struct copy own, struct copy chunk,
                   uint64_t deleted_us)
{
    struct retained_note note;
    if (!may_retain(core))
        return false;
    /* A snapshot that this node confirms later must lie after the deletion. */
    snapshot_clock_observe(core, (struct snapshot_marks){.clock_us = deleted_us});
    /* The note of an unmarked chunk may have an earlier time, so the sweep decides. */
    if (is_chunk(own) && map_get(&core->retained->chunks, work->key) != NULL)
        return true;
    if (!retained_chunk_note(core, work, chunk.bytes, deleted_us, &note))
        return false;
    if (!is_chunk(own) || deleted_at(own) == 0)
        retained_note_add(work, note);
    retained_chunk_keep(work, chunk.bytes, &note);
    return true;
}

/* A coded chunk is only ever stored as a head. A shard that is still inside was corrupt. */
static bool fits_key(const struct record *chunk, struct slice key)
{
    return key_is_coded(key) ? chunk->chunk.stripe != 0 && chunk->reg.version.value.size == 0
                             : chunk->chunk.stripe == 0;
}

enum toystore_status retained_immutable(struct core *core, struct replica_work *work)
{
    struct copy incoming = {work->incoming, chunk_decode(&work->arena, work->incoming)};
    struct copy own = {work->entry.record, chunk_decode(&work->arena, work->entry.record)};
    if (incoming.record == NULL || (is_chunk(incoming) && !fits_key(incoming.record, work->key)))
        return TOYSTORE_INVALID;
    bool own_wins = own.record != NULL && chunk_stays(&own.record->reg, &incoming.record->reg);
    struct copy winner = own_wins ? own : incoming, loser = own_wins ? incoming : own;
    struct copy chunk = is_chunk(winner) ? winner : loser;
    uint64_t deleted_us = retained_earlier(deleted_at(own), deleted_at(incoming));
    bool deleted = is_tombstone(winner) || deleted_us != 0;
    if (deleted && retain(core, work, own, chunk, deleted_us))
        return TOYSTORE_OK;
    if (deleted && !is_tombstone(winner))
        retained_chunk_free(core, work, deleted_us);
    else if (!own_wins)
        replica_set_immutable(work, incoming.bytes, incoming.record);
    return TOYSTORE_OK;
}

void retained_review(struct core *core, struct replica_work *work)
{
    struct copy own = {work->entry.record, chunk_decode(&work->arena, work->entry.record)};
    if (!core->retention.known || !is_chunk(own) || deleted_at(own) == 0)
        return;
    if (!retain(core, work, own, own, deleted_at(own)))
        retained_chunk_free(core, work, deleted_at(own));
}

enum chunk_life retained_chunk_life(struct replica_work *work, struct slice record)
{
    struct copy copy = {record, chunk_decode(&work->arena, record)};
    if (copy.record == NULL)
        return CHUNK_UNKNOWN;
    return is_tombstone(copy) || deleted_at(copy) != 0 ? CHUNK_DELETED : CHUNK_LIVE;
}

/* The note of a chunk that was kept for snapshots stays until the sweep finds it outdated. */
enum toystore_status retained_undelete(struct replica_work *work)
{
    struct copy incoming = {work->incoming, chunk_decode(&work->arena, work->incoming)};
    struct copy own = {work->entry.record, chunk_decode(&work->arena, work->entry.record)};
    if (is_chunk(incoming) && !fits_key(incoming.record, work->key))
        return TOYSTORE_INVALID;
    if (is_chunk(incoming)) {
        replica_set_immutable(work, incoming.bytes, incoming.record);
    } else if (is_chunk(own)) {
        struct slice live = chunk_mark_deleted(&work->arena, own.bytes, 0);
        replica_set_immutable(work, live, chunk_decode(&work->arena, live));
    } else {
        work->drop = true;
    }
    return TOYSTORE_OK;
}
