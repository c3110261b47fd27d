/* copy_file_range. The source range is handled in batches of pieces:
 *
 *   PLAN   lists the next pieces, and links the chunks of those that can be shared, all at once
 *   APPLY  writes the pieces in order: a hole, a linked chunk, or bytes that it reads first
 *
 * Every piece goes through the checks of a write (requests/write.c). Each one has a link of its
 * own, so no chunk is added to the file after a version that named it may have been replaced. A
 * piece whose link has failed is copied as bytes. The request ends early, between two pieces,
 * rather than run into the kernel's timeout or split a chunk. */
#include "fs/core/chunks/reclaim.h"
#include "fs/core/classes/storage_classes.h"
#include "fs/core/requests/requests.h"

#include "rules/key.h"

#include <stdlib.h>

enum {
    BATCH_PIECES = 64,
    REQUEST_BYTES = 1 << 30, /* no further batch begins after these */
    RUN_BYTES_MAX = SEQUENTIAL_CHUNK_SIZE,
    SHARED_FRACTION = 4 /* a link keeps the whole chunk, so the piece must be a quarter of it */
};
#define REQUEST_NS (2 * 1000000000ull)

struct copy;

struct copy_piece {
    struct copy *copy;
    enum { PIECE_HOLE, PIECE_BYTES, PIECE_LINKED } kind;
    /* the piece, at its offset in the source file; holds a reference if its chunk is shared */
    struct extent extent;
};

struct copy {
    struct fs_position from, to;
    uint64_t size, copied;
    struct fs_caller caller;
    uint64_t begun_ns;
    struct copy_piece pieces[BATCH_PIECES];
    size_t count, next;
    size_t pending; /* requests in progress, and one more while copy_run() is on the stack */
    bool at_end;    /* true if the copy has reached the end of the source file */
    struct content_access access; /* state for reading the source file's extents */
    int error;
    fs_done_fn *done;
    void *arg;
};

static struct handle *handle_at(struct fs_position position)
{
    struct handle *handle = handle_get(position.fs, position.handle);
    return handle && handle->content ? handle : NULL;
}

/* Finds the piece at the start of `range`, which has no segment if it is a hole. Returns false if
 * that needs a page. */
static bool piece_at(const struct extent_map *map, struct file_range range, struct page_hold *hold,
                     struct extent *ret)
{
    range.end = min_u64(range.end, range.offset + REQUEST_BYTES);
    enum find_result result = extent_map_find(map, range, hold, ret);
    uint64_t data = result == FIND_NOTHING ? range.end : ret->offset;
    if (data > range.offset && result != FIND_UNKNOWN)
        *ret = (struct extent){.offset = range.offset, .size = (uint32_t)(data - range.offset)};
    return result != FIND_UNKNOWN;
}

static uint64_t end_in_source(const struct content *source, uint64_t offset, uint64_t size)
{
    return min_u64(offset + min_u64(size, FILE_SIZE_MAX), source->view.attributes.size);
}

static bool is_worth_sharing(const struct extent *piece)
{
    return piece->segment && piece->segment->state == SEGMENT_STORED &&
           piece->size > INLINE_SIZE_MAX && piece->size >= piece->segment->size / SHARED_FRACTION;
}

/* Write-back compares the kernel's pages with copies of them, which need the bytes. */
static bool takes_links(const struct handle *target)
{
    return target->inode->twins == NULL && fs_allows(target->content->fs, PROTOCOL_FRAMES);
}

static bool has_layout_of(const struct content *target, const struct segment *chunk)
{
    struct chunk_class class = target->outbox->class;
    return class.layout == LAYOUT_DEFAULT ||
           ((chunk_class_format(class, chunk->size) ^ chunk->chunk.sequence) & CHUNK_CODED) == 0;
}

bool fs_copy_may_share(struct fs_position from, struct fs_position to, uint64_t size)
{
    const struct handle *source = handle_at(from);
    const struct handle *target = handle_at(to);
    if (source == NULL || target == NULL || !takes_links(target))
        return false;
    uint64_t end = end_in_source(source->content, from.offset, size);
    for (uint64_t at = from.offset; at < end;) {
        struct extent piece;
        if (!piece_at(&source->content->view.extents, (struct file_range){at, end}, NULL, &piece) ||
            is_worth_sharing(&piece))
            return true;
        at += piece.size;
    }
    return false;
}

static void copy_run(struct copy *copy);

static void copy_on_request_ended(struct copy *copy)
{
    if (--copy->pending == 0)
        copy_run(copy);
}

static void batch_clear(struct copy *copy)
{
    for (size_t i = 0; i < copy->count; i++)
        if (copy->pieces[i].kind == PIECE_LINKED)
            segment_unref(copy->pieces[i].extent.segment);
    copy->count = copy->next = 0;
}

/* ---- PLAN ---- */

static void piece_on_linked(void *arg, struct segment *linked)
{
    struct copy_piece *piece = arg;
    piece->kind = linked ? PIECE_LINKED : PIECE_BYTES;
    piece->extent.segment = linked;
    copy_on_request_ended(piece->copy);
}

static void copy_on_classes_read(void *arg, int error)
{
    (void)error;
    copy_on_request_ended(arg);
}

static void copy_on_pages_fetched(void *arg, int error)
{
    struct copy *copy = arg;
    if (error < 0)
        copy->error = error;
    copy_on_request_ended(copy);
}

