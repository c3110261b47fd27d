/* Reads buckets for a mirror; see bucket_io.h. */
#include "mirror/bucket_io.h"

#include "mirror/cuts.h"

#include <stdlib.h>

struct bucket bucket_of_entry(struct scanned_tree *scanned, uint32_t entry)
{
    return (struct bucket){.io = &scanned->io,
                           .node = scanned->tree.entries[entry].node,
                           .path = tree_path(&scanned->tree, entry, scanned->path)};
}

void bucket_of_entry_close(struct bucket *bucket)
{
    bucket_close(bucket);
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
        cuts_release(scanned->run, CUT_SENDING);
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

void bucket_note_digest(void *digests, const struct saved_key *saved)
{
    uint64_t digest = saved_key_digest(saved);
    free(map_remove(digests, slice_str(saved->key)));
    map_put(digests, slice_str(saved->key), base_copy(&digest, sizeof digest));
}
