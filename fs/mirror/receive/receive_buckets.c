/* Imports the S3 buckets of a received snapshot; see receive_buckets.h. */
#include "mirror/receive/receive_buckets.h"

#include "buckets/import.h"
#include "client/settings/admin_change_log.h"
#include "mirror/bucket_io.h"
#include "client/msgpack_readers.h"
#include "mirror/receive/state_files.h"
#include "mirror/receive/receiver_lock.h"

#include <stdlib.h>

enum {
    BATCH_VERSIONS = 10000, /* most versions of deleted keys in memory at once */
    KEYS_AHEAD = 64         /* keys whose versions or visible files are prefetched */
};

struct bucket_receiver {
    const struct run *run;
    struct link *link;
    struct import import;
    struct bucket base; /* the bucket in the last received snapshot; its node is NULL if absent */
    struct key_digests digests;   /* digests of the keys that the receiver has */
    struct scratch_map described; /* set of the keys that the sender has described */
    bool asks_before_deleting;
    bool suspects_loss, has_found_loss;
    struct key_batch batch;
    struct key_import keys[BUCKET_BATCH_KEYS_MAX];
    struct map lost; /* set of pointers to the versions in `keys` that only the source has lost */
};

/* ---- progress ---- */

static void note_progress(const struct run *run, uint32_t cut, enum bucket_progress progress)
{
    struct buf bytes = {0};
    wire_put_U64(&bytes, cut);
    wire_put_U64(&bytes, progress);
    note_write(run, NOTE_BUCKETS, buf_slice(&bytes));
    buf_free(&bytes);
}

enum bucket_progress receive_buckets_progress(const struct run *run, uint32_t cut)
{
    struct blob *note = note_read(run, NOTE_BUCKETS);
    struct cursor cursor = cursor_of(note ? blob_slice(note) : slice_str(""));
    uint64_t progress =
        take_u32(&cursor) == cut ? take_number(&cursor, BUCKETS_BEGUN) : BUCKETS_NONE;
    blob_unref(&note);
    return (enum bucket_progress)progress;
}

void receive_buckets_list(struct cut_buckets *buckets)
{
    struct link *link = buckets->link;
    struct message message = link_expect(link, MESSAGE_BUCKETS);
    buckets->asks_before_deleting = message.a == 1;
    if (!bucket_list_decode(message.bytes, &buckets->list) ||
        (buckets->asks_before_deleting &&
         !bucket_list_take_paths(&buckets->list, link_expect(link, MESSAGE_PATHS).bytes)))
        link_stop_malformed(link);
}

static uint32_t entry_in_plan(const struct goal *goal, const struct listed_bucket *listed)
{
    return listed->path != NULL ? tree_lookup(&goal->plan.tree, listed->path) : listed->entry;
}

static void check_list(const struct cut_buckets *buckets, const struct goal *goal)
{
    const struct tree *tree = &goal->plan.tree;
    for (size_t i = 0; i < buckets->list.count; i++) {
        uint32_t entry = entry_in_plan(goal, &buckets->list.items[i]);
        if (entry >= tree->count || !tree_is_directory(tree, entry))
            link_stop_malformed(buckets->link);
        if (entry == TREE_TOP && *run_of(goal->base)->directory == '\0')
            run_stop(EXIT_NO, "/",
                     "the root of a store cannot take the settings and versions of an S3 bucket; "
                     "receive it in a directory");
    }
}

void receive_buckets_expect(const struct cut_buckets *buckets, const struct goal *goal)
{
    check_list(buckets, goal);
    if (buckets->list.count > 0)
        note_progress(run_of(goal->base), buckets->cut, BUCKETS_AWAITED);
}

void receive_buckets_suspect_loss(const struct cut_buckets *buckets, const struct run *run)
{
    if (buckets->list.count > 0)
        note_write(run, NOTE_VERIFY, slice_str("1"));
}

/* ---- keys ---- */

/* Exits if an import has failed or the receiver's lock is lost. Call it before each change. */
static void check(const struct bucket_receiver *receiver)
{
    const struct bucket *bucket = &receiver->import.bucket;
    if (store_io_failed(bucket->io))
        run_exit(store_io_explain(bucket->io, bucket->path));
    if (receiver->import.outcome->failures > 0)
        run_stop(receiver->import.outcome->has_outage ? EXIT_NO_QUORUM : EXIT_NO, bucket->path,
                 "not all versions could be stored, so the cut is not confirmed");
    receiver_lock_require(receiver->run->lock);
}