static void copy_plan(struct copy *copy)
{
    const struct handle *source = handle_at(copy->from);
    const struct handle *target = handle_at(copy->to);
    batch_clear(copy);
    if (source == NULL || target == NULL || !handle_writable(target) || source->lock_lost) {
        copy->error = source && source->lock_lost ? -EIO : -EBADF;
        return;
    }
    uint64_t at = copy->from.offset + copy->copied;
    uint64_t end = end_in_source(source->content, copy->from.offset, copy->size);
    copy->at_end = at >= end;
    if (!copy->at_end && classes_wait(target->content, copy->to.offset + (end - copy->from.offset),
                                      copy_on_classes_read, copy)) {
        copy->pending++;
        return;
    }
    classes_apply(target->content);
    while (at < end && copy->count < BATCH_PIECES) {
        struct extent extent;
        if (!piece_at(&source->content->view.extents, (struct file_range){at, end},
                      &copy->access.pages, &extent))
            break;
        struct copy_piece *piece = &copy->pieces[copy->count++];
        *piece = (struct copy_piece){copy, extent.segment ? PIECE_BYTES : PIECE_HOLE, extent};
        piece->extent.segment = NULL;
        if (is_worth_sharing(&extent) && takes_links(target) &&
            has_layout_of(target->content, extent.segment)) {
            copy->pending++;
            segment_link(copy->to.fs, &target->content->file, extent.segment, piece_on_linked,
                         piece);
        }
        at += extent.size;
        if (at - copy->from.offset >= REQUEST_BYTES)
            break;
    }
    if (copy->count > 0 || copy->at_end) {
        page_hold_free(&copy->access.pages);
    } else {
        copy->pending++;
        content_fetch_pages(source->content, &copy->access, copy_on_pages_fetched, copy);
    }
}

/* ---- APPLY ---- */

static void copy_on_written(void *arg, const struct fs_answer *answer)
{
    struct copy *copy = arg;
    copy->error = answer->error;
    if (answer->error == 0)
        copy->copied += answer->size;
    /* After a short read, the rest of the batch is of a longer version of the source. */
    if (copy->next < copy->count &&
        copy->pieces[copy->next].extent.offset != copy->from.offset + copy->copied)
        copy->next = copy->count;
    copy_on_request_ended(copy);
}

static void copy_on_read(void *arg, const struct fs_answer *answer)
{
    struct copy *copy = arg;
    struct buf bytes = {0};
    if (answer->error < 0 || answer->size == 0) {
        copy->at_end = true;
        copy_on_written(copy, answer);
        return;
    }
    for (size_t i = 0; i < answer->iov_count; i++)
        buf_append(&bytes, answer->iov[i].iov_base, answer->iov[i].iov_len);
    fs_write(copy->to.fs, copy->to.handle, copy->to.offset + copy->copied, buf_slice(&bytes), 0,
             copy->caller, copy_on_written, copy);
    buf_free(&bytes);
}

static void copy_apply(struct copy *copy)
{
    const struct copy_piece *piece = &copy->pieces[copy->next++];
    struct extent extent = piece->extent;
    copy->pending++;
    if (piece->kind != PIECE_BYTES) {
        extent.offset = copy->to.offset + copy->copied;
        write_piece(copy->to.fs, copy->to.handle, &extent, copy->caller, copy_on_written, copy);
        return;
    }
    while (copy->next < copy->count && copy->pieces[copy->next].kind == PIECE_BYTES &&
           extent.size + copy->pieces[copy->next].extent.size <= RUN_BYTES_MAX)
        extent.size += copy->pieces[copy->next++].extent.size;
    fs_read(copy->from.fs, copy->from.handle, extent.offset, extent.size, copy_on_read, copy);
}

/* ---- the loop ---- */

static bool copy_is_over(const struct copy *copy)
{
    bool in_batch = copy->next < copy->count;
    bool is_late = copy->copied > 0 && fs_now_ns(copy->to.fs) - copy->begun_ns >= REQUEST_NS;
    if (copy->error < 0 || copy->at_end)
        return true;
    if (in_batch)
        return is_late && copy->pieces[copy->next].kind == PIECE_BYTES;
    return is_late || copy->copied >= REQUEST_BYTES;
}

static void copy_reply(void *arg)
{
    struct copy *copy = arg;
    copy->done(copy->arg, &(struct fs_answer){.error = copy->error, .size = copy->copied});
    free(copy);
}

/* Requests may be answered at once, so this loops instead of recursing. An error is reported even
 * after some progress, because a write reports a failed publication only once. */
static void copy_run(struct copy *copy)
{
    while (!copy_is_over(copy)) {
        copy->pending++;
        if (copy->next < copy->count)
            copy_apply(copy);
        else
            copy_plan(copy);
        if (--copy->pending > 0)
            return;
    }
    batch_clear(copy);
    page_hold_free(&copy->access.pages);
    reclaim_unnamed(copy->to.fs);
    /* The kernel drops the target's pages only after a successful copy. */
    const struct handle *target = handle_at(copy->to);
    if (copy->error < 0 && target != NULL)
        inode_drop_failed(target->inode, copy->to.offset, 0, 0, copy_reply, copy);
    else
        copy_reply(copy);
}

void fs_copy_range(struct fs_position from, struct fs_position to, uint64_t size,
                   struct fs_caller caller, fs_done_fn *done, void *arg)
{
    struct copy *copy = base_alloc(sizeof *copy);
    *copy = (struct copy){.from = from,
                          .to = to,
                          .size = size,
                          .caller = caller,
                          .begun_ns = fs_now_ns(to.fs),
                          .done = done,
                          .arg = arg};
    copy_run(copy);
}
