/* Sends buckets; see send_buckets.h. A version whose data is lost is reported, and stops nothing:
 * it may be locked, so that it cannot be deleted, and the receiver's copy may be the last one. */
#include "mirror/send/send_buckets.h"

#include "mirror/bucket_io.h"
#include "mirror/format/buckets.h"
#include "mirror/send/version_deletion_check.h"
#include "rules/lost_chunk.h"

#include <stdlib.h>
#include <unistd.h>

enum { BATCH_BYTES = 1 << 20 };

struct bucket_sender {
    struct link *link;
    const struct lost_files *lost;
    struct bucket bucket;
    struct surplus_judge judge;
    struct key_digests digests;
    struct key_batch batch;
    struct buf encoded; /* the encoded form of `batch` */
    unsigned failures;
    uint8_t buffer[STREAM_FRAME_BYTES_MAX];
};

/* Reads the bucket's settings. If they are lost, reports that and returns false. */
static bool read_settings(struct bucket *bucket, const struct run *run)
{
    struct bucket_settings settings;
    if (bucket_read_settings(bucket, &settings) < 0 && !bucket_loss_is_acknowledged(bucket))
        bucket_require(bucket, NULL);
    if (bucket->call.error == 0 && !(bucket_lacks_settings(bucket) && source_has_loss(run)))
        return true;
    bucket_report(bucket, NULL, NULL,
                  "its S3 settings are lost on the source; the mirror keeps its settings and "
                  "versions until you set them again");
    return false;
}

void sent_buckets_list(struct sent_buckets *buckets)
{
    struct scanned_tree *cut = buckets->cut;
    for (size_t i = 0; i < entry_list_count(&cut->tree.buckets); i++) {
        uint32_t entry = entry_list_at(&cut->tree.buckets, i);
        struct bucket bucket = bucket_of_entry(cut, entry);
        if (read_settings(&bucket, run_of(cut))) {
            char *path = tree_path(&cut->tree, entry, "");
            bucket_list_append(&buckets->list, entry, buf_slice(&bucket.settings));
            buf_append(&buckets->paths, path, strlen(path) + 1);
            map_put(&buckets->by_entry, slice_of(&entry, sizeof entry), path);
        }
        bucket_of_entry_close(&bucket);
    }
}

void sent_buckets_announce(const struct sent_buckets *buckets)
{
    bool has_paths = buckets->receiver_asks && buckets->list.size > 0;
    link_send(buckets->link,
              (struct message){MESSAGE_BUCKETS, has_paths, 0, buf_slice(&buckets->list)});
    if (has_paths)
        link_send(buckets->link,
                  (struct message){.type = MESSAGE_PATHS, .bytes = buf_slice(&buckets->paths)});
}

void sent_buckets_require_numbers(const struct sent_buckets *buckets)
{
    MAP_EACH(listed, &buckets->by_entry)
    {
        uint32_t entry = tree_lookup(&buckets->cut->tree, listed->value);
        if (!buckets->receiver_asks &&
            !slice_equal(map_key(listed), slice_of(&entry, sizeof entry)))
            run_stop(EXIT_NO, run_of(buckets->cut)->directory,
                     "the receiver runs an older version, which cannot keep lost files beside S3 "
                     "buckets; upgrade it");
    }
}

void sent_buckets_free(struct sent_buckets *buckets)
{
    buf_free(&buckets->list);
    buf_free(&buckets->paths);
    map_free_with_values(&buckets->by_entry);
}

static int send_data(struct bucket_sender *sender, struct vfs_file *file, uint64_t size)
{
    struct bucket *bucket = &sender->bucket;
    for (uint64_t at = 0, end = 0; at < size;) {
        if (at == end) {
            vfs_seek(file, at, SEEK_DATA, reply_store, bucket_next_call(bucket));
            if (bucket_wait(bucket) < 0)
                return bucket->call.error == -ENXIO ? 0 : bucket->call.error;
            at = bucket->call.size;
            vfs_seek(file, at, SEEK_HOLE, reply_store, bucket_next_call(bucket));
            if (bucket_wait(bucket) < 0)
                return bucket->call.error;
            end = bucket->call.size;
        }
        size_t part = (size_t)min_u64(end - at, sizeof sender->buffer);
        vfs_read(file, at, sender->buffer, part, reply_store, bucket_next_call(bucket));
        if (bucket_wait(bucket) < 0 || bucket->call.size != part || part == 0)
            return bucket->call.error < 0 ? bucket->call.error : -EIO;
        link_send(sender->link,
                  (struct message){MESSAGE_DATA, at, 0, slice_of(sender->buffer, part)});
        at += part;
    }
    return 0;
}