static bool is_lost_on_source(const struct bucket_receiver *receiver,
                              const struct saved_version *own)
{
    return map_get(&receiver->lost, slice_of((const void *)&own, sizeof(void *))) != NULL;
}

/* Encodes into `question` the receiver's versions that the sender lacks, or has an older one in
 * place of, and appends their addresses to `asked`. Skips a version whose deletion a lock has
 * refused before, because the source's snapshot could no longer prove that deletion. */
static void list_surplus(const struct key_import *key, struct buf *question, struct buf *asked)
{
    struct map wanted = {0};
    struct saved_key surplus = {.key = key->own.key};
    surplus.versions = arena_alloc(&surplus.arena, (key->own.count + 1) * sizeof *surplus.versions);
    saved_key_index(key->wanted, &wanted);
    for (size_t i = 0; i < key->own.count; i++) {
        const struct saved_version *own = &key->own.versions[i];
        const struct saved_version *theirs =
            map_get(&wanted, slice_of(own->version.id.bytes, VERSION_ID_SIZE));
        struct refusal deletion = {REFUSAL_DELETION, &key->import->bucket, key->own.key,
                                   own->version.id};
        if (theirs != NULL ? theirs->version.created_ns >= own->version.created_ns
                           : refusals_have_reported(&key->import->outcome->refusals, deletion))
            continue;
        surplus.versions[surplus.count++] = (struct saved_version){.version = own->version};
        buf_append(asked, (const void *)&own, sizeof(void *));
    }
    if (surplus.count > 0)
        saved_key_encode(&surplus, question);
    map_free(&wanted);
    saved_key_free(&surplus);
}

/* Asks the sender which of the batch's versions it has lost, not deleted; fills receiver->lost. */
static void ask_about_surplus(struct bucket_receiver *receiver)
{
    struct buf question = {0}, asked = {0};
    map_free(&receiver->lost);
    receiver->lost = (struct map){0};
    for (size_t i = 0; receiver->asks_before_deleting && i < receiver->batch.count; i++)
        list_surplus(&receiver->keys[i], &question, &asked);
    if (asked.size == 0)
        return;
    link_send(receiver->link,
              (struct message){.type = MESSAGE_SURPLUS, .bytes = buf_slice(&question)});
    struct slice deleted = link_expect(receiver->link, MESSAGE_DELETED).bytes;
    if (deleted.size != asked.size / sizeof(void *))
        link_stop_malformed(receiver->link);
    for (size_t i = 0; i < deleted.size; i++)
        if (deleted.data[i] != 1)
            map_put(&receiver->lost,
                    slice_of(buf_slice(&asked).data + i * sizeof(void *), sizeof(void *)),
                    receiver);
    buf_free(&question);
    buf_free(&asked);
}

/* Marks a version in `wanted` as unreadable if the source has lost a later one with its ID ("null"
 * is reused), so that it does not replace the receiver's copy. */
static void keep_later_versions(const struct bucket_receiver *receiver,
                                const struct key_import *key, struct saved_key *wanted)
{
    for (size_t i = 0; i < wanted->count; i++) {
        struct saved_version *version = &wanted->versions[i];
        const struct saved_version *own =
            map_get(&key->own_by_id, slice_of(version->version.id.bytes, VERSION_ID_SIZE));
        if (own != NULL && is_lost_on_source(receiver, own))
            version->data = SAVED_UNREADABLE;
    }
}

/* Deletes the key's versions that the source has deleted. One that the last confirmed snapshot
 * lacks too was written on the receiver, and is a local change. */
static void remove_surplus(struct bucket_receiver *receiver, struct key_import *key)
{
    struct map wanted = {0}, confirmed = {0};
    struct saved_key in_base = {0};
    saved_key_index(key->wanted, &wanted);
    for (size_t i = key->own.count; i-- > 0;) {
        const struct version_id *id = &key->own.versions[i].version.id;
        if (map_get(&wanted, slice_of(id->bytes, sizeof id->bytes)) ||
            is_lost_on_source(receiver, &key->own.versions[i]))
            continue;
        if (in_base.key == NULL && receiver->base.node) {
            if (bucket_read_key(&receiver->base, key->own.key, &in_base, NULL) < 0)
                bucket_require(&receiver->base, key->own.key);
            saved_key_index(&in_base, &confirmed);
        }
        if (!map_get(&confirmed, slice_of(id->bytes, sizeof id->bytes)) &&
            !receiver->run->options->discard_changes) {
            bucket_report(&receiver->import.bucket, key->own.key, id, "created on the receiver");
            run_stop(EXIT_NO, receiver->run->directory,
                     "the receiver has local changes; save what you need of them, and run toystore "
                     "receive with --discard-changes");
        }
        check(receiver);
        key_import_remove(key, i);
    }
    map_free(&wanted);
    map_free(&confirmed);
    saved_key_free(&in_base);
}

