/* vfs_copy(): copy_file_range(2) between two open files, with the rules of vfs_read() for the
 * source and of vfs_write() for the target. */
#include "vfs/vfs_priv.h"

struct source {
    struct vfs_file *file;
    uint64_t offset, size;
    uint64_t stored_before; /* in the target */
};

static void copy_on_copied(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    const struct source *source = call->state;
    struct vfs_file *file = call->file;
    uint64_t stored = vfs_stored(file);
    file->written += stored - min_u64(stored, source->stored_before);
    file->error = answer->error;
    if (file->error == 0 &&
        !op_equal(&source->file->version, content_op(vfs_content(source->file))))
        file->error = -ESTALE;
    if (file->error == 0 && file->written > file->allowance)
        file->error = -EDQUOT;
    call->result.size = answer->size;
    vfs_finish(call, file->error);
}

static void copy_now(struct vfs_call *call)
{
    struct source *source = call->state;
    struct vfs_file *file = call->file;
    source->stored_before = vfs_stored(file);
    vfs_file_reaches(file, file->written + source->size);
    if (file->error < 0)
        vfs_finish(call, file->error);
    else
        fs_copy_range(
            (struct fs_position){source->file->vfs->fs, source->file->handle, source->offset},
            (struct fs_position){call->vfs->fs, file->handle, call->offset}, source->size,
            vfs_caller, copy_on_copied, call);
}

static void copy_start(struct vfs_call *call)
{
    const struct source *source = call->state;
    vfs_resolve_destination(call, source->size, copy_now);
}

void vfs_copy(struct vfs_file *file, uint64_t offset, struct vfs_file *from, uint64_t from_offset,
              uint64_t size, vfs_done_fn *done, void *arg)
{
    assert(!op_none(&from->version));
    struct vfs_call *call = vfs_file_call_new(file, done, arg);
    struct source *source = call->state = arena_alloc(&call->arena, sizeof *source);
    *source = (struct source){.file = from, .offset = from_offset, .size = size};
    call->offset = offset;
    vfs_call_start(call, copy_start);
}
