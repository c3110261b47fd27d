/* segments: chunks and pages on their way out to the store, and back in.
 *
 * Enters from writes, publications and reads; leaves to store/submit.c. */
#include "fs/core/chunks/segments.h"
#include "fs/core/chunks/reclaim.h"

#include "base/bulk_buffer.h"
#include "base/hash.h"
#include "rules/key.h"
#include "rules/request_flags.h"

#include <stdlib.h>

enum {
    PARTS_MIN = 4,
    PART_COST = 64 * 1024 /* a partial read fetches one frame */
};

struct send {
    struct list link;
    struct chunk_transfer transfer;
    struct fs *fs;
    struct outbox *outbox;   /* a reference */
    struct segment *segment; /* a reference */
    uint64_t began_ns;
    bool was_alone; /* see chunk_latency_note() */
};

struct chunks *chunks_new(struct fs_memory *memory)
{
    struct chunks *chunks = base_alloc(sizeof *chunks);
    fs_memory_init(&chunks->own_memory);
    chunks->memory = memory ? memory : &chunks->own_memory;
    transfer_queues_init(&chunks->own_transfers);
    list_init(&chunks->send_queue);
    list_init(&chunks->sync_holds);
    list_init(&chunks->garbage);
    list_init(&chunks->unnamed);
    chunks->names_in_record = NAMES_IN_RECORD;
    return chunks;
}

struct transfer_queues *chunks_transfers(struct fs *fs)
{
    struct transfer_queues *shared = fs->face.transfers ? fs->face.transfers(fs->face.arg) : NULL;
    return shared ? shared : &fs->chunks->own_transfers;
}

size_t chunks_send_window(struct fs *fs)
{
    return min_size(window_size(&fs->chunks->send_window, SEND_WINDOW_MIN),
                    chunks_transfers(fs)->uploads.limit_bytes);
}

void chunks_note_progress(struct fs *fs, const struct toystore_op *file)
{
    fs->chunks->progress_ns[file->sequence % PROGRESS_SLOTS] = fs_clock_ns(fs);
}

uint64_t chunks_progress_ns(const struct fs *fs, const struct toystore_op *file)
{
    return fs->chunks->progress_ns[file->sequence % PROGRESS_SLOTS];
}

struct outbox *outbox_new(void)
{
    struct outbox *outbox = base_alloc(sizeof *outbox);
    outbox->refs = 1;
    return outbox;
}

struct outbox *outbox_ref(struct outbox *outbox)
{
    outbox->refs++;
    return outbox;
}

void outbox_unref(struct outbox *outbox)
{
    if (--outbox->refs > 0)
        return;
    blob_unref(&outbox->directory);
    free(outbox);
}

void outbox_set_directory(struct outbox *outbox, struct slice prefix)
{
    blob_unref(&outbox->directory);
    outbox->directory = blob_copy(prefix);
}

uint64_t chunk_class_format(struct chunk_class class, size_t size)
{
    return (class.layout == LAYOUT_CODED && size >= CODED_SIZE_MIN ? CHUNK_CODED : 0) |
           (class.uncompressed ? CHUNK_UNCOMPRESSED : 0);
}

void outbox_add(struct fs *fs, struct outbox *outbox, size_t bytes)
{
    outbox->unsent += bytes;
    fs->chunks->memory->unsent += bytes;
}

void outbox_sent(struct fs *fs, struct outbox *outbox, size_t bytes)
{
    bytes = min_size(bytes, outbox->unsent);
    outbox->unsent -= bytes;
    fs->chunks->memory->unsent -= min_size(bytes, fs->chunks->memory->unsent);
    if (bytes > 0)
        waitq_wake(&fs->chunks->memory->room_waiters, 0);
}

void segment_key(const struct segment *segment, struct file_key *ret)
{
    if (segment->page)
        page_key(ret, &segment->file, &segment->chunk);
    else
        chunk_key(ret, &segment->file, &segment->chunk);
}

void segment_wait(struct segment *segment, void (*done)(void *arg, int error), void *arg)
{
    waitq_add(&segment->waiters, done, arg);
}

void segment_forget(struct segment *segment)
{
    segment_set_buffer(segment, NULL);
}

/* ---- the cache: stored segments whose bytes are here, too ---- */

static void uncache(struct segment *segment)
{
    if (!list_linked(&segment->cached))
        return;
    list_remove(&segment->cached);
    *segment->cached_bytes -= segment->size;
}

static void trim_cache(struct segment_cache *cache)
{
    while (cache->bytes > cache->max) {
        struct segment *oldest = container_of(cache->segments.next, struct segment, cached);
        uncache(oldest);
        segment_forget(oldest);
    }
}

