/* holes: fallocate, and lseek with SEEK_DATA and SEEK_HOLE. */
#include "fs/core/inodes/inode.h"
#include "fs/core/quotas/quotas.h"
#include "fs/core/requests/requests.h"

#include <linux/falloc.h>
#include <stdlib.h>
#include <unistd.h>

/* ---- fallocate ---- */

/* How long the cached free space may grant requests. It is never used to refuse one. */
#define FREE_SPACE_CACHE_NS (5 * 1000000000ull)

struct allocate_op {
    struct fs *fs;
    uint64_t handle;
    int mode;
    uint64_t offset, size;
    unsigned set_id_to_clear;
    uint32_t thread;
    fs_done_fn *done;
    void *arg;
    struct content_access access;
};

static int allocate_check(const struct handle *handle, const struct allocate_op *op)
{
    if (handle == NULL || handle->content == NULL || !handle_writable(handle))
        return -EBADF;
    if (op->mode & ~(FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE))
        return -EOPNOTSUPP;
    return op->offset > FILE_SIZE_MAX - op->size ? -EFBIG : 0;
}

static void allocate_end(struct allocate_op *op, int error)
{
    op->done(op->arg, &(struct fs_answer){.error = error});
    page_hold_free(&op->access.pages);
    free(op);
}

static void allocate(void *arg, int error)
{
    struct allocate_op *op = arg;
    struct handle *handle = handle_get(op->fs, op->handle);
    if (error == 0)
        error = allocate_check(handle, op); /* it may have been closed meanwhile */
    if (error == 0)
        error = content_is_lost(handle->content) ? -ESTALE : handle_failure(handle);
    if (error < 0) {
        allocate_end(op, error);
        return;
    }
    struct content *content = handle->content;
    bool punches = (op->mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE)) != 0;
    uint64_t end = op->offset + op->size;
    if (punches && quotas_wait_for_pages(content, (struct file_range){op->offset, end}, &op->access,
                                         allocate, op))
        return;
    uint64_t before = content->view.extents.bytes;
    content_note_changer(content, op->thread);
    content_punch(content, op->offset, punches ? op->size : 0);
    page_diff_note_zeroed(handle->inode, op->offset, punches ? end : op->offset);
    quotas_count_resize(content, before);
    if (!(op->mode & FALLOC_FL_KEEP_SIZE) && end > content->view.attributes.size)
        content_truncate(content, end, false);
    if (!(op->mode & FALLOC_FL_KEEP_SIZE))
        inode_note_extended(handle->inode, end);
    content_lose_privileges(content, op->set_id_to_clear);
    handle->written = handle->unconfirmed = true;
    content_publish_later(content, content->replacing ? REPLACE_DELAY_MS : PUBLISH_DELAY_MS);
    allocate_end(op, 0);
}

static void allocate_on_statfs(void *arg, const struct fs_answer *answer)
{
    struct allocate_op *op = arg;
    struct fs *fs = op->fs;
    const struct handle *handle = handle_get(fs, op->handle);
    uint64_t free_bytes = answer->error == 0 ? answer->room_free : UINT64_MAX; /* unknown */
    uint64_t shortfall = op->size - min_u64(op->size, free_bytes);
    fs->room_free = answer->error == 0 ? free_bytes : 0;
    fs->room_ns = fs_now_ns(fs);
    if (handle && handle->content &&
        extent_map_bytes_in(&handle->content->view.extents,
                            (struct file_range){op->offset, op->offset + op->size},
                            NULL) < shortfall)
        allocate_end(op, -ENOSPC);
    else
        allocate(op, 0);
}

/* Performs fallocate(2): extends the file or zeroes a range. Reserves nothing, because the
 * cluster's free space is shared. A request that exceeds the free space fails now, though, and not
 * at a later write. Databases make many small requests, so one statfs result serves later requests
 * for up to a quarter of the remaining space. */
void fs_allocate(struct fs *fs, uint64_t id, int mode, uint64_t offset, uint64_t size,
                 struct fs_caller caller, fs_done_fn *done, void *arg)
{
    struct allocate_op op = {fs, id, mode, offset, size, 0, caller.pid, done, .arg = arg};
    const struct handle *handle = handle_get(fs, id);
    int error = allocate_check(handle, &op);
    if (error < 0) {
        answer_error(error, done, arg);
        return;
    }
    caller.kills_set_id = caller.uid != 0; /* the request has no flag for it */
    op.set_id_to_clear = inode_set_id_to_clear(handle->inode, caller);
    bool known = fs->room_ns > 0 && fs_now_ns(fs) - fs->room_ns < FREE_SPACE_CACHE_NS;
    if ((mode & FALLOC_FL_PUNCH_HOLE) || (known && size <= fs->room_free / 4)) {
        if (!(mode & FALLOC_FL_PUNCH_HOLE))
            fs->room_free -= size;
        allocate(base_copy(&op, sizeof op), 0);
        return;
    }
    fs_statfs(fs, allocate_on_statfs, base_copy(&op, sizeof op));
}

/* ---- data and holes ---- */

