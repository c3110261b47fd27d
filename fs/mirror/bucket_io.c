/* Reads buckets for a mirror; see bucket_io.h. */
#include "mirror/bucket_io.h"

#include "mirror/mirror_snapshots.h"
#include "mirror/format/buckets.h"

#include <stdlib.h>

struct bucket bucket_of_entry(struct scanned_tree *scanned, uint32_t entry)
{
    return (struct bucket){.io = &scanned->io,
                           .node = vfs_node_ref(scanned_tree_node(scanned, entry)),
                           .path = tree_path(&scanned->tree, entry, scanned->path)};
}

void bucket_of_entry_close(struct bucket *bucket)
{
    bucket_close(bucket);
    vfs_node_unref(bucket->node);
    free_const(bucket->path);
}

void bucket_require(const struct bucket *bucket, const char *key)
{
    const struct reply *call = &bucket->call;
    if (call->error == 0)
        return;
    bool is_outage =
        call->error == -EPIPE || (reply_is_outage(call) && call->status != TOYSTORE_EXPIRED);
    const struct scanned_tree *scanned = container_of(bucket->io, struct scanned_tree, io);
    if (!is_outage && scanned->damage == DAMAGE_RELEASES)
        cuts_release(run_of(scanned), CUT_SENDING);
    run_stop(is_outage ? EXIT_NO_QUORUM : EXIT_NO,
             key ? path_join(bucket->path, key) : bucket->path, "cannot read its versions: %s",
             call->why);
}

bool bucket_loss_is_acknowledged(const struct bucket *bucket)
{
    const struct lost_files *lost = container_of(bucket->io, struct scanned_tree, io)->lost;
    return lost != NULL && bucket_call_found_loss(bucket) && lost_files_have_all(lost);
}

void bucket_each_key(struct bucket *bucket, void (*visit)(void *arg, const struct saved_key *saved),
                     void *arg)
{
    for (;;) {
        struct saved_key saved;
        char *key;
        if (bucket_next_key(bucket, &key) < 0)
            bucket_require(bucket, NULL);
        if (key == NULL)
            return;
        int error = bucket_read_key(bucket, key, &saved, NULL);
        if (error < 0 && bucket_loss_is_acknowledged(bucket))
            bucket_report(bucket, key, NULL, "its list of versions is lost on the source");
        else if (error < 0)
            bucket_require(bucket, key);
        else if (saved.count > 0)
            visit(arg, &saved);
        saved_key_free(&saved);
        free(key);
    }
}

/* ---- digests ---- */

void key_digests_init(struct key_digests *digests)
{
    static const uint64_t blank = 0;
    *digests = (struct key_digests){.keys.scratch = spill_space(),
                                    .digests = SCRATCH_ROWS_OF(spill_space(), blank)};
    sorter_init(&digests->unsealed, spill_space());
}

void key_digests_add(struct key_digests *digests, const struct saved_key *saved)
{
    uint64_t digest = saved_key_digest(saved);
    SORTER_ADD(&digests->unsealed, slice_str(saved->key), BYTES_OF(digest));
}

void key_digests_seal(struct key_digests *digests)
{
    struct buf last = {0};
    struct sorter_record record;
    for (sorter_seal(&digests->unsealed); sorter_next(&digests->unsealed, &record);) {
        bool is_repeated = last.size > 0 && slice_equal(record.key, buf_slice(&last));
        if (!is_repeated)
            scratch_buf_add_text(&digests->keys, record.key);
        scratch_rows_set(&digests->digests, digests->digests.count - is_repeated,
                         record.value.data);
        last.size = 0;
        buf_append(&last, record.key.data, record.key.size);
    }
    sorter_clear(&digests->unsealed);
    buf_free(&last);
}

uint64_t *key_digests_sum(const struct key_digests *digests, size_t slot_count)
{
    uint64_t *sums = base_alloc(slot_count * sizeof *sums), at = 0;
    struct buf room = {0};
    for (uint64_t i = 0, digest; i < digests->digests.count; i++) {
        scratch_rows_get(&digests->digests, i, &digest);
        sums[bucket_slot_of(slice_str(scratch_buf_next_text(&digests->keys, &at, &room)),
                            slot_count)] += digest;
    }
    for (size_t i = 0; i < slot_count; i++)
        sums[i] = htole64(sums[i]);
    buf_free(&room);
    return sums;
}

void key_digests_free(struct key_digests *digests)
{
    sorter_clear(&digests->unsealed);
    scratch_buf_free(&digests->keys);
    scratch_rows_free(&digests->digests);
}

bool bucket_slot_is_set(const uint8_t *slots, size_t slot_count, const char *key)
{
    size_t slot = bucket_slot_of(slice_str(key), slot_count);
    return slots[slot / 8] >> slot % 8 & 1;
}
