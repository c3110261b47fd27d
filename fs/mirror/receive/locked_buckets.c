/* Empties the buckets that a plan removes, and keeps the locked ones; see locked_buckets.h. */
#include "mirror/receive/locked_buckets.h"

#include "buckets/import.h"
#include "client/settings/admin_change_log.h"
#include "mirror/bucket_io.h"
#include "mirror/receive/local_change_check.h"
#include "mirror/receive/state_files.h"
#include "mirror/receive/receiver_lock.h"
#include "tree/fileid_merge_join.h"

/* Returns the size of one FILEID in the state file NOTE_KEPT, which is an array of them. */
static size_t key_size(void)
{
    struct op_key room;
    return op_key_of(&room, &(struct toystore_op){0}).size;
}

void kept_buckets_load(struct kept_buckets *kept, const struct run *run)
{
    struct blob *note = note_read(run, NOTE_KEPT);
    for (size_t at = 0; note && at + key_size() <= note->size; at += key_size())
        map_put(&kept->files, slice_of(note->data + at, key_size()), kept);
    blob_unref(&note);
}

bool kept_buckets_have(const struct kept_buckets *kept, const struct tree *tree, uint32_t entry)
{
    struct op_key room;
    if (kept->files.count == 0)
        return false;
    struct vfs_identity identity = tree_get(tree, entry).identity;
    return map_get(&kept->files, op_key_of(&room, &identity.file)) != NULL;
}

static void save(const struct kept_buckets *kept, const struct run *run)
{
    struct buf bytes = {0};
    MAP_EACH(entry, &kept->files)
    {
        buf_append(&bytes, entry->key, entry->key_size);
    }
    if (bytes.size > 0)
        note_write(run, NOTE_KEPT, buf_slice(&bytes));
    else
        note_remove(run, NOTE_KEPT);
    buf_free(&bytes);
}

struct clearing {
    const struct run *run;
    struct import import;
    bool has_locked;
};

static void clear_key(void *arg, const struct saved_key *saved)
{
    struct clearing *clearing = arg;
    const struct bucket *bucket = &clearing->import.bucket;
    for (size_t i = saved->count; i-- > 0;) {
        receiver_lock_require(clearing->run->lock);
        if (!import_remove_version(&clearing->import, saved->key, &saved->versions[i].version))
            clearing->has_locked = true;
        if (clearing->import.outcome->failures > 0)
            run_stop(reply_is_outage(&bucket->call) ? EXIT_NO_QUORUM : EXIT_NO, bucket->path,
                     "cannot delete its versions");
    }
}

/* Deletes the unlocked object versions of the bucket `entry`. Returns true if none is left. */
static bool clear_bucket(struct scanned_tree *found, uint32_t entry)
{
    struct import_outcome outcome = {0};
    struct clearing clearing = {
        .run = run_of(found),
        .import = {.bucket = bucket_of_entry(found, entry), .outcome = &outcome}};
    bucket_each_key(&clearing.import.bucket, clear_key, &clearing);
    bucket_of_entry_close(&clearing.import.bucket);
    refusals_free(&outcome.refusals);
    return !clearing.has_locked;
}

static void announce(struct scanned_tree *found, uint32_t entry)
{
    struct bucket bucket = bucket_of_entry(found, entry);
    struct logged_change logged =
        change_describe("mirror", "refused to delete the locked versions in %s", bucket.path);
    bucket_report(&bucket, NULL, NULL,
                  "this S3 bucket is to be deleted, but has locked versions on the receiver; it "
                  "stays with them until their locks end");
    change_log_begin(run_of(found)->client->remote, &logged);
    change_log_end(run_of(found)->client->remote, &logged, EXIT_DONE);
    bucket_of_entry_close(&bucket);
}

void kept_buckets_update(struct kept_buckets *kept, const struct comparison *comparison)
{
    struct scanned_tree *found = comparison->found;
    struct map files = {0};
    size_t new_count = 0;
    for (size_t i = 0; i < entry_list_count(&found->tree.buckets); i++) {
        struct found_id id = {entry_list_at(&found->tree.buckets, i)};
        struct vfs_identity identity = tree_get(&found->tree, id.at).identity;
        struct op_key room;
        if (found_same(id, found_top()))
            continue;
        /* The plan of a return to the last cut has the kept buckets too. */
        bool was_kept = kept_buckets_have(kept, &found->tree, id.at);
        if (plan_exists(comparison_object(comparison, id)) ? !was_kept : clear_bucket(found, id.at))
            continue;
        map_put(&files, op_key_of(&room, &identity.file), kept);
        if (!was_kept)
            announce(found, id.at);
        new_count += !was_kept;
    }
    bool has_changed = new_count > 0 || files.count != kept->files.count;
    map_free(&kept->files);
    kept->files = files;
    kept->new_count += new_count;
    if (has_changed)
        save(kept, run_of(found));
}