struct seek {
    struct content *content; /* reference to the open file */
    uint64_t start, offset;  /* the data from `start` to `offset` has been passed */
    int whence;
    uint64_t block_size;  /* a block with any data counts as data */
    uint64_t written_end; /* the holes from `start` to here have no dirty page in the kernel */
    bool may_follow;      /* true if the end of the file has not been checked for remote appends */
    struct content_access access;
    fs_done_fn *done;
    void *arg;
};

static uint64_t block_start(const struct seek *op, uint64_t offset)
{
    return offset - offset % op->block_size;
}

/* Advances to the first block without data. Returns false if it needs a page. */
static bool seek_hole(struct seek *op)
{
    const struct image *view = &op->content->view;
    struct page_hold *hold = &op->access.pages;
    for (;;) {
        struct extent piece;
        uint64_t before = op->offset;
        if (!extent_map_skip_data(&view->extents, &op->offset, NULL) && op->offset > before)
            page_hold_free(hold); /* of the pages that it has passed */
        if (!extent_map_skip_data(&view->extents, &op->offset, hold))
            return false;
        uint64_t size = view->attributes.size;
        op->offset = min_u64(block_start(op, op->offset + op->block_size - 1), size);
        if (op->offset == size)
            return true;
        struct file_range block = {op->offset, min_u64(op->offset + op->block_size, size)};
        enum find_result result = extent_map_find(&view->extents, block, hold, &piece);
        if (result == FIND_NOTHING || result == FIND_UNKNOWN)
            return result == FIND_NOTHING;
        op->offset = block.end;
        page_hold_free(hold);
    }
}

/* Returns false if it needs a page. */
static bool seek_advance(struct seek *op, int *ret_error)
{
    const struct image *view = &op->content->view;
    struct page_hold *hold = &op->access.pages;
    struct extent piece = {0};
    if (op->start >= view->attributes.size) {
        *ret_error = -ENXIO;
        return true;
    }
    if (op->whence == SEEK_DATA) {
        struct file_range rest = {block_start(op, op->start), view->attributes.size};
        enum find_result result = extent_map_find(&view->extents, rest, hold, &piece);
        *ret_error = result == FIND_NOTHING ? -ENXIO : 0;
        op->offset = block_start(op, piece.offset);
        return result != FIND_UNKNOWN;
    }
    return seek_hole(op);
}

static void seek_continue(void *arg, int error);

static void seek_on_written_back(void *arg)
{
    seek_continue(arg, 0);
}

/* The kernel does not write mapped pages back before LSEEK. If the result relies on a hole that may
 * have such pages, starts their writeback and returns true. A search for a hole covers twice as
 * much each time, so that the rest of a large file stays cached. */
static bool seek_waits_for_mappings(struct seek *op, int error)
{
    struct inode *inode = op->content->inode;
    uint64_t size = op->content->view.attributes.size;
    uint64_t first = op->whence == SEEK_DATA ? op->start : max_u64(op->offset, op->start);
    uint64_t end = op->whence == SEEK_HOLE ? first + 1 : error == -ENXIO ? size : op->offset;
    if (inode->mappers == 0 || (error < 0 && error != -ENXIO) || first >= size || first >= end ||
        end <= op->written_end)
        return false;
    if (op->whence == SEEK_HOLE && op->written_end != 0)
        end += min_u64(first - op->start, size - end);
    op->written_end = end;
    inode_drop_pages(inode, first, end - first, seek_on_written_back, op);
    return true;
}

static void seek_on_followed(void *arg, const struct fs_answer *answer)
{
    struct seek *op = arg;
    op->offset = block_start(op, op->start);
    seek_continue(op, answer->error);
}

/* The kernel asks for the size before a read at the end of the file, but not before LSEEK. If an
 * append would change the result, looks for one and returns true. */
static bool seek_waits_for_appends(struct seek *op, int error)
{
    uint64_t last_block = block_start(op, op->content->view.attributes.size);
    if (!op->may_follow || !(error == -ENXIO || (error == 0 && op->offset >= last_block)))
        return false;
    op->may_follow = false;
    attributes_follow(op->content->inode, seek_on_followed, op);
    return true;
}

static void seek_continue(void *arg, int error)
{
    struct seek *op = arg;
    if (error == 0 && !seek_advance(op, &error)) {
        content_fetch_pages(op->content, &op->access, seek_continue, op);
        return;
    }
    if (seek_waits_for_appends(op, error) || seek_waits_for_mappings(op, error))
        return;
    content_note_read(op->content); /* the caller goes on to read this version */
    uint64_t found = error == 0 ? max_u64(op->offset, op->start) : op->start;
    op->done(op->arg, &(struct fs_answer){.error = error, .offset = found});
    page_hold_free(&op->access.pages);
    content_unref(op->content);
    free(op);
}

void fs_seek(struct fs *fs, uint64_t id, uint64_t offset, int whence, unsigned block_size,
             fs_done_fn *done, void *arg)
{
    const struct handle *handle = handle_get(fs, id);
    if (handle == NULL || handle->content == NULL) {
        answer_error(-EBADF, done, arg);
        return;
    }
    struct seek op = {.content = content_ref(handle->content),
                      .start = offset,
                      .offset = offset - offset % block_size,
                      .whence = whence,
                      .block_size = block_size,
                      .may_follow = fs->config.find_lease != NULL,
                      .done = done,
                      .arg = arg};
    seek_continue(base_copy(&op, sizeof op), 0);
}