static void begin_key(struct bucket_receiver *receiver, struct key_import *key,
                      const struct saved_key *wanted)
{
    key_import_begin(key, &receiver->import, wanted);
    key_import_read(key);
    check(receiver);
}

static void read_batch(struct bucket_receiver *receiver)
{
    struct key_batch *batch = &receiver->batch;
    for (size_t i = 0, begun = 0; i < batch->count; i++) {
        for (; begun < min_size(i + KEYS_AHEAD, batch->count); begun++)
            key_import_begin(&receiver->keys[begun], &receiver->import, &batch->keys[begun]);
        key_import_read(&receiver->keys[i]);
        check(receiver);
    }
}

/* Stores the queued versions. An exit before that would leave their chunks behind. */
static void send_queues(struct bucket_receiver *receiver)
{
    if (!store_io_failed(receiver->import.bucket.io))
        receiver_lock_require(receiver->run->lock);
    for (size_t i = 0; i < receiver->batch.count; i++)
        key_import_send(&receiver->keys[i]);
    for (size_t i = 0; i < receiver->batch.count; i++)
        key_import_wait(&receiver->keys[i]);
    check(receiver);
}

static void finish_batch(struct bucket_receiver *receiver)
{
    size_t count = receiver->batch.count;
    for (size_t i = 0; i < count; i++)
        key_import_queue_markers(&receiver->keys[i]);
    send_queues(receiver);
    for (size_t i = 0; i < count; i++) {
        check(receiver);
        key_import_complete(&receiver->keys[i]);
        remove_surplus(receiver, &receiver->keys[i]);
    }
    check(receiver);
    for (size_t i = 0; i < count; i++)
        key_import_tie(&receiver->keys[i]);
    for (size_t i = 0; i < count; i++)
        key_import_end(&receiver->keys[i]);
    key_batch_clear(&receiver->batch);
}

static void receive_version(struct bucket_receiver *receiver, struct key_import *key, size_t at)
{
    struct message message;
    bool is_whole = false;
    key_import_stage(key, at);
    while (link_try_receive(receiver->link, &message) && !(is_whole = message.type != MESSAGE_DATA))
        key_import_write(key, message.a, message.bytes);
    if (!is_whole || message.type != MESSAGE_FILE_END || message.b != 0)
        key_import_discard(key); /* the sender reports a version that it cannot read */
    if (!is_whole || message.type != MESSAGE_FILE_END)
        send_queues(receiver);
    if (!is_whole)
        link_stop(receiver->link);
    if (message.type != MESSAGE_FILE_END)
        link_stop_malformed(receiver->link);
    key_import_queue(key);
    if (import_queue_is_full(&receiver->import) || receiver->import.outcome->failures > 0)
        send_queues(receiver);
}

static void receive_batch(struct bucket_receiver *receiver, struct slice bytes)
{
    struct key_batch *batch = &receiver->batch;
    struct buf wanted = {0};
    bool has_chunks = false;
    if (!key_batch_decode(bytes, batch))
        link_stop_malformed(receiver->link);
    for (size_t i = 0; i < batch->count && receiver->digests.digests.count > 0; i++)
        scratch_map_put(&receiver->described, slice_str(batch->keys[i].key), slice_str(""));
    read_batch(receiver);
    ask_about_surplus(receiver);
    for (size_t i = 0; i < batch->count; i++)
        keep_later_versions(receiver, &receiver->keys[i], &batch->keys[i]);
    for (size_t i = 0, opened = 0; i < batch->count; i++) {
        struct saved_key *saved = &batch->keys[i];
        struct key_import *key = &receiver->keys[i];
        for (; opened < min_size(i + KEYS_AHEAD, batch->count); opened++)
            key_import_open_file(&receiver->keys[opened]);
        bool has_newest = key_import_from_file(key);
        has_chunks |= has_newest && saved->versions[0].version.size > VFS_SMALL_MAX;
        if (import_queue_is_full(&receiver->import))
            send_queues(receiver);
        for (size_t at = saved->count; at-- > (has_newest ? 1 : 0);)
            if (key_import_needs(key, at))
                wanted_version_append(&wanted, (struct wanted_version){i, at});
    }
    if (has_chunks) /* link_send() may exit */
        send_queues(receiver);
    link_send(receiver->link,
              (struct message){.type = MESSAGE_WANTED, .bytes = buf_slice(&wanted)});
    struct cursor cursor = cursor_of(wanted.size > 0 ? buf_slice(&wanted) : slice_str(""));
    for (struct wanted_version next;
         cursor_has_more(&cursor) && wanted_version_take(&cursor, batch, &next);)
        receive_version(receiver, &receiver->keys[next.key], next.version);
    finish_batch(receiver);
    buf_free(&wanted);
}