void segment_passed(struct fs *fs, struct segment *segment)
{
    if (!list_linked(&segment->cached) ||
        segment->cached_bytes != &fs->chunks->memory->passing.bytes)
        return;
    uncache(segment);
    segment_forget(segment);
}

void segments_keep(struct fs *fs, uint64_t bytes)
{
    fs->chunks->memory->kept.max = (size_t)bytes;
    trim_cache(&fs->chunks->memory->kept);
}

bool segment_is_read_randomly(const struct segment *segment)
{
    return segment->parts >= max_size(PARTS_MIN, segment->size / PART_COST);
}

/* Pages have their own cache (chunks/extent_page_cache.h). */
static void segment_used(struct fs *fs, struct segment *segment)
{
    struct fs_memory *memory = fs->chunks->memory;
    bool kept = segment_is_read_randomly(segment) && memory->kept.max > CACHED_MAX;
    struct segment_cache *cache = kept ? &memory->kept : &memory->passing;
    if (segment->state != SEGMENT_STORED || segment->data == NULL || segment->page)
        return;
    uncache(segment);
    cache->bytes += segment->size;
    segment->cached_bytes = &cache->bytes;
    list_push_back(&cache->segments, &segment->cached);
    trim_cache(cache);
}

/* ---- out ---- */

static void send_more(struct fs *fs);

/* Has chunks/reclaim.c delete the segment's chunk, which no file record names. */
static void discard_name(struct fs *fs, const struct segment *segment)
{
    struct segment *old = base_alloc(sizeof *old);
    *old = (struct segment){.file = segment->file, .chunk = segment->chunk, .page = segment->page};
    list_push_back(&fs->chunks->unnamed, &old->cached);
}

static void give_name(struct fs *fs, struct segment *segment, uint64_t format)
{
    segment->chunk = fs->face.op_new(fs->face.arg);
    segment->chunk.sequence |= segment->page ? 0 : format;
}

static void send_end(struct send *send, int error)
{
    struct fs *fs = send->fs;
    struct segment *segment = send->segment;
    struct outbox *outbox = send->outbox;
    if (error < 0) { /* its bytes are in memory still */
        segment->checksum = segment_checksum(segment);
        segment->state = SEGMENT_FAILED;
    } else if (!segment->page) {
        outbox_sent(fs, outbox, segment->size);
    }
    waitq_wake(&segment->waiters, error);
    segment_unref(segment);
    outbox_unref(outbox);
    free(send);
    if (error < 0)
        waitq_wake(&fs->chunks->memory->room_waiters, 0);
}

static void send_leave_window(struct send *send, enum transfer_outcome outcome)
{
    send->fs->chunks->sending--;
    send->fs->chunks->sending_bytes -= send->segment->size;
    chunk_transfer_end(&send->transfer, outcome);
}

static void sent(void *arg, const struct toystore_result *result)
{
    struct send *send = arg;
    struct fs *fs = send->fs;
    struct segment *segment = send->segment;
    int error = error_of(result);
    if (error < 0 && error != -ENOSPC && (segment->chunk.sequence & CHUNK_CODED)) {
        send_leave_window(send, TRANSFER_FAILED);
        discard_name(fs, segment);
        give_name(fs, segment, segment->chunk.sequence & CHUNK_UNCOMPRESSED);
        list_push_back(&fs->chunks->send_queue, &send->link);
        send_more(fs);
        return;
    }
    if (error == 0 && segment->size >= CHUNK_SIZE_MAX) {
        chunk_latency_note(&fs->chunks->send_latency, send->began_ns, send->was_alone,
                           fs_clock_ns(fs));
        window_note(&fs->chunks->send_window, &fs->chunks->send_latency, segment->size,
                    fs_clock_ns(fs));
    }
    if (error == 0) {
        segment->checksum = segment_checksum(segment);
        chunks_note_progress(fs, &segment->file);
        segment->state = SEGMENT_STORED;
        segment->synced = segment->durable && !result->sloppy;
        segment_used(fs, segment);
        if (segment->page)
            segment_forget(segment);
    } else if (send->outbox->failed == 0 &&
               error != -ENOSPC) { /* a failed publication reports a full disk */
        fs_log(fs, 1, "a chunk could not be stored: %s %s", toystore_status_word(result->status),
               result->message ? result->message : "");
    }
    if (error < 0) /* before the file's next chunk gets its turn */
        send->outbox->failed = error;
    send_leave_window(send, error == 0 ? TRANSFER_SUCCEEDED : TRANSFER_FAILED);
    bool is_dropped = segment->refs == 1; /* its file was closed or truncated meanwhile */
    send_end(send, error);
    send_more(fs);
    if (is_dropped)
        reclaim_unnamed(fs);
}

