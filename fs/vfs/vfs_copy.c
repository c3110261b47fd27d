/* vfs_copy(): copy_file_range(2) between two open files, with the rules of vfs_read() for the
 * source and of vfs_write() for the target. */
#include "vfs/vfs_priv.h"

struct copy_call {
    struct vfs_write_call target;
    struct vfs_file *from;
    uint64_t from_offset, size;
    uint64_t stored_before; /* bytes stored in the target file before this copy */
};

static void copy_on_copied(void *arg, const struct fs_answer *answer)
{
    struct copy_call *copy = arg;
    struct vfs_call *call = &copy->target.call;
    struct vfs_file *file = copy->target.file;
    uint64_t stored = vfs_stored(file);
    file->written += stored - min_u64(stored, copy->stored_before);
    file->error = answer->error;
    if (file->error == 0 && !op_equal(&copy->from->version, content_op(vfs_content(copy->from))))
        file->error = -ESTALE;
    if (file->error == 0 && file->written > file->allowance)
        file->error = -EDQUOT;
    call->result.size = answer->size;
    vfs_finish(call, file->error);
}

static void copy_now(struct vfs_call *call)
{
    struct copy_call *copy = container_of(call, struct copy_call, target.call);
    struct vfs_file *file = copy->target.file;
    copy->stored_before = vfs_stored(file);
    vfs_file_reaches(file, file->written + copy->size);
    if (file->error < 0)
        vfs_finish(call, file->error);
    else
        fs_copy_range(
            (struct fs_position){copy->from->vfs->fs, copy->from->handle, copy->from_offset},
            (struct fs_position){call->vfs->fs, file->handle, copy->target.offset}, copy->size,
            vfs_caller, copy_on_copied, copy);
}

static void copy_start(struct vfs_call *call)
{
    struct copy_call *copy = container_of(call, struct copy_call, target.call);
    vfs_resolve_destination(&copy->target, copy->size, copy_now);
}

void vfs_copy(struct vfs_file *file, uint64_t offset, struct vfs_file *from, uint64_t from_offset,
              uint64_t size, vfs_done_fn *done, void *arg)
{
    assert(!op_none(&from->version));
    struct copy_call *copy = base_alloc(sizeof *copy);
    *copy = (struct copy_call){.target = {.file = file, .offset = offset},
                               .from = from,
                               .from_offset = from_offset,
                               .size = size};
    vfs_file_call_init(&copy->target.call, NULL, file, done, arg);
    vfs_call_start(&copy->target.call, copy_start);
}