/* Deletes the versions of the keys that the source no longer has: those that the sender has not
 * sent, although their hash slot is set in the bitmap of differences, `slots`. */
static void remove_undescribed(struct bucket_receiver *receiver, struct slice slots,
                               size_t slot_count)
{
    if (slots.size != slot_count / 8 + 1)
        link_stop_malformed(receiver->link);
    uint8_t *differs = base_copy(slots.data, slots.size);
    struct buf room = {0};
    uint64_t at = 0;
    size_t held_versions = 0;
    for (const char *key;
         (key = scratch_buf_next_text(&receiver->digests.keys, &at, &room)) != NULL;) {
        if (!bucket_slot_is_set(differs, slot_count, key) ||
            scratch_map_get(&receiver->described, slice_str(key), NULL))
            continue;
        struct key_batch *batch = &receiver->batch;
        struct saved_key *none = &batch->keys[batch->count];
        *none = (struct saved_key){0};
        none->key = (const char *)arena_copy(&none->arena, slice_of(key, strlen(key) + 1)).data;
        begin_key(receiver, &receiver->keys[batch->count], none);
        held_versions += receiver->keys[batch->count++].own.count;
        if (batch->count == BUCKET_BATCH_KEYS_MAX || held_versions >= BATCH_VERSIONS) {
            held_versions = 0;
            ask_about_surplus(receiver);
            finish_batch(receiver);
        }
    }
    ask_about_surplus(receiver);
    finish_batch(receiver);
    free(differs);
    buf_free(&room);
}

/* ---- buckets ---- */

static void survey_key(void *arg, const struct saved_key *saved)
{
    struct bucket_receiver *receiver = arg;
    key_digests_add(&receiver->digests, saved);
    for (size_t i = 0; i < saved->count; i++)
        if (saved->versions[i].data == SAVED_UNREADABLE)
            receiver->has_found_loss = true;
}

static void receive_versions(struct bucket_receiver *receiver, uint32_t entry)
{
    struct message message;
    key_digests_init(&receiver->digests);
    bucket_each_key(&receiver->import.bucket, survey_key, receiver);
    key_digests_seal(&receiver->digests);
    size_t slot_count = bucket_slot_count((size_t)receiver->digests.digests.count);
    uint64_t *slots = key_digests_sum(&receiver->digests, slot_count);
    link_send(receiver->link, (struct message){MESSAGE_HOLDINGS, entry, 0,
                                               slice_of(slots, slot_count * sizeof *slots)});
    free(slots);
    while ((message = link_receive(receiver->link)).type == MESSAGE_KEYS)
        receive_batch(receiver, message.bytes);
    if (message.type != MESSAGE_SLOTS)
        link_stop_malformed(receiver->link);
    remove_undescribed(receiver, message.bytes, slot_count);
    key_digests_free(&receiver->digests);
    scratch_map_free(&receiver->described);
}

static void receive_settings(struct bucket_receiver *receiver, const struct bucket_settings *wanted)
{
    struct bucket *bucket = &receiver->import.bucket;
    struct bucket_settings own;
    bucket_read_settings(bucket, &own);
    bucket_require(bucket, NULL);
    bool has_new_rules = wanted->lifecycle.size > 0 &&
                         (!own.lifecycle_paused || !slice_equal(own.lifecycle, wanted->lifecycle));
    check(receiver);
    if (import_settings(&receiver->import, wanted, IMPORT_FOLLOWS, true) && has_new_rules)
        bucket_report(bucket, NULL, NULL,
                      "its lifecycle rules are mirrored, but stay disabled on the receiver until "
                      "toystore receive --promote --lifecycle");
    check(receiver);
}