static void send_one(struct send *send, unsigned deadline_ms)
{
    struct fs *fs = send->fs;
    struct file_key key;
    segment_key(send->segment, &key);
    struct toystore_request request = {
        .type = TOYSTORE_STORE,
        .key = bytes_of(file_key_slice(&key)),
        .kind = TOYSTORE_INTERNAL,
        .attributes.flags =
            send->segment->rewrites && fs_allows(fs, PROTOCOL_WITNESSES) ? STORE_REWRITES : 0,
        .value = {send->segment->data, send->segment->size},
        .durable = send->segment->durable,
        .deadline_ms = deadline_ms ? deadline_ms : fs->config.timeout_ms,
    };
    send->began_ns = fs_clock_ns(fs);
    send->was_alone = fs->chunks->sending == 1;
    fs_submit(fs, &request, sent, send);
}

/* After a failure, the file's other chunks wait for the next attempt, so that a full disk is not
 * asked a thousand times. The chunks of a file that was discarded meanwhile are not sent at all. */
static bool is_wanted(const struct send *send)
{
    return send->outbox->failed == 0 && send->segment->refs > 1;
}

static void send_skip(struct send *send)
{
    send->segment->unnamed = NULL; /* the store has nothing of it */
    send_end(send, send->outbox->failed);
}

static void send_on_turn(struct chunk_transfer *transfer, unsigned deadline_ms)
{
    struct send *send = container_of(transfer, struct send, transfer);
    struct fs *fs = send->fs;
    fs->chunks->is_send_waiting = false;
    if (is_wanted(send)) {
        send_one(send, deadline_ms);
    } else {
        send_leave_window(send, TRANSFER_FAILED);
        send_skip(send);
    }
    send_more(fs);
}

static void send_more(struct fs *fs)
{
    size_t window = window_size(&fs->chunks->send_window, SEND_WINDOW_MIN);
    while (fs->chunks->sending < window / CHUNK_SIZE_MAX && fs->chunks->sending_bytes < window &&
           !fs->chunks->is_send_waiting && !list_empty(&fs->chunks->send_queue)) {
        struct send *send =
            container_of(list_pop_front(&fs->chunks->send_queue), struct send, link);
        if (!is_wanted(send)) {
            send_skip(send);
            continue;
        }
        fs->chunks->sending++;
        fs->chunks->sending_bytes += send->segment->size;
        fs->chunks->is_send_waiting = true;
        send->transfer =
            (struct chunk_transfer){.fs = fs, .size = send->segment->size, .start = send_on_turn};
        chunk_transfer_begin(&chunks_transfers(fs)->uploads, &send->transfer);
    }
}

void segment_send(struct fs *fs, struct outbox *outbox, const struct toystore_op *file,
                  struct segment *segment)
{
    assert(segment->state == SEGMENT_MEMORY && segment->size > 0);
    segment->state = SEGMENT_SENDING;
    segment->file = *file;
    give_name(fs, segment, chunk_class_format(outbox->class, segment->size));
    segment->unnamed = &fs->chunks->unnamed;
    if (!is_bulk(segment->size))
        segment->checksum = hash64(slice_of(segment->data, segment->size));
    struct send *send = base_alloc(sizeof *send);
    *send = (struct send){.fs = fs, .outbox = outbox_ref(outbox), .segment = segment_ref(segment)};
    list_push_back(&fs->chunks->send_queue, &send->link);
    send_more(fs);
}

void segment_send_again(struct fs *fs, struct outbox *outbox, const struct toystore_op *file,
                        struct segment *segment)
{
    assert(segment->data);
    bool stored = segment->state == SEGMENT_STORED;
    bool moves = !op_equal(&segment->file, file); /* nobody will read it under its old name */
    if (segment->unnamed && (moves || !segment->named))
        discard_name(fs, segment);
    uncache(segment); /* what is sent must not be dropped */
    segment->state = SEGMENT_MEMORY;
    segment->synced = false;
    if (stored)
        outbox_add(fs, outbox, segment->size);
    segment_send(fs, outbox, file, segment);
}

/* ---- shared ---- */

struct chunk_link {
    struct fs *fs;
    struct toystore_op file;
    struct segment *source; /* a reference, which keeps an unpublished chunk from being deleted */
    void (*done)(void *arg, struct segment *linked);
    void *arg;
};

