/* snapshot_only_data: writes and counts the index rows ("notes") of the data that is kept only for
 * snapshots; see snapshot_only_data.h. */
#include "core/replica/snapshot_only_data_priv.h"
#include "base/byte_order.h"
#include "rules/chunk.h"
#include "rules/key.h"
#include "wire/values.h"

#include <stdlib.h>

struct retained *retained_new(void)
{
    return base_alloc(sizeof(struct retained));
}

void retained_free(struct retained *retained)
{
    map_free_with_values(&retained->buckets);
    map_free(&retained->chunks);
    retained_survey_free(&retained->survey);
    blob_unref(&retained->sweep.after);
    for (size_t i = 0; i < RETAINED_PAGE_NOTES; i++)
        blob_unref(&retained->sweep.note_keys[i]);
    free(retained);
}

/* ---- counting ---- */

bool retained_pin_is_needed(const struct retention *plan, uint64_t first_us, uint64_t pin,
                            struct snapshot_span *ret_span)
{
    return retention_needs_for(plan, (pin & PIN_TRANSIENT) ? SHOWN_BY_COMPLETE : SHOWN_BY_ALL,
                               first_us & ~PIN_TRANSIENT, (pin & ~PIN_TRANSIENT) + 1, ret_span);
}

static void count(struct retained *retained, struct slice key, const struct retained_note *note,
                  bool adds)
{
    struct retained_bucket_key bucket_key = {note->span.first_us, retained_pin(note)};
    struct slice name = slice_of(&bucket_key, sizeof bucket_key);
    struct retained_bucket *bucket = map_get(&retained->buckets, name);
    bool unmarked_chunk = key_is_immutable(key) && note->marked == 0;
    if (unmarked_chunk && adds)
        map_put(&retained->chunks, key, retained);
    else if (unmarked_chunk)
        map_remove(&retained->chunks, key);
    if (note->bytes == 0 || (bucket == NULL && !adds))
        return;
    if (bucket == NULL) {
        bucket = base_alloc(sizeof *bucket);
        bucket->key = bucket_key;
        map_put(&retained->buckets, name, bucket);
    }
    retained->changes += adds;
    bucket->count = adds ? bucket->count + 1 : bucket->count - 1;
    bucket->bytes =
        adds ? bucket->bytes + note->bytes : bucket->bytes - min_u64(note->bytes, bucket->bytes);
    bucket->marked = adds ? bucket->marked + note->marked
                          : bucket->marked - min_u64(note->marked, bucket->marked);
    retained->gaps -= bucket->gaps;
    bucket->gaps =
        adds ? bucket->gaps + note->gap : bucket->gaps - min_u64(note->gap, bucket->gaps);
    retained->gaps += bucket->count > 0 ? bucket->gaps : 0;
    if (bucket->count == 0)
        free(map_remove(&retained->buckets, name));
}

/* Returns false if a recount has yet to count the note. */
static bool tell_recount(struct core *core, struct slice item, const struct retained_change *change)
{
    struct buf key = {0}, value = {0};
    retained_note_encode(item, &change->note, &key, &value);
    bool is_counted = recount_note(recount_of(core, RECOUNT_RETAINED), item, buf_slice(&key),
                                   change->adds ? &value : NULL);
    buf_free(&key);
    buf_free(&value);
    return is_counted;
}

void retained_on_commit(struct core *core, const struct replica_op *op)
{
    /* Removals first: a note that is filed anew stays in the set of chunks. */
    for (int adds = 0; adds < 2; adds++)
        for (const struct retained_change *change = op->retained; change; change = change->next)
            if (change->adds == adds &&
                (retained_is_counted(core) || tell_recount(core, op->work.key, change)))
                count(core->retained, op->work.key, &change->note, change->adds);
}

size_t retained_chunk_count(const struct core *core)
{
    size_t chunks = core->retained->chunks.count;
    MAP_EACH(entry, &core->retained->buckets)
    {
        chunks += ((const struct retained_bucket *)entry->value)->marked;
    }
    return chunks;
}

uint64_t retained_bytes(const struct core *core)
{
    static const struct retention everything;
    return retained_bytes_for(core, &everything);
}

uint64_t retained_bytes_for(const struct core *core, const struct retention *plan)
{
    uint64_t bytes = 0;
    MAP_VALUES (const struct retained_bucket, bucket, &core->retained->buckets)
        if (retained_pin_is_needed(plan, bucket->key.first_us, bucket->key.pin, NULL))
            bytes += bucket->bytes;
    return bytes;
}

bool retained_has_gaps(const struct core *core)
{
    return core->retained->gaps > 0;
}

bool retained_has_gap(const struct core *core, uint64_t at_us, bool complete)
{
    MAP_VALUES (const struct retained_bucket, bucket, &core->retained->buckets)
        if (bucket->gaps > 0 && bucket->key.first_us <= at_us &&
            at_us <= (bucket->key.pin & ~PIN_TRANSIENT) &&
            (complete || (bucket->key.pin & PIN_TRANSIENT) == 0))
            return true;
    return false;
}

/* ---- notes ---- */

void retained_pin_key(struct buf *out, uint64_t pin_us)
{
    buf_append(out, META_RETAINED, strlen(META_RETAINED));
    append_be(out, pin_us, 8);
}

static void note_change(struct replica_work *work, struct retained_note note, bool adds)
{
    struct replica_op *op = replica_op_of(work);
    struct retained_change *change = arena_alloc(&work->arena, sizeof *change);
    *change = (struct retained_change){op->retained, note, adds};
    op->retained = change;
}

