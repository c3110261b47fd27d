/* compaction: copies the extents that the plan chooses (see chunks/compaction.h). A round is:
 *
 *   PLAN     chooses the extents, and loads the pages that this needs
 *   SPACE    asks for the cluster's free space: the copies must not crowd out the file record
 *   FETCH    fetches the extents' bytes
 *   STORE    stores them durably, as new chunks
 *   PAGES    makes the version refer to the copies, and stores its new pages
 *   DISCARD  after a failure, deletes the copies, in case they have filled a disk */
#include "fs/core/chunks/compaction_plan.h"
#include "fs/core/chunks/firm.h"
#include "fs/core/chunks/extent_fetch.h"
#include "fs/core/chunks/reclaim.h"

#include <stdlib.h>

enum {
    SPARE_BYTES = 4 << 20, /* free space that the copies must leave */
    STALL_MS = 5000,       /* without a reply for this long, the publication goes on alone */
    PAUSE_MS = 10000       /* after a failure, this mount compacts nothing for this long */
};

#define STATE(name) COMPACTION_##name
#define TO(name)    (1u << COMPACTION_##name)
#define COMPACTION_STATES(S)                                                                       \
    S(IDLE, compaction_end, TO(PLAN) | TO(PAGES))                                                  \
    S(PLAN, compaction_plan, TO(SPACE) | TO(PAGES) | TO(IDLE))                                     \
    S(SPACE, compaction_space, TO(FETCH) | TO(IDLE))                                               \
    S(FETCH, compaction_fetch, TO(STORE) | TO(IDLE))                                               \
    S(STORE, compaction_store, TO(PAGES) | TO(DISCARD))                                            \
    S(PAGES, compaction_pages, TO(PLAN) | TO(IDLE) | TO(DISCARD))                                  \
    S(DISCARD, compaction_discard, TO(IDLE))
enum { COMPACTION_STATES(OPERATION_ENUM) };

/* An extent, and its copy. */
struct relocation {
    struct toystore_op chunk; /* the chunk that held the extent before it was copied */
    uint32_t start;
    struct extent copy; /* the extent in its new chunk; holds a reference to the segment */
};

struct compaction {
    struct fs *fs;
    uint8_t state;
    /* the file version to compact; its target is NULL if no publication is waiting */
    struct compaction_input input;
    struct compaction_plan plan;
    struct relocation *items; /* the extents copied in all rounds */
    size_t count, capacity;
    /* uploads of the copies; separate from the file's, so that a failed copy fails no write */
    struct outbox *outbox;

    /* The round. */
    struct extent_map map; /* working copy of the target's extent map */
    struct map_changes changes;
    struct page_hold hold;
    struct extents chosen;
    struct held_pieces held;
    size_t first;   /* index in `items` of the current round's first copy */
    size_t pending; /* number of uploads in progress */

    bool has_changed; /* true if the compaction has changed the target's extent map */
    bool released;
    int error; /* negative errno, or 0; a compaction that has failed does not run again */
    uint64_t timer;
    size_t timer_pending; /* held.pending when the timer was set */
    waitq_fn *done;
    void *arg;
};

static void compaction_end(struct compaction *), compaction_plan(struct compaction *),
    compaction_space(struct compaction *), compaction_fetch(struct compaction *),
    compaction_store(struct compaction *), compaction_pages(struct compaction *),
    compaction_discard(struct compaction *);

static bool compaction_invariant(const struct compaction *op)
{
    bool is_ending = op->state == COMPACTION_IDLE || op->state == COMPACTION_DISCARD;
    return op->pending == 0 && op->first <= op->count && (is_ending || op->error == 0);
}

static void compaction_trace(const struct compaction *op, const char *type, const char *from,
                             const char *to)
{
    struct file_key key;
    file_record_key(&key, &op->input.file);
    fs_trace(op->fs, file_key_slice(&key), type, from, to);
}

STATE_MACHINE(compaction, COMPACTION_STATES, compaction_invariant, compaction_trace)