static void link_on_stored(void *arg, const struct toystore_result *result)
{
    struct chunk_link link = *(struct chunk_link *)arg;
    free(arg);
    struct segment *linked =
        segment_of_chunk(&link.file, &result->op, link.source->size, link.source->checksum);
    segment_unref(link.source);
    if (!op_none(&result->op)) /* after an error too, some replicas may have it */
        linked->unnamed = &link.fs->chunks->unnamed;
    if (result->status != TOYSTORE_OK) {
        segment_unref(linked);
        linked = NULL;
    }
    link.done(link.arg, linked);
}

void segment_link(struct fs *fs, const struct toystore_op *file, struct segment *source,
                  void (*done)(void *arg, struct segment *linked), void *arg)
{
    enum { LINK_DEADLINE_MS = 5000 }; /* leaves the caller time to copy the bytes */
    assert(source->state == SEGMENT_STORED && !source->page);
    struct chunk_link link = {fs, *file, segment_ref(source), done, arg};
    struct toystore_op name = fs->face.op_new(fs->face.arg);
    struct file_key key;
    struct file_key source_key;
    chunk_key(&key, file, &name);
    segment_key(source, &source_key);
    struct toystore_request request = {.type = TOYSTORE_LINK,
                                       .key = bytes_of(file_key_slice(&key)),
                                       .op = name,
                                       .kind = TOYSTORE_INTERNAL,
                                       .value = bytes_of(file_key_slice(&source_key)),
                                       .deadline_ms = LINK_DEADLINE_MS};
    fs_submit(fs, &request, link_on_stored, base_copy(&link, sizeof link));
}

/* ---- in ---- */

struct fetch {
    struct chunk_transfer transfer;
    struct segment *segment;
    uint64_t began_ns;
    bool was_alone;
};

static void fetched(void *arg, const struct toystore_result *result)
{
    struct fetch *fetch = arg;
    struct fs *fs = fetch->transfer.fs;
    struct segment *segment = fetch->segment;
    int error = error_of(result);
    if (error == 0 && segment->size >= CHUNK_SIZE_MAX)
        chunk_latency_note(&fs->chunks->fetch_latency, fetch->began_ns, fetch->was_alone,
                           fs_clock_ns(fs));
    chunk_transfer_end(&fetch->transfer, error == 0 ? TRANSFER_SUCCEEDED : TRANSFER_FAILED);
    free(fetch);
    fs->chunks->memory->fetching -= segment->size;
    if (error == 0 && result->version_count == 0)
        error = -EIO;
    if (error == -ENOENT) /* a quorum has none of it: the version that named it was replaced */
        error = -ESTALE;
    if (error == 0) {
        struct slice value = slice_from(result->versions[0].value);
        if (value.size != segment->size || bulk_checksum(value, 0) != segment->checksum) {
            fs_log(fs, 0, "a chunk is not what its file says it is");
            error = -EIO;
        } else if (segment->data == NULL) {
            segment_set_buffer(segment, bulk_share(value));
        }
    }
    segment->fetching = false;
    if (error == 0)
        segment_used(fs, segment);
    waitq_wake(&segment->waiters, error);
    segment_unref(segment);
}

static void fetch_on_turn(struct chunk_transfer *transfer, unsigned deadline_ms)
{
    struct fetch *fetch = container_of(transfer, struct fetch, transfer);
    struct file_key key;
    segment_key(fetch->segment, &key);
    struct toystore_request request = {
        .type = TOYSTORE_FETCH, .key = bytes_of(file_key_slice(&key)), .deadline_ms = deadline_ms};
    fetch->began_ns = fs_clock_ns(transfer->fs);
    fs_submit(transfer->fs, &request, fetched, fetch);
}

void segment_fetch(struct fs *fs, struct segment *segment, void (*done)(void *arg, int error),
                   void *arg)
{
    if (segment->data) {
        segment_used(fs, segment);
        if (done)
            done(arg, 0);
        return;
    }
    if (done)
        segment_wait(segment, done, arg);
    if (segment->fetching)
        return;
    segment->fetching = true;
    struct fetch *fetch = base_alloc(sizeof *fetch);
    *fetch = (struct fetch){.transfer = {.fs = fs, .size = segment->size, .start = fetch_on_turn},
                            .segment = segment_ref(segment),
                            .was_alone = fs->chunks->memory->fetching == 0};
    fs->chunks->memory->fetching += segment->size;
    chunk_transfer_begin(&chunks_transfers(fs)->downloads, &fetch->transfer);
}