/* Prints that a version is unreadable, and counts a failure unless its loss is acknowledged. */
static void report_unreadable(struct bucket_sender *sender, const char *key,
                              const struct saved_version *version, bool is_acknowledged,
                              const char *why)
{
    bucket_report(&sender->bucket, key, &version->version.id,
                  is_acknowledged ? "lost on the source; the mirror keeps any copy that it has"
                                  : why);
    sender->failures += !is_acknowledged;
}

static void send_version(struct bucket_sender *sender, const char *key,
                         const struct saved_version *version)
{
    struct bucket *bucket = &sender->bucket;
    int error = bucket_open_version(bucket, key, version);
    struct vfs_file *file = bucket->call.file;
    bool is_lost = error == 0 && lost_files_have_data(sender->lost, bucket->io, file);
    if (error == 0)
        error = is_lost ? -EIO : send_data(sender, file, version->version.size);
    if (error == -EPIPE ||
        (error < 0 && reply_is_outage(&bucket->call) && !bucket_call_found_loss(bucket)))
        bucket_require(bucket, key);
    if (error < 0 && !is_lost && bucket->call.why != NULL &&
        strstr(bucket->call.why, DOWN_CHUNK_MESSAGE) != NULL)
        run_stop(EXIT_NO, path_join(bucket->path, key),
                 "%s; start that node, and run the mirror again", bucket->call.why);
    if (error < 0)
        report_unreadable(sender, key, version,
                          is_lost || (file == NULL && bucket_call_found_loss(bucket) &&
                                      lost_files_have_all(sender->lost)),
                          bucket->call.why ? bucket->call.why : strerror(-error));
    vfs_close(file);
    link_send(sender->link, (struct message){.type = MESSAGE_FILE_END, .b = error < 0});
}

/* Answers the receiver's SURPLUS messages, and returns the first message of another type. */
static struct message receive_after_surplus(struct bucket_sender *sender)
{
    struct message message;
    while ((message = link_receive(sender->link)).type == MESSAGE_SURPLUS)
        surplus_answer(&sender->judge, sender->link, message.bytes);
    return message;
}

static void send_batch(struct bucket_sender *sender)
{
    struct link *link = sender->link;
    link_send(link, (struct message){.type = MESSAGE_KEYS, .bytes = buf_slice(&sender->encoded)});
    struct message answer = receive_after_surplus(sender);
    if (answer.type != MESSAGE_WANTED)
        link_stop_malformed(link);
    struct cursor cursor = cursor_of(answer.bytes);
    size_t size = (size_t)(cursor.end - cursor.at);
    uint8_t *copy = base_copy(cursor.at, size); /* sending may read from the link */
    for (cursor = cursor_of(slice_of(copy, size)); size > 0 && cursor.at < cursor.end;) {
        struct wanted_version wanted;
        if (!wanted_version_take(&cursor, &sender->batch, &wanted))
            link_stop_malformed(link);
        const struct saved_key *saved = &sender->batch.keys[wanted.key];
        send_version(sender, saved->key, &saved->versions[wanted.version]);
    }
    free(copy);
    key_batch_clear(&sender->batch);
    sender->encoded.size = 0;
}

static void add_key(struct bucket_sender *sender, const char *key)
{
    struct saved_key *saved = &sender->batch.keys[sender->batch.count++];
    if (bucket_read_key(&sender->bucket, key, saved, NULL) < 0)
        bucket_require(&sender->bucket, key);
    saved_key_encode(saved, &sender->encoded);
    if (sender->batch.count == BUCKET_BATCH_KEYS_MAX || sender->encoded.size >= BATCH_BYTES)
        send_batch(sender);
}

