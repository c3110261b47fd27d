/* The extents of an open file; see vfs_extents.h. */
#include "vfs/vfs_extents.h"

#include "vfs/vfs_priv.h"

const struct toystore_op *vfs_file_id(const struct vfs_file *file)
{
    return &vfs_content(file)->file;
}

int vfs_extent_at(struct vfs_file *file, uint64_t offset, struct vfs_extent *ret)
{
    const struct image *view = &vfs_content(file)->view;
    struct file_range rest = {offset, view->attributes.size};
    struct extent piece;
    enum find_result result = extent_map_find(&view->extents, rest, &file->access.pages, &piece);
    if (result == FIND_UNKNOWN)
        return -EAGAIN;
    if (result == FIND_FOUND)
        *ret = (struct vfs_extent){.offset = piece.offset,
                                   .size = piece.size,
                                   .chunk = piece.segment->chunk,
                                   .start = piece.start,
                                   .checksum = segment_checksum(piece.segment)};
    page_hold_free(&file->access.pages);
    return result == FIND_FOUND;
}

struct extents_call {
    struct vfs_call call;
    struct vfs_file *file;
    /* Byte range whose extent pages to fetch, besides those already missed. */
    struct file_range range;
};

static void extents_continue(void *arg, int error)
{
    struct extents_call *op = arg;
    struct content *content = vfs_content(op->file);
    struct content_access *access = &op->file->access;
    if (error == 0 && !op_equal(&op->file->version, content_op(content)))
        error = -ESTALE;
    if (error == 0)
        extent_map_cover(&content->view.extents, op->range, &access->pages);
    if (error == 0 && page_hold_lacks(&access->pages))
        content_fetch_pages(content, access, extents_continue, op);
    else
        vfs_finish(&op->call, error);
}

static void extents_start(struct vfs_call *call)
{
    extents_continue(container_of(call, struct extents_call, call), 0);
}

static void extents_call_start(struct vfs_file *file, struct file_range range, vfs_done_fn *done,
                               void *arg)
{
    struct extents_call *op = base_alloc(sizeof *op);
    vfs_call_init(&op->call, NULL, file->vfs, (struct vfs_path){0}, done, arg);
    op->file = file;
    op->range = range;
    vfs_call_start(&op->call, extents_start);
}

void vfs_fetch_extents(struct vfs_file *file, vfs_done_fn *done, void *arg)
{
    extents_call_start(file, (struct file_range){0, 0}, done, arg);
}

void vfs_load_extents(struct vfs_file *file, vfs_done_fn *done, void *arg)
{
    extents_call_start(file, (struct file_range){0, UINT64_MAX}, done, arg);
}