/* Continues with `next`, or after an error with `after_error`. */
static void go_on(struct compaction *op, int error, unsigned next, unsigned after_error)
{
    if (op->error == 0)
        op->error = error;
    if (op->error == 0)
        chunks_note_progress(op->fs, &op->input.file);
    compaction_move(op, op->error < 0 ? after_error : next);
}

/* ---- IDLE, and the timeout ---- */

static void pause_compactions(struct fs *fs)
{
    fs->chunks->compact_again_ns = fs_now_ns(fs) + PAUSE_MS * 1000000ull;
}

/* Lets the waiting publication continue; the callback may free the compaction. */
static void resume_publication(struct compaction *op)
{
    op->input.target = NULL;
    if (op->error < 0 && op->error != -ESTALE) /* which is only a conflict */
        pause_compactions(op->fs);
    op->done(op->arg, op->has_changed ? 0 : -ENODATA);
}

static void start_timer(struct compaction *op);

static void compaction_on_timer(void *arg)
{
    struct compaction *op = arg;
    uint64_t idle_ns = fs_clock_ns(op->fs) - chunks_progress_ns(op->fs, &op->input.file);
    op->timer = 0;
    if (op->held.pending < op->timer_pending)
        chunks_note_progress(op->fs, &op->input.file);
    if (idle_ns < STALL_MS * 1000000ull || op->held.pending < op->timer_pending) {
        start_timer(op);
        return;
    }
    op->error = -ETIMEDOUT;
    resume_publication(op);
}

static void start_timer(struct compaction *op)
{
    op->timer_pending = op->held.pending;
    op->timer = op->fs->face.after(op->fs->face.arg, STALL_MS / 10, compaction_on_timer, op);
}

static void end_round(struct compaction *op)
{
    extent_map_free(&op->map);
    map_changes_free(&op->changes);
    extents_free(&op->chosen);
    held_pieces_free(&op->held);
    page_hold_free(&op->hold);
}

static void drop_items(struct compaction *op)
{
    while (op->count > 0)
        segment_unref(op->items[--op->count].copy.segment);
    op->first = 0;
}

static void compaction_end(struct compaction *op)
{
    fs_cancel_timer(op->fs, &op->timer);
    end_round(op);
    if (op->input.target != NULL) {
        resume_publication(op);
    } else if (op->released) {
        drop_items(op);
        outbox_unref(op->outbox);
        free(op->items);
        free(op);
    }
}

void compaction_release(struct compaction *compaction, int error)
{
    if (compaction == NULL)
        return;
    assert(compaction->input.target == NULL);
    if (error < 0) /* the copies may have been the cause */
        pause_compactions(compaction->fs);
    compaction->released = true;
    if (compaction->state == COMPACTION_IDLE)
        compaction_end(compaction);
}

/* ---- PLAN and SPACE ---- */

static void plan_continue(void *arg, int error)
{
    struct compaction *op = arg;
    if (error < 0 || op->error < 0) {
        go_on(op, error, COMPACTION_IDLE, COMPACTION_IDLE);
        return;
    }
    enum find_result result =
        compaction_plan_round(&op->plan, op->input.target, &op->hold, &op->chosen);
    if (result == FIND_UNKNOWN) {
        chunks_note_progress(op->fs, &op->input.file);
        page_hold_fetch(&op->hold, plan_continue, op);
    } else if (result == FIND_NOTHING) {
        compaction_move(op, COMPACTION_IDLE);
    } else {
        compaction_move(op, op->chosen.count > 0 ? COMPACTION_SPACE : COMPACTION_PAGES);
    }
}

static void compaction_plan(struct compaction *op)
{
    end_round(op);
    op->first = op->count;
    plan_continue(op, 0);
}

