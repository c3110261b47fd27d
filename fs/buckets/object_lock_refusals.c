/* The changes that object locks have refused; see object_lock_refusals.h. */
#include "buckets/object_lock_refusals.h"

#include "base/hash.h"
#include "base/external_sorter.h"
#include "client/client.h"
#include "client/spill_file.h"

#include <endian.h>
#include <stdlib.h>

enum { NAMED_MAX = 20 };

static const char *const texts[] = {
    [REFUSAL_DELETION] = "not deleted, because it is locked here",
    [REFUSAL_REPLACEMENT] = "not replaced, because it is locked here",
    [REFUSAL_RETENTION] = "its retention here is stronger in mode or date, and stays",
    [REFUSAL_HOLD] = "its legal hold here stays",
    [REFUSAL_OBJECT_LOCK] = "object lock stays on here, although it is off there"};

/* Hashes a refused change. Identifies the bucket by its FILEID, because it may be renamed. */
static uint64_t hash_of(const struct refusal *refusal)
{
    struct toystore_op bucket = bucket_id(refusal->bucket->node);
    uint64_t hash = hash64_seeded(slice_of(bucket.session, sizeof bucket.session), bucket.sequence);
    hash = hash64_seeded(slice_str(refusal->key ? refusal->key : ""), hash + refusal->kind);
    return htole64(hash64_seeded(slice_of(refusal->id.bytes, VERSION_ID_SIZE), hash));
}

static bool set_has(struct refusal_set *set, uint64_t hash)
{
    struct slice state;
    return set->count > 0 && scratch_map_get(&set->states, BYTES_OF(hash), &state) && state.data[0];
}

static void set_change(struct refusal_set *set, uint64_t hash, bool is_member)
{
    if (set_has(set, hash) == is_member)
        return;
    set->states.scratch = spill_space();
    scratch_map_put(&set->states, BYTES_OF(hash), BYTES_OF(is_member));
    set->count = is_member ? set->count + 1 : set->count - 1;
}

void refusals_withdraw(struct refusals *refusals, struct refusal refusal)
{
    set_change(&refusals->current, hash_of(&refusal), false);
}

void refusals_add(struct refusals *refusals, struct refusal refusal)
{
    uint64_t hash = hash_of(&refusal), known_count = refusals->current.states.count;
    set_change(&refusals->current, hash, true);
    if (refusals->current.states.count == known_count)
        return;
    char *message = bucket_message(refusal.bucket, refusal.key, refusal.key ? &refusal.id : NULL,
                                   texts[refusal.kind]);
    refusals->log.scratch = spill_space();
    scratch_buf_append(&refusals->log, BYTES_OF(hash));
    scratch_buf_add_text(&refusals->log, slice_str(message));
    free(message);
}

void refusals_recall(struct refusals *refusals, struct slice record)
{
    for (uint64_t hash; record.size >= sizeof hash;) {
        record = sorter_value_take(record, &hash, sizeof hash);
        set_change(&refusals->reported, hash, true);
    }
}

bool refusals_have_reported(struct refusals *refusals, struct refusal refusal)
{
    return set_has(&refusals->reported, hash_of(&refusal));
}

struct log_reader {
    uint64_t at, hash;
    const char *message;
    struct buf room;
};

/* Reads the next change that a lock refuses. At the end, frees the reader and returns false. */
static bool next_current(struct refusals *refusals, struct log_reader *reader)
{
    while (reader->at < scratch_buf_size(&refusals->log) && refusals->log.scratch->error == 0) {
        scratch_read(refusals->log.scratch, &refusals->log.array, reader->at, &reader->hash,
                     sizeof reader->hash);
        reader->at += sizeof reader->hash;
        reader->message = scratch_buf_next_text(&refusals->log, &reader->at, &reader->room);
        if (set_has(&refusals->current, reader->hash))
            return true;
    }
    buf_free(&reader->room);
    return false;
}

size_t refusals_report(struct refusals *refusals, struct buf *record)
{
    size_t count = 0;
    for (struct log_reader reader = {0}; next_current(refusals, &reader);) {
        if (set_has(&refusals->reported, reader.hash))
            continue;
        if (count++ < NAMED_MAX)
            client_say("%s", reader.message);
        if (record != NULL)
            buf_append(record, &reader.hash, sizeof reader.hash);
    }
    if (count > 0)
        client_say("object locks have refused %zu change%s, which later runs will not report again",
                   count, count == 1 ? "" : "s");
    return count;
}

void refusals_record_current(struct refusals *refusals, struct scratch_buf *record)
{
    for (struct log_reader reader = {0}; next_current(refusals, &reader);)
        scratch_buf_append(record, BYTES_OF(reader.hash));
}

void refusals_free(struct refusals *refusals)
{
    scratch_map_free(&refusals->current.states);
    scratch_map_free(&refusals->reported.states);
    scratch_buf_free(&refusals->log);
    *refusals = (struct refusals){0};
}
