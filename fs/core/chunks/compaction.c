/* compaction: rewrites sparse chunks (see chunks/compaction.h).
 *
 *   SPACE    asks for the cluster's free space: the copies must not crowd out the file record
 *   COPY     fetches the chosen chunks, and stores their live bytes durably
 *   PAGES    stores the extent pages that refer to the copies
 *   DISCARD  after a failure, deletes the copies, in case they have filled a disk */
#include "fs/core/chunks/compaction_priv.h"
#include "fs/core/chunks/file_record.h"
#include "fs/core/chunks/firm.h"
#include "fs/core/chunks/reclaim.h"

#include <stdlib.h>

enum {
    SPARE_BYTES = 4 << 20, /* free space that the copies must leave */
    REQUESTS_MAX = 8,      /* fetches and uploads in flight */
    STALL_MS = 5000,       /* without a reply for this long, the publication goes on alone */
    PAUSE_MS = 10000       /* after a failure, this mount compacts nothing for this long */
};

#define STATE(name) COMPACTION_##name
#define TO(name)    (1u << COMPACTION_##name)
#define COMPACTION_STATES(S)                                                                       \
    S(IDLE, compaction_end, TO(SPACE) | TO(PAGES))                                                 \
    S(SPACE, compaction_space, TO(COPY) | TO(IDLE))                                                \
    S(COPY, compaction_copy, TO(PAGES) | TO(DISCARD))                                              \
    S(PAGES, compaction_pages, TO(IDLE) | TO(DISCARD))                                             \
    S(DISCARD, compaction_discard, TO(IDLE))
enum { COMPACTION_STATES(OPERATION_ENUM) };

static void compaction_end(struct compaction *), compaction_space(struct compaction *),
    compaction_copy(struct compaction *), compaction_pages(struct compaction *),
    compaction_discard(struct compaction *);

static bool compaction_invariant(const struct compaction *op)
{
    bool copied = op->error == 0 && op->next == op->count && op->open == NULL;
    return op->pending == 0 && op->next <= op->count && (op->state != COMPACTION_PAGES || copied);
}

static void compaction_trace(const struct compaction *op, const char *type, const char *from,
                             const char *to)
{
    struct file_key key;
    file_record_key(&key, &op->file);
    fs_trace(op->fs, file_key_slice(&key), type, from, to);
}

STATE_MACHINE(compaction, COMPACTION_STATES, compaction_invariant, compaction_trace)

/* ---- IDLE, and the timeout ---- */

static void pause_compactions(struct fs *fs)
{
    fs->chunks->compact_again_ns = fs_now_ns(fs) + PAUSE_MS * 1000000ull;
}

/* Calls `done` with the compaction's result, so that the waiting publication continues; the
 * callback may free the compaction. After a failure, also pauses this mount's compactions. */
static void resume_publication(struct compaction *op)
{
    op->target = NULL;
    if (op->error < 0)
        pause_compactions(op->fs);
    op->done(op->arg, op->error);
}

static void compaction_on_stalled(void *arg)
{
    struct compaction *op = arg;
    op->timer = 0;
    op->error = -ETIMEDOUT;
    resume_publication(op);
}

static void restart_timer(struct compaction *op)
{
    fs_cancel_timer(op->fs, &op->timer);
    if (op->target)
        op->timer = op->fs->face.after(op->fs->face.arg, STALL_MS, compaction_on_stalled, op);
}

static void compaction_end(struct compaction *op)
{
    fs_cancel_timer(op->fs, &op->timer);
    if (op->error == 0 && op->target) {
        struct extent_map replaced = *op->target;
        *op->target = op->map;
        op->map = replaced;
    }
    extent_map_free(&op->map);
    if (op->target) {
        resume_publication(op);
    } else if (op->released) {
        compaction_drop_items(op, 0);
        outbox_unref(op->outbox);
        free(op->items);
        free(op);
    }
}

void compaction_release(struct compaction *compaction, int error)
{
    if (compaction == NULL)
        return;
    assert(compaction->target == NULL);
    if (error < 0) /* the copies may have been the cause */
        pause_compactions(compaction->fs);
    compaction->released = true;
    if (compaction->state == COMPACTION_IDLE)
        compaction_end(compaction);
}

/* ---- SPACE ---- */

static void compaction_on_space(void *arg, const struct toystore_result *result)
{
    struct compaction *op = arg;
    if (result->status != TOYSTORE_OK || result->room_free < 2 * op->uncopied + SPARE_BYTES)
        op->error = -ENOSPC;
    compaction_move(op, op->error < 0 ? COMPACTION_IDLE : COMPACTION_COPY);
}

static void compaction_space(struct compaction *op)
{
    struct toystore_request request = {.type = TOYSTORE_ROOM};
    restart_timer(op);
    fs_submit(op->fs, &request, compaction_on_space, op);
}

/* ---- COPY ---- */

/* A fetch of a sparse chunk, or an upload. */
struct transfer {
    struct compaction *op;
    struct segment *segment; /* kept alive by the request */
    size_t first, end;       /* a fetch: the chunk's items */
};

static void pages_continue(struct compaction *op);

static void compaction_on_uploaded(void *arg, int error)
{
    struct transfer *upload = arg;
    struct compaction *op = upload->op;
    if (op->error == 0 && !upload->segment->synced) /* a sloppy copy is not durable either */
        op->error = error < 0 ? error : -EIO;
    free(upload);
    op->pending--;
    if (op->state == COMPACTION_COPY)
        compaction_copy(op);
    else
        pages_continue(op);
}