static void compaction_on_space(void *arg, const struct toystore_result *result)
{
    struct compaction *op = arg;
    bool fits =
        result->status == TOYSTORE_OK && result->room_free >= 2 * op->chosen.bytes + SPARE_BYTES;
    go_on(op, fits ? 0 : -ENOSPC, COMPACTION_FETCH, COMPACTION_IDLE);
}

static void compaction_space(struct compaction *op)
{
    struct toystore_request request = {.type = TOYSTORE_ROOM};
    fs_submit(op->fs, &request, compaction_on_space, op);
}

/* ---- FETCH and STORE ---- */

/* An unreadable chunk is skipped, or it would stop the file's compaction for good. The next round
 * would choose it again, so there is none. */
static void compaction_on_fetched(void *arg, int error)
{
    struct compaction *op = arg;
    if (error < 0)
        op->plan.spent = op->plan.budget;
    go_on(op, 0, COMPACTION_STORE, COMPACTION_IDLE);
}

static void compaction_fetch(struct compaction *op)
{
    struct piece_request request = {op->chosen.items, op->chosen.count, .access = ACCESS_SPARING};
    held_pieces_fetch(op->fs, &op->held, request, compaction_on_fetched, op);
}

static void compaction_on_uploaded(void *arg, int error)
{
    struct compaction *op = arg;
    (void)error;
    chunks_note_progress(op->fs, &op->input.file);
    if (--op->pending > 0)
        return;
    bool are_durable = true; /* a sloppy copy is not */
    for (size_t i = op->first; i < op->count; i++)
        are_durable = are_durable && op->items[i].copy.segment->synced;
    go_on(op, are_durable ? 0 : -EIO, COMPACTION_PAGES, COMPACTION_DISCARD);
}

static void upload(struct compaction *op, struct segment *chunk)
{
    if (chunk == NULL)
        return;
    chunk->durable = chunk->rewrites = true;
    segment_send(op->fs, op->outbox, &op->input.file, chunk);
    if (chunk->state == SEGMENT_SENDING) {
        op->pending++;
        segment_wait(chunk, compaction_on_uploaded, op);
    }
    segment_unref(chunk);
}

static void add_item(struct compaction *op, const struct extent *from, struct segment *chunk)
{
    ARRAY_RESERVE(op->items, op->count, op->capacity, 64);
    op->items[op->count++] = (struct relocation){
        from->segment->chunk, from->start,
        (struct extent){from->offset, from->size, chunk->size, segment_ref(chunk)}};
}

static void compaction_store(struct compaction *op)
{
    struct segment *open = NULL;
    uint64_t left = op->chosen.bytes;
    op->pending = 1;
    for (const struct extent *from = op->chosen.items; from < op->chosen.items + op->chosen.count;
         left -= from++->size) {
        if (open != NULL && open->size + from->size > open->capacity) {
            upload(op, open);
            open = NULL;
        }
        const uint8_t *bytes = held_pieces_find(&op->held, from);
        if (bytes == NULL)
            continue;
        if (open == NULL)
            open = segment_new(max_size(min_u64(left, CHUNK_SIZE_MAX), from->size));
        memcpy(open->data + open->size, bytes, from->size);
        add_item(op, from, open);
        open->size += from->size;
    }
    upload(op, open);
    held_pieces_free(&op->held);
    compaction_on_uploaded(op, 0);
}

/* ---- PAGES and DISCARD ---- */

static struct file_range range_of(const struct relocation *item)
{
    return (struct file_range){item->copy.offset, item->copy.offset + item->copy.size};
}

/* Makes the map refer to a copy wherever it still refers to the bytes that were copied. After a
 * conflict, another mount may have overwritten or moved those bytes. */
static void use_copy(struct extent_map *map, const struct relocation *item)
{
    struct extent piece;
    for (struct file_range rest = range_of(item);
         extent_map_piece(map, rest.offset, rest.end, &piece);
         rest.offset = piece.offset + piece.size) {
        uint32_t skip = (uint32_t)(piece.offset - item->copy.offset);
        if (op_equal(&piece.segment->chunk, &item->chunk) && piece.start == item->start + skip)
            extent_map_write(map, piece.offset, piece.size, item->copy.segment,
                             item->copy.start + skip);
    }
}

