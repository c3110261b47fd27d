/* holes: fallocate, and lseek with SEEK_DATA and SEEK_HOLE. */
#include "fs/core/inodes/inode.h"
#include "fs/core/quotas/quotas.h"
#include "fs/core/requests/fs.h"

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
    bool clears_set_id;
    uint32_t thread;
    fs_done_fn *done;
    void *arg;
};

static int allocate_check(const struct handle *handle, const struct allocate_op *op)
{
    if (handle == NULL || handle->content == NULL || !handle_writable(handle))
        return -EBADF;
    if (op->mode & ~(FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE))
        return -EOPNOTSUPP;
    return op->offset > FILE_SIZE_MAX - op->size ? -EFBIG : 0;
}

static void allocate(const struct allocate_op *op)
{
    struct handle *handle = handle_get(op->fs, op->handle);
    int error = allocate_check(handle, op); /* it may have been closed meanwhile */
    if (error == 0)
        error = content_is_lost(handle->content) ? -ESTALE : handle_failure(handle);
    if (error < 0) {
        answer_error(error, op->done, op->arg);
        return;
    }
    struct content *content = handle->content;
    bool punches = (op->mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE)) != 0;
    uint64_t end = op->offset + op->size;
    uint64_t before = content->view.extents.bytes;
    content_note_changer(content, op->thread);
    content_punch(content, op->offset, punches ? op->size : 0);
    page_diff_note_zeroed(handle->inode, op->offset, punches ? end : op->offset);
    quotas_count_resize(content, before);
    if (!(op->mode & FALLOC_FL_KEEP_SIZE) && end > content->view.attributes.size)
        content_truncate(content, end);
    content_lose_privileges(content, op->clears_set_id);
    handle->written = handle->unconfirmed = true;
    content_publish_later(content, content->replacing ? REPLACE_DELAY_MS : PUBLISH_DELAY_MS);
    answer_ok(op->done, op->arg);
}

/* Returns true if at least `needed` bytes of the range are data, not holes. */
static bool has_data(const struct extent_map *map, uint64_t offset, uint64_t size, uint64_t needed)
{
    struct extent piece;
    uint64_t end = offset + size, data = 0;
    while (data < needed && extent_map_piece(map, offset, &piece) && piece.offset < end) {
        offset = piece.offset + piece.size;
        data += min_u64(offset, end) - piece.offset;
    }
    return data >= needed;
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
        !has_data(&handle->content->view.extents, op->offset, op->size, shortfall))
        answer_error(-ENOSPC, op->done, op->arg);
    else
        allocate(op);
    free(op);
}

/* Performs fallocate(2): extends the file or zeroes a range. Reserves nothing, because the
 * cluster's free space is shared. A request that exceeds the free space fails now, though, and not
 * at a later write. Databases make many small requests, so one statfs result serves later requests
 * for up to a quarter of the remaining space. */
void fs_allocate(struct fs *fs, uint64_t id, int mode, uint64_t offset, uint64_t size,
                 struct fs_caller caller, fs_done_fn *done, void *arg)
{
    struct allocate_op op = {fs, id, mode, offset, size, caller.uid != 0, caller.pid, done, arg};
    int error = allocate_check(handle_get(fs, id), &op);
    if (error < 0) {
        answer_error(error, done, arg);
        return;
    }
    bool known = fs->room_ns > 0 && fs_now_ns(fs) - fs->room_ns < FREE_SPACE_CACHE_NS;
    if ((mode & FALLOC_FL_PUNCH_HOLE) || (known && size <= fs->room_free / 4)) {
        if (!(mode & FALLOC_FL_PUNCH_HOLE))
            fs->room_free -= size;
        allocate(&op);
        return;
    }
    fs_statfs(fs, allocate_on_statfs, base_copy(&op, sizeof op));
}

/* ---- data and holes ---- */

/* Returns the end of the contiguous data at `offset`, or `offset` if it is in a hole. */
static uint64_t data_until(const struct extent_map *map, uint64_t offset)
{
    struct extent piece;
    while (extent_map_piece(map, offset, &piece) && piece.offset == offset)
        offset += piece.size;
    return offset;
}

void fs_seek(struct fs *fs, uint64_t id, uint64_t offset, int whence, fs_done_fn *done, void *arg)
{
    const struct handle *handle = handle_get(fs, id);
    if (handle == NULL || handle->content == NULL) {
        answer_error(-EBADF, done, arg);
        return;
    }
    const struct image *view = &handle->content->view;
    struct extent piece;
    bool data = extent_map_piece(&view->extents, offset, &piece);
    struct fs_answer answer = {.offset = offset};
    if (offset >= view->attributes.size || (whence == SEEK_DATA && !data))
        answer.error = -ENXIO;
    else if (whence == SEEK_DATA)
        answer.offset = piece.offset;
    else
        answer.offset = min_u64(data_until(&view->extents, offset), view->attributes.size);
    done(arg, &answer);
}
