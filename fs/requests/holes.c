/* holes: fallocate and the search for data and holes.
 *
 * Enters from mount/ops.c; leaves to content/content.c and content/publish.c. */
#include "inodes/inode.h"
#include "quotas/quotas.h"
#include "requests/fs.h"

#include <linux/falloc.h>
#include <stdlib.h>
#include <unistd.h>

/* ---- fallocate ---- */

/* What was heard of the room grants requests for so long; it never refuses one. */
#define ROOM_HOLDS_NS (5 * 1000000000ull)

struct allocating {
    struct fs *fs;
    uint64_t handle;
    int mode;
    uint64_t offset, size;
    bool set_id_goes;
    uint32_t thread;
    fs_done_fn *done;
    void *arg;
};

static int holes_check(const struct handle *handle, const struct allocating *asked)
{
    if (handle == NULL || handle->content == NULL || !handle_writable(handle))
        return -EBADF;
    if (asked->mode & ~(FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE))
        return -EOPNOTSUPP;
    return asked->offset > FILE_SIZE_MAX - asked->size ? -EFBIG : 0;
}

static void allocate(const struct allocating *asked)
{
    struct handle *handle = handle_get(asked->fs, asked->handle);
    int error = holes_check(handle, asked); /* it may have been closed meanwhile */
    if (error == 0)
        error = handle->content->astray ? -ESTALE : handle_failure(handle);
    if (error < 0) {
        answer_error(error, asked->done, asked->arg);
        return;
    }
    struct content *content = handle->content;
    bool punches = (asked->mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE)) != 0;
    uint64_t end = asked->offset + asked->size;
    uint64_t before = content->view.extents.bytes;
    content_note_changer(content, asked->thread);
    content_punch(content, asked->offset, punches ? asked->size : 0);
    twins_zeroed(handle->inode, asked->offset, punches ? end : asked->offset);
    quotas_follow(content, before);
    if (!(asked->mode & FALLOC_FL_KEEP_SIZE) && end > content->view.attributes.size)
        content_truncate(content, end);
    content_lose_privileges(content, asked->set_id_goes);
    handle->written = true;
    content_publish_later(content, content->replacing ? REPLACE_DELAY_MS : PUBLISH_DELAY_MS);
    answer_ok(asked->done, asked->arg);
}

/* Are at least `room` bytes of the range in no hole? */
static bool has_data(const struct extent_map *map, uint64_t offset, uint64_t size, uint64_t room)
{
    struct extent piece;
    uint64_t end = offset + size, data = 0;
    while (data < room && extent_map_piece(map, offset, &piece) && piece.offset < end) {
        offset = piece.offset + piece.size;
        data += min_u64(offset, end) - piece.offset;
    }
    return data >= room;
}

static void room_told(void *arg, const struct fs_answer *answer)
{
    struct allocating *asked = arg;
    struct fs *fs = asked->fs;
    const struct handle *handle = handle_get(fs, asked->handle);
    uint64_t free_bytes = answer->error == 0 ? answer->room_free : UINT64_MAX; /* nobody knows */
    uint64_t beyond = asked->size - min_u64(asked->size, free_bytes);
    fs->room_free = answer->error == 0 ? free_bytes : 0;
    fs->room_ns = fs_now_ns(fs);
    if (handle && handle->content &&
        !has_data(&handle->content->view.extents, asked->offset, asked->size, beyond))
        answer_error(-ENOSPC, asked->done, asked->arg);
    else
        allocate(asked);
    free(asked);
}

/* Nothing is set aside: what a cluster has free is anybody's. But who asks for more than that is
 * told now, and not by a write later on. A database asks for little, and often: the answer to one
 * request holds for others that take a small part of it. */
void fs_allocate(struct fs *fs, uint64_t id, int mode, uint64_t offset, uint64_t size,
                 struct fs_caller caller, fs_done_fn *done, void *arg)
{
    struct allocating asked = {fs, id, mode, offset, size, caller.uid != 0, caller.pid, done, arg};
    int error = holes_check(handle_get(fs, id), &asked);
    if (error < 0) {
        answer_error(error, done, arg);
        return;
    }
    bool known = fs->room_ns > 0 && fs_now_ns(fs) - fs->room_ns < ROOM_HOLDS_NS;
    if ((mode & FALLOC_FL_PUNCH_HOLE) || (known && size <= fs->room_free / 4)) {
        if (!(mode & FALLOC_FL_PUNCH_HOLE))
            fs->room_free -= size;
        allocate(&asked);
        return;
    }
    fs_statfs(fs, room_told, base_copy(&asked, sizeof asked));
}

/* ---- data and holes ---- */

/* Where the run of pieces that begins at or before `offset` ends. */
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