static void pages_on_merged(void *arg, int error)
{
    struct compaction *op = arg;
    for (size_t i = 0; i < op->changes.pages.count && error == 0; i++)
        error = op->changes.pages.items[i]->synced ? 0 : -EIO;
    if (error == 0 && op->error == 0) {
        struct extent_map replaced = *op->input.target;
        *op->input.target = op->map;
        op->map = replaced;
        map_changes_move(op->input.changes, &op->changes);
        op->has_changed = true;
    }
    go_on(op, error, COMPACTION_PLAN, COMPACTION_DISCARD);
}

/* The whole top layer is merged, because a page keeps even the chunks of overridden extents. */
static void pages_continue(void *arg, int error)
{
    struct compaction *op = arg;
    struct toystore_op session = fs_session(op->fs);
    if (error < 0 || op->error < 0) {
        go_on(op, error, COMPACTION_IDLE, COMPACTION_IDLE);
        return;
    }
    for (size_t i = op->first; i < op->count; i++)
        extent_map_cover(&op->map, range_of(&op->items[i]), &op->hold);
    if (page_hold_lacks(&op->hold)) {
        page_hold_fetch(&op->hold, pages_continue, op);
        return;
    }
    for (size_t i = op->first; i < op->count; i++) /* the chunks of an ended session may be swept */
        if (session_equal(&op->items[i].copy.segment->chunk, &session))
            use_copy(&op->map, &op->items[i]);
    extent_map_gather_top(&op->map);
    if (extent_map_has_pages(&op->map))
        map_merge(
            op->fs,
            &(struct map_merge_input){op->input.file, &op->map, op->outbox, SIZE_MAX, &op->changes},
            pages_on_merged, op);
    else
        pages_on_merged(op, 0);
}

static void compaction_pages(struct compaction *op)
{
    extent_map_copy(&op->map, op->input.target);
    pages_continue(op, 0);
}

static void compaction_on_deleted(void *arg, int error)
{
    (void)error;
    compaction_move(arg, COMPACTION_IDLE);
}

static void compaction_on_uploads_ended(void *arg)
{
    struct compaction *op = arg;
    end_round(op);
    drop_items(op);
    reclaim_unnamed_wait(op->fs, compaction_on_deleted, op);
}

/* Schedules the deletion of the copies that a failed round has stored. The deletion waits for the
 * next loop iteration, because this runs in the callback of the last upload, which still holds its
 * segment. */
static void compaction_discard(struct compaction *op)
{
    fs_pause(op->fs, 0, compaction_on_uploads_ended, op);
}

/* ---- starting ---- */

bool compaction_run(struct compaction **compaction, struct fs *fs,
                    const struct compaction_input *input, waitq_fn *done, void *arg)
{
    uint64_t budget = compaction_budget(fs, input);
    if (budget == 0 || firm_pauses(fs) || fs_clock_ns(fs) < fs->chunks->compact_again_ns)
        return false;
    if (*compaction == NULL) {
        *compaction = base_alloc(sizeof **compaction);
        **compaction = (struct compaction){
            .fs = fs, .input.file = input->file, .plan.fs = fs, .outbox = outbox_new()};
    }
    struct compaction *op = *compaction;
    if (op->state != COMPACTION_IDLE || !op_equal(&op->input.file, &input->file) ||
        (op->error < 0 && op->error != -ESTALE))
        return false;
    op->input = *input;
    op->plan = (struct compaction_plan){fs, budget, .spent = op->plan.spent};
    op->has_changed = false;
    op->error = 0;
    op->first = 0;
    op->done = done;
    op->arg = arg;
    chunks_note_progress(fs, &input->file);
    start_timer(op);
    compaction_move(op, op->count > 0 ? COMPACTION_PAGES : COMPACTION_PLAN);
    return true;
}
