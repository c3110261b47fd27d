/* Sends buckets; see send_buckets.h. A version whose data is lost is reported, and stops nothing:
 * it may be locked, so that nobody can delete it, and the receiver's copy may be the last one. */
#include "cli/mirror/send/send_buckets.h"

#include "cli/mirror/bucket_io.h"
#include "cli/mirror/format/buckets.h"
#include "rules/lost_chunk.h"

#include <stdlib.h>
#include <unistd.h>

enum { BATCH_BYTES = 1 << 20 };

struct bucket_sender {
    struct link *link;
    const struct lost_files *lost;
    struct bucket bucket;
    struct map digests;
    struct key_batch batch;
    struct buf encoded; /* of the batch */
    unsigned failures;
    uint8_t buffer[STREAM_FRAME_BYTES_MAX];
};

void send_buckets_list(struct scanned_tree *cut, struct buf *out)
{
    for (uint32_t entry = 0; entry < cut->tree.count; entry++) {
        if (!tree_is_bucket(&cut->tree, entry))
            continue;
        struct bucket bucket = bucket_of_entry(cut, entry);
        struct bucket_settings settings;
        bucket_read_settings(&bucket, &settings);
        bucket_require(&bucket, NULL);
        bucket_list_append(out, entry, buf_slice(&bucket.settings));
        bucket_of_entry_close(&bucket);
    }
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

/* A version whose loss is acknowledged does not fail the run. */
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

static void send_batch(struct bucket_sender *sender)
{
    struct link *link = sender->link;
    link_send(link, (struct message){.type = MESSAGE_KEYS, .bytes = buf_slice(&sender->encoded)});
    struct cursor cursor = cursor_of(link_expect(link, MESSAGE_WANTED).bytes);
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

static void add_key(struct bucket_sender *sender, struct slice name)
{
    struct saved_key *saved = &sender->batch.keys[sender->batch.count++];
    char *key = base_string(name);
    if (bucket_read_key(&sender->bucket, key, saved, NULL) < 0)
        bucket_require(&sender->bucket, key);
    free(key);
    saved_key_encode(saved, &sender->encoded);
    if (sender->batch.count == BUCKET_BATCH_KEYS_MAX || sender->encoded.size >= BATCH_BYTES)
        send_batch(sender);
}

static void survey_key(void *arg, const struct saved_key *saved)
{
    struct bucket_sender *sender = arg;
    bucket_note_digest(&sender->digests, saved);
    for (size_t i = 0; i < saved->count; i++) {
        if (saved->versions[i].data != SAVED_UNREADABLE)
            continue;
        report_unreadable(sender, saved->key, &saved->versions[i],
                          lost_files_have_all(sender->lost),
                          "its data is lost; see toystore check");
    }
}

unsigned send_bucket(struct link *link, struct scanned_tree *cut, struct message holdings)
{
    size_t slot_count = bucket_slots_in(holdings.bytes);
    if (slot_count == 0 || holdings.a >= cut->tree.count ||
        !tree_is_bucket(&cut->tree, (uint32_t)holdings.a))
        link_stop_malformed(link);
    struct bucket_sender *sender = base_alloc(sizeof *sender);
    uint8_t *theirs = base_copy(holdings.bytes.data, holdings.bytes.size);
    uint8_t *differs = base_alloc(slot_count / 8 + 1);
    struct buf ours = {0};
    sender->link = link;
    sender->lost = cut->lost;
    sender->bucket = bucket_of_entry(cut, (uint32_t)holdings.a);
    bucket_each_key(&sender->bucket, survey_key, sender);
    bucket_slots_encode(&sender->digests, slot_count, &ours);
    for (size_t i = 0; i < slot_count; i++)
        if (memcmp(buf_slice(&ours).data + 8 * i, theirs + 8 * i, 8) != 0)
            differs[i / 8] |= (uint8_t)(1U << i % 8);
    MAP_EACH(entry, &sender->digests)
    {
        size_t slot = bucket_slot_of(map_key(entry), slot_count);
        if (differs[slot / 8] >> slot % 8 & 1)
            add_key(sender, map_key(entry));
    }
    if (sender->batch.count > 0)
        send_batch(sender);
    link_send(link, (struct message){.type = MESSAGE_SLOTS,
                                     .bytes = slice_of(differs, slot_count / 8 + 1)});
    unsigned failures = sender->failures;
    bucket_of_entry_close(&sender->bucket);
    map_free_with_values(&sender->digests);
    buf_free(&sender->encoded);
    buf_free(&ours);
    free(differs);
    free(theirs);
    free(sender);
    return failures;
}