void retained_note_encode(struct slice item, const struct retained_note *note, struct buf *key,
                          struct buf *value)
{
    retained_pin_key(key, retained_pin(note));
    append_be(key, note->since_us, 8);
    buf_append(key, item.data, item.size);
    wire_put_U64(value, note->span.first_us);
    wire_put_U64(value, note->deleted_us);
    wire_put_U64(value, note->bytes);
    if (note->marked != 0 || note->gap != 0)
        wire_put_U64(value, note->marked + 2 * note->gap);
}

void retained_note_add(struct replica_work *work, struct retained_note note)
{
    struct buf key = {0}, value = {0};
    retained_note_encode(work->key, &note, &key, &value);
    batch_put_blob(&work->batch, TOYSTORE_META, buf_slice(&key), buf_take(&value));
    buf_free(&key);
    note_change(work, note, true);
}

void retained_note_remove(struct replica_work *work, struct slice meta_key,
                          struct retained_note note)
{
    batch_remove(&work->batch, TOYSTORE_META, meta_key);
    note_change(work, note, false);
}

bool retained_note_decode(struct slice meta_key, struct slice value, struct retained_note *ret_note,
                          struct slice *ret_key)
{
    struct cursor cursor = cursor_of(value);
    bool old = key_has_prefix(meta_key, META_RETAINED_V4);
    size_t head = old ? strlen(META_RETAINED_V4) + 8 : strlen(META_RETAINED) + 16;
    *ret_note = (struct retained_note){.bytes = 0};
    if (meta_key.size < head)
        return false;
    *ret_key = slice_of(meta_key.data + head, meta_key.size - head);
    if (old)
        return wire_get_U64(&cursor, &ret_note->deleted_us);
    uint64_t pin = load_be(meta_key.data + head - 16, 8);
    ret_note->span.last_us = pin & ~PIN_TRANSIENT;
    ret_note->shown_by = (pin & PIN_TRANSIENT) ? SHOWN_BY_COMPLETE : SHOWN_BY_ALL;
    ret_note->since_us = load_be(meta_key.data + head - 8, 8);
    if (!wire_get_U64(&cursor, &ret_note->span.first_us) ||
        !wire_get_U64(&cursor, &ret_note->deleted_us) || !wire_get_U64(&cursor, &ret_note->bytes))
        return false;
    uint64_t flags = 0;
    if (cursor.at != cursor.end && !wire_get_U64(&cursor, &flags))
        return false;
    ret_note->marked = flags & 1;
    ret_note->gap = flags >> 1 & 1;
    return true;
}

void retained_restore(struct core *core, struct slice meta_key, struct slice value)
{
    struct retained_note note;
    struct slice key;
    if (!retained_note_decode(meta_key, value, &note, &key))
        return;
    count(core->retained, key, &note, true);
    if (key_has_prefix(meta_key, META_RETAINED_V4))
        core->retained->visit_all = true;
}

/* ---- old versions in registers ---- */

struct retained_note retained_version_note(const struct core *core, const struct replica_work *work,
                                           size_t index)
{
    const struct past *old_version = &work->record.reg.past[index];
    struct old_version_rules rules = snapshot_rules(core, work->key);
    struct retained_note note = {.since_us = old_version->since_us,
                                 .gap = old_version->how == PAST_GAP && rules.audited,
                                 .shown_by = old_version_shown_by(&rules, old_version),
                                 .bytes = VERSION_OVERHEAD_BYTES + old_version->version.value.size +
                                          old_version->version.extra.size};
    if (!old_version_is_needed(&rules, &work->record.reg, index, &note.span))
        note.span = (struct snapshot_span){0};
    return note;
}

/* The note of a version still has the size of the value that has moved to a copy, which has its own
 * note. This adds a note that is due at once. The sweep then files it in place of the stale one. */
static void note_moved_value(const struct core *core, struct replica_work *work, size_t index)
{
    struct retained_note note = retained_version_note(core, work, index);
    note.span = (struct snapshot_span){0};
    retained_note_add(work, note);
}

static bool was_marked(struct replica_op *op)
{
    const struct record *record =
        key_is_immutable(op->work.key) ? chunk_decode(&op->work.arena, op->before) : NULL;
    return record != NULL && record->chunk.deleted_us != 0;
}

void retained_on_write(struct core *core, struct replica_op *op)
{
    struct replica_work *work = &op->work;
    const struct reg *reg = &work->record.reg;
    if (work->drop) { /* the partition has moved: its notes would be counted until they are due */
        if (op->past_count_before > 0 || map_get(&core->retained->chunks, work->key) != NULL ||
            was_marked(op))
            core->retained->visit_all = true;
        return;
    }
    size_t before = 0;
    for (size_t i = 0; work->record.has_register && i < reg->past_count; i++) {
        while (before < op->past_count_before &&
               op->past_before[before].since_us < reg->past[i].since_us)
            before++;
        const struct past *known = before < op->past_count_before ? &op->past_before[before] : NULL;
        if (known != NULL && known->since_us != reg->past[i].since_us)
            known = NULL;
        if (known == NULL)
            retained_note_add(work, retained_version_note(core, work, i));
        else if (known->how == PAST_WHOLE && reg->past[i].how == PAST_COPY)
            note_moved_value(core, work, i);
        if (reg->past[i].how != PAST_GAP || (known != NULL && known->how == PAST_GAP))
            continue;
        core->hooks->gap(core, work->key);
        /* The sweep then rewrites the note that the version had while it was whole. */
        core->retained->visit_all = core->retained->visit_all || known != NULL;
    }
}