static void survey_key(void *arg, const struct saved_key *saved)
{
    struct bucket_sender *sender = arg;
    key_digests_add(&sender->digests, saved);
    for (size_t i = 0; i < saved->count; i++) {
        if (saved->versions[i].data != SAVED_UNREADABLE)
            continue;
        report_unreadable(sender, saved->key, &saved->versions[i],
                          lost_files_have_all(sender->lost),
                          "its data is lost; see toystore check");
    }
}

/* Sorts `digests`, and returns a bitmap of the hash slots that differ from the receiver's digests,
 * `theirs`. The caller frees it. */
static uint8_t *compare_slots(struct key_digests *digests, const struct scratch_buf *theirs)
{
    size_t slot_count = bucket_slots_in(scratch_buf_size(theirs));
    uint8_t *differs = base_alloc(slot_count / 8 + 1);
    struct buf room = {0};
    key_digests_seal(digests);
    uint64_t *ours = key_digests_sum(digests, slot_count);
    for (size_t i = 0; i < slot_count; i++)
        if (!slice_equal(BYTES_OF(ours[i]),
                         scratch_buf_read(theirs, i * sizeof *ours, sizeof *ours, &room)))
            differs[i / 8] |= (uint8_t)(1U << i % 8);
    free(ours);
    buf_free(&room);
    return differs;
}

/* Clears in `differs` the hash slots where the receiver differs from the last common snapshot: an
 * older receiver would delete its copies of lost versions there. Returns true if any was set. */
static bool withhold_slots(struct bucket_sender *sender, const struct scratch_buf *theirs,
                           uint8_t *differs)
{
    struct key_digests digests;
    bool has_withheld = false;
    key_digests_init(&digests);
    surplus_survey_base(&sender->judge, &digests);
    uint8_t *doubtful = compare_slots(&digests, theirs);
    for (size_t i = 0; i <= bucket_slots_in(scratch_buf_size(theirs)) / 8; i++) {
        has_withheld |= (differs[i] & doubtful[i]) != 0;
        differs[i] &= (uint8_t)~doubtful[i];
    }
    free(doubtful);
    key_digests_free(&digests);
    return has_withheld;
}

static void describe_keys(struct bucket_sender *sender, const uint8_t *differs, size_t slot_count)
{
    struct buf room = {0};
    uint64_t at = 0;
    for (const char *key; (key = scratch_buf_next_text(&sender->digests.keys, &at, &room)) != NULL;)
        if (bucket_slot_is_set(differs, slot_count, key))
            add_key(sender, key);
    if (sender->batch.count > 0)
        send_batch(sender);
    buf_free(&room);
}

struct message sent_buckets_serve(struct sent_buckets *buckets, struct scanned_tree *base,
                                  struct message holdings)
{
    struct scanned_tree *cut = buckets->cut;
    struct scratch_buf theirs = link_take_bytes(buckets->link);
    size_t slot_count = bucket_slots_in(scratch_buf_size(&theirs));
    uint32_t listed = (uint32_t)holdings.a;
    const char *path = map_get(&buckets->by_entry, slice_of(&listed, sizeof listed));
    if (slot_count == 0 || holdings.a != listed || path == NULL)
        link_stop_malformed(buckets->link);
    struct bucket_sender *sender = base_alloc(sizeof *sender);
    sender->link = buckets->link;
    sender->lost = cut->lost;
    sender->bucket = bucket_of_entry(cut, tree_lookup(&cut->tree, path));
    surplus_judge_open(&sender->judge, &sender->bucket, cut, base);
    key_digests_init(&sender->digests);
    bucket_each_key(&sender->bucket, survey_key, sender);
    uint8_t *differs = compare_slots(&sender->digests, &theirs);
    if (sender->judge.may_be_lost && !buckets->receiver_asks)
        buckets->has_withheld |= withhold_slots(sender, &theirs, differs);
    describe_keys(sender, differs, slot_count);
    link_send(sender->link, (struct message){.type = MESSAGE_SLOTS,
                                             .bytes = slice_of(differs, slot_count / 8 + 1)});
    struct message next = receive_after_surplus(sender);
    buckets->unreadable += sender->failures;
    surplus_judge_close(&sender->judge);
    bucket_of_entry_close(&sender->bucket);
    key_digests_free(&sender->digests);
    buf_free(&sender->encoded);
    free(differs);
    scratch_buf_free(&theirs);
    free(sender);
    return next;
}