static void wait_for_upload(struct compaction *op, struct segment *segment)
{
    struct transfer *upload = base_alloc(sizeof *upload);
    *upload = (struct transfer){.op = op, .segment = segment};
    op->pending++;
    segment_wait(segment, compaction_on_uploaded, upload);
}

static void close_chunk(struct compaction *op)
{
    struct segment *chunk = op->open;
    if (chunk == NULL)
        return;
    op->open = NULL;
    chunk->durable = chunk->rewrites = true;
    if (op->error == 0)
        segment_send(op->fs, op->outbox, &op->file, chunk);
    if (chunk->state == SEGMENT_SENDING)
        wait_for_upload(op, chunk);
    else if (op->error == 0)
        op->error = op->outbox->failed;
    segment_unref(chunk);
}

static void copy_items(struct compaction *op, size_t first, size_t end)
{
    for (struct relocation *item = &op->items[first]; item < op->items + end; item++) {
        uint32_t size = item->from.size;
        if (op->open && op->open->size + size > op->open->capacity)
            close_chunk(op);
        if (op->open == NULL)
            op->open = segment_new(max_size(min_u64(op->uncopied, CHUNK_SIZE_MAX), size));
        memcpy(op->open->data + op->open->size, item->from.segment->data + item->from.start, size);
        item->to = (struct extent){item->from.offset, size, op->open->size, segment_ref(op->open)};
        op->open->size += size;
        op->uncopied -= size;
    }
}

/* Copies the live extents of a fetched sparse chunk into new chunks, and continues with the next
 * fetch. An unreadable chunk is skipped, or it would stop the file's compaction for good. */
static void compaction_on_fetched(void *arg, int error)
{
    struct transfer *fetch = arg;
    struct compaction *op = fetch->op;
    if (error == 0 && op->error == 0 && fetch->segment->data)
        copy_items(op, fetch->first, fetch->end);
    free(fetch);
    op->pending--;
    compaction_copy(op);
}

static void compaction_copy(struct compaction *op)
{
    while (op->error == 0 && op->pending < REQUESTS_MAX && op->next < op->count) {
        struct transfer fetch = {op, op->items[op->next].from.segment, op->next, op->next};
        while (fetch.end < op->count && op->items[fetch.end].from.segment == fetch.segment)
            fetch.end++;
        op->next = fetch.end;
        if (fetch.segment->data) {
            copy_items(op, fetch.first, fetch.end);
            continue;
        }
        op->pending++;
        segment_fetch(op->fs, fetch.segment, compaction_on_fetched,
                      base_copy(&fetch, sizeof fetch));
    }
    if (op->pending == 0)
        close_chunk(op);
    if (op->pending > 0)
        restart_timer(op);
    else
        compaction_move(op, op->error < 0 ? COMPACTION_DISCARD : COMPACTION_PAGES);
}

/* ---- PAGES and DISCARD ---- */

static void pages_continue(struct compaction *op)
{
    if (op->pending > 0)
        restart_timer(op);
    else
        compaction_move(op, op->error < 0 ? COMPACTION_DISCARD : COMPACTION_IDLE);
}

/* Points the compacted map at the copied data, and uploads its new extent pages durably. Merges the
 * whole top layer into the pages first, because a page keeps even the chunks of overridden
 * extents. */
static void compaction_pages(struct compaction *op)
{
    struct extent_map *map = &op->map;
    compaction_use_copies(op, map);
    if (map->page_count > 0)
        extent_map_flatten(map);
    if (map->page_count > fs_threshold(op->fs->config.thresholds.loose_pages, RECORD_PAGES_MAX))
        extent_map_pack(map);
    if (map->page_count > RECORD_PAGES_MAX)
        op->error = -EFBIG;
    for (size_t i = 0; i < map->page_count && op->error == 0; i++) {
        if (map->pages[i]->stored)
            continue;
        extent_page_send(op->fs, op->outbox, &op->file, map->pages[i], true);
        wait_for_upload(op, map->pages[i]->stored);
    }
    pages_continue(op);
}

static void compaction_on_deleted(void *arg, int error)
{
    (void)error;
    compaction_move(arg, COMPACTION_IDLE);
}

static void compaction_on_uploads_ended(void *arg)
{
    struct compaction *op = arg;
    extent_map_free(&op->map);
    compaction_drop_items(op, 0);
    reclaim_unnamed_wait(op->fs, compaction_on_deleted, op);
}

/* Schedules the deletion of the copies that a failed compaction has stored. The deletion waits for
 * the next loop iteration, because this runs in the callback of the last upload, which still holds
 * its segment. */
static void compaction_discard(struct compaction *op)
{
    restart_timer(op);
    fs_pause(op->fs, 0, compaction_on_uploads_ended, op);
}

/* ---- starting ---- */

bool compaction_run(struct compaction **compaction, struct fs *fs,
                    const struct compaction_input *input, waitq_fn *done, void *arg)
{
    uint64_t budget = compaction_budget(input);
    if (budget == 0 || firm_pauses(fs) || fs_clock_ns(fs) < fs->chunks->compact_again_ns)
        return false;
    if (*compaction == NULL) {
        *compaction = base_alloc(sizeof **compaction);
        **compaction = (struct compaction){.fs = fs, .file = input->file, .outbox = outbox_new()};
    }
    struct compaction *op = *compaction;
    op->uncopied = 0;
    if (op->error < 0 || !op_equal(&op->file, &input->file) || !compaction_plan(op, input, budget))
        return false;
    op->target = input->target;
    op->done = done;
    op->arg = arg;
    compaction_move(op, op->next < op->count ? COMPACTION_SPACE : COMPACTION_PAGES);
    return true;
}