static void receive_bucket(struct bucket_receiver *receiver, struct scanned_tree *live,
                           const struct goal *goal, const struct listed_bucket *listed)
{
    uint32_t entry = entry_in_plan(goal, listed);
    char *path = tree_path(&goal->plan.tree, entry, receiver->run->directory);
    uint32_t origin = plan_items_get(&goal->plan.items, entry).origin;
    struct reply found = {0};
    vfs_stat(live->io.vfs, (struct vfs_path){.text = path}, reply_store, &found);
    scanned_tree_wait(live, &found, &goal->plan.tree, entry);
    if (!S_ISDIR(found.attr.st_mode))
        run_stop(EXIT_NO, path, "was changed on the receiver during the run; stop the writer");
    receiver->import.bucket = (struct bucket){
        .io = &live->io, .node = found.node, .path = path, .reads_data = receiver->suspects_loss};
    receiver->base = (struct bucket){.io = &goal->base->io, .path = path};
    if (origin != TREE_NONE && tree_get(&goal->base->tree, origin).is_bucket)
        receiver->base.node = vfs_node_ref(scanned_tree_node(goal->base, origin));
    receive_settings(receiver, &listed->settings);
    if (listed->settings.versioning != BUCKET_UNVERSIONED)
        receive_versions(receiver, listed->entry);
    check(receiver);
    bucket_close(&receiver->import.bucket);
    bucket_close(&receiver->base);
    vfs_node_unref(receiver->base.node);
    reply_clear(&found);
    free(path);
}

static void recall_refusals(const struct run *run, struct refusals *refusals)
{
    enum { PIECE_SIZE = 64 * 1024 };
    struct scratch_buf record;
    struct buf room = {0};
    note_read_long(run, NOTE_REFUSALS, &record);
    for (uint64_t at = 0; at < scratch_buf_size(&record); at += PIECE_SIZE)
        refusals_recall(refusals, scratch_buf_read(&record, at, PIECE_SIZE, &room));
    buf_free(&room);
    scratch_buf_free(&record);
}

/* Prints and logs the changes that object locks have newly refused, and returns their number. The
 * source repeats such a change in every run until the lock ends. */
static size_t report_refusals(const struct run *run, struct refusals *refusals)
{
    struct scratch_buf record = {.scratch = spill_space()};
    size_t count = refusals_report(refusals, NULL);
    if (count > 0) {
        struct logged_change logged =
            change_describe("mirror", "refused %zu change%s to locked versions in %s", count,
                            count == 1 ? "" : "s", *run->directory ? run->directory : "/");
        change_log_begin(run->client->remote, &logged);
        change_log_end(run->client->remote, &logged, EXIT_DONE);
    }
    if (count > 0 || refusals->current.count != refusals->reported.count) {
        refusals_record_current(refusals, &record);
        note_write_long(run, NOTE_REFUSALS, &record);
    }
    return count;
}

void receive_buckets(struct cut_buckets *buckets, const struct goal *goal)
{
    if (buckets->list.count == 0 || buckets->cut != goal->journal.cut)
        return;
    struct bucket_receiver *receiver = base_alloc(sizeof *receiver);
    struct import_outcome outcome = {0};
    struct scanned_tree live;
    receiver->run = run_of(goal->base);
    receiver->link = buckets->link;
    receiver->described.scratch = spill_space();
    receiver->asks_before_deleting = buckets->asks_before_deleting;
    receiver->import.outcome = &outcome;
    struct blob *verify = note_read(receiver->run, NOTE_VERIFY);
    receiver->suspects_loss = verify != NULL;
    blob_unref(&verify);
    recall_refusals(receiver->run, &outcome.refusals);
    check_list(buckets, goal);
    note_progress(receiver->run, buckets->cut, BUCKETS_BEGUN);
    trees_open_live(&live, receiver->run, VFS_QUOTAS_ENFORCE);
    for (size_t i = 0; i < buckets->list.count; i++)
        receive_bucket(receiver, &live, goal, &buckets->list.items[i]);
    scanned_tree_close(&live);
    if (receiver->suspects_loss && !receiver->has_found_loss)
        note_remove(receiver->run, NOTE_VERIFY);
    buckets->refusals = report_refusals(receiver->run, &outcome.refusals);
    refusals_free(&outcome.refusals);
    map_free(&receiver->lost);
    free(receiver);
}
