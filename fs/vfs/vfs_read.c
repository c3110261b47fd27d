/* Open files, and reading from them. Unlike a descriptor on a mount, which moves on to a newer
 * version when its own is gone, a reader here gets one version or an error. */
#include "base/bulk_buffer.h"
#include "vfs/vfs_priv.h"

#include <stdlib.h>

struct vfs_file *vfs_file_new(struct vfs_node *node, uint64_t handle)
{
    struct vfs_file *file = base_alloc(sizeof *file);
    *file = (struct vfs_file){.vfs = node->vfs, .node = vfs_node_ref(node), .handle = handle};
    return file;
}

struct content *vfs_content(const struct vfs_file *file)
{
    return handle_get(file->vfs->fs, file->handle)->content;
}

void vfs_file_reaches(struct vfs_file *file, uint64_t size)
{
    if (!file->large && size > INLINE_SIZE_MAX) {
        file->large = true;
        file->vfs->large_files++;
    }
}

static void file_on_released(void *arg, const struct fs_answer *answer)
{
    (void)arg;
    (void)answer; /* nothing was left to publish */
}

void vfs_file_free(struct vfs_file *file)
{
    file->vfs->large_files -= file->large;
    page_hold_free(&file->access.pages);
    fs_release(file->vfs->fs, file->handle, file_on_released, NULL);
    vfs_node_unref(file->node);
    vfs_node_unref(file->old);
    vfs_node_unref(file->dir);
    vfs_node_unref(file->at);
    blob_unref(&file->withheld);
    free(file->text);
    free(file->name);
    free(file);
}

/* ---- open ---- */

static void open_on_opened(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    if (answer->error == 0) {
        struct vfs_file *file = call->result.file = vfs_file_new(call->node, answer->handle);
        vfs_describe(call, call->node);
        if (call->dir && vfs_find_key(call) == 0)
            call->result.bytes = call->key;
        file->version = call->result.version;
        vfs_file_reaches(file, (uint64_t)call->result.attr.st_size);
    }
    vfs_finish(call, answer->error);
}

static void open_on_walked(struct vfs_call *call)
{
    mode_t kind = vfs_kind(call->node);
    if (kind == S_IFREG)
        fs_open(call->vfs->fs, call->node->id, O_RDONLY, vfs_caller, open_on_opened, call);
    else
        vfs_finish(call, kind == S_IFDIR ? -EISDIR : kind == S_IFLNK ? -ELOOP : -ENXIO);
}

void vfs_open(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg)
{
    vfs_call_start_at_path(vfs_call_new(vfs, path, done, arg), open_on_walked, false);
}

/* ---- read and seek ---- */

struct position {
    struct vfs_call call;
    struct vfs_file *file;
    uint64_t offset;
    int whence;
    uint8_t *buffer;
    struct blob **shared;
    size_t size;
};

static int check_version(const struct vfs_file *file, int error)
{
    return error == 0 && !op_equal(&file->version, content_op(vfs_content(file))) ? -ESTALE : error;
}

static void read_next(struct vfs_call *call);

static void read_continue(void *arg)
{
    read_next(arg);
}

static void read_on_piece(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    const struct position *position = container_of(call, struct position, call);
    int error = check_version(position->file, answer->error);
    for (size_t i = 0; error == 0 && i < answer->iov_count; i++) {
        assert(call->result.size + answer->iov[i].iov_len <= position->size);
        memcpy(position->buffer + call->result.size, answer->iov[i].iov_base,
               answer->iov[i].iov_len);
        call->result.size += answer->iov[i].iov_len;
    }
    uint64_t end = vfs_content(position->file)->view.attributes.size;
    if (error < 0 || call->result.size == position->size ||
        position->offset + call->result.size >= end)
        vfs_finish(call, error);
    else
        vfs_trampoline(call, read_continue, call);
}

static void read_next(struct vfs_call *call)
{
    const struct position *position = container_of(call, struct position, call);
    fs_read(call->vfs->fs, position->file->handle, position->offset + call->result.size,
            min_u64(position->size - call->result.size, VFS_PIECE_SIZE), read_on_piece, call);
}

static struct blob *find_large(struct iovec piece)
{
    return is_bulk(piece.iov_len) ? bulk_find(slice_of(piece.iov_base, piece.iov_len)) : NULL;
}

/* Returns the answer's first piece if it can be shared, and else a copy of all before such a one.
 */
static struct blob *share_or_join(const struct fs_answer *answer)
{
    const struct iovec *iov = answer->iov;
    struct blob *shared = NULL;
    size_t count = 0, size = 0;
    while (count < answer->iov_count && (shared = find_large(iov[count])) == NULL)
        size += iov[count++].iov_len;
    if (shared != NULL && size == 0)
        return shared;
    blob_unref(&shared);
    struct blob *joined = bulk_new(size);
    for (size_t i = 0, at = 0; i < count; at += iov[i++].iov_len)
        memcpy(joined->data + at, iov[i].iov_base, iov[i].iov_len);
    return joined;
}

static void share_on_answer(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    const struct position *position = container_of(call, struct position, call);
    int error = check_version(position->file, answer->error);
    if (error == 0) {
        *position->shared = share_or_join(answer);
        call->result.size = (*position->shared)->size;
    }
    vfs_finish(call, error);
}

static void share_start(struct vfs_call *call)
{
    const struct position *position = container_of(call, struct position, call);
    fs_read(call->vfs->fs, position->file->handle, position->offset,
            min_u64(position->size, SEQUENTIAL_CHUNK_SIZE), share_on_answer, call);
}

static void seek_on_answer(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    const struct position *position = container_of(call, struct position, call);
    call->result.size = answer->offset;
    vfs_finish(call, check_version(position->file, answer->error));
}

static void seek_start(struct vfs_call *call)
{
    const struct position *position = container_of(call, struct position, call);
    fs_seek(call->vfs->fs, position->file->handle, position->offset, position->whence, 1,
            seek_on_answer, call);
}

static void position_start(struct vfs_file *file, struct position position, vfs_step_fn *first,
                           vfs_done_fn *done, void *arg)
{
    assert(!op_none(&file->version));
    struct position *copy = base_copy(&position, sizeof position);
    vfs_call_init(&copy->call, NULL, file->vfs, (struct vfs_path){0}, done, arg);
    copy->file = file;
    vfs_call_start(&copy->call, first);
}

void vfs_read(struct vfs_file *file, uint64_t offset, void *buffer, size_t size, vfs_done_fn *done,
              void *arg)
{
    position_start(file, (struct position){.offset = offset, .buffer = buffer, .size = size},
                   read_next, done, arg);
}

void vfs_read_shared(struct vfs_file *file, uint64_t offset, size_t size, struct blob **ret,
                     vfs_done_fn *done, void *arg)
{
    position_start(file, (struct position){.offset = offset, .shared = ret, .size = size},
                   share_start, done, arg);
}

void vfs_seek(struct vfs_file *file, uint64_t offset, int whence, vfs_done_fn *done, void *arg)
{
    position_start(file, (struct position){.offset = offset, .whence = whence}, seek_start, done,
                   arg);
}
