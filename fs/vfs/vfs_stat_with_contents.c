/* vfs_inspect(): the attributes, extended attributes and small contents of one version of a file.
 * A lookup has already read all of this, except for the contents; only they need the file open. */
#include "fs/core/store/xattr_list.h"
#include "vfs/vfs_priv.h"

#include "wire/file_pieces.h"

static_assert((int)VFS_SMALL_MAX == (int)INLINE_SIZE_MAX, "a small file costs no extra request");

struct slice vfs_xattrs_of(const struct seen *seen)
{
    struct file_pieces pieces;
    if (seen->kind != TOYSTORE_REFERENCE)
        return xattr_of_extra(blob_slice(seen->extra));
    return file_pieces_open(blob_slice(seen->value), &pieces) == 0 ? pieces.xattrs
                                                                   : slice_of(NULL, 0);
}

void vfs_describe_xattrs(struct vfs_call *call, struct slice list)
{
    call->result.count = 0;
    if (list.size == 0)
        return;
    list = arena_copy(&call->arena, list);
    struct blob *all = xattr_names(list);
    struct slice names = arena_copy(&call->arena, blob_slice(all));
    blob_unref(&all);
    size_t most = 0;
    for (size_t i = 0; i < names.size; i++)
        most += names.data[i] == '\0';
    struct vfs_xattr *xattrs = arena_alloc(&call->arena, (most + 1) * sizeof *xattrs);
    while (names.size > 0) {
        struct vfs_xattr *xattr = &xattrs[call->result.count];
        xattr->name = vfs_names_pop(&names);
        call->result.count += xattr_get(list, slice_str(xattr->name), &xattr->value) == 0;
    }
    call->result.xattrs = xattrs;
}

const struct slice *vfs_xattr_find(const struct vfs_result *result, const char *name)
{
    for (size_t i = 0; i < result->count; i++)
        if (strcmp(result->xattrs[i].name, name) == 0)
            return &result->xattrs[i].value;
    return NULL;
}

struct inspection {
    struct vfs_call call;
    bool keeps_open;
    struct vfs_file *file;
};

static struct inspection *inspection_of(struct vfs_call *call)
{
    return container_of(call, struct inspection, call);
}

static void inspect_end(struct vfs_call *call, int error)
{
    struct inspection *inspection = inspection_of(call);
    if (error == 0 && inspection->keeps_open)
        call->result.file = inspection->file;
    else
        vfs_close(inspection->file);
    inspection->file = NULL;
    vfs_finish(call, error);
}

static void inspect_on_read(void *arg, const struct vfs_result *result)
{
    inspect_end(arg, result->error);
}

static void inspect_on_opened(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    if (answer->error < 0) {
        vfs_finish(call, answer->error);
        return;
    }
    struct vfs_file *file = inspection_of(call)->file = vfs_file_new(call->node, answer->handle);
    const struct image *view = &vfs_content(file)->view;
    uint64_t size = view->attributes.size;
    vfs_describe(call, call->node);
    vfs_describe_xattrs(call, blob_slice(view->xattrs));
    file->version = call->result.version;
    vfs_file_reaches(file, size);
    call->result.bytes = slice_of(NULL, 0);
    if (size > VFS_SMALL_MAX) {
        inspect_end(call, 0);
        return;
    }
    uint8_t *contents = arena_alloc(&call->arena, size + 1);
    call->result.bytes = slice_of(contents, size);
    if (extent_map_in_memory(&view->extents)) {
        extent_map_copy_bytes(&view->extents, 0, contents, size);
        inspect_end(call, 0);
    } else {
        vfs_read(file, 0, contents, size, inspect_on_read, call);
    }
}

static void inspect_found(struct vfs_call *call)
{
    const struct inspection *inspection = inspection_of(call);
    const struct inode *inode = vfs_inode(call->node);
    const struct seen *seen = &inode->seen;
    bool described = !inspection->keeps_open && seen->attributes.size > VFS_SMALL_MAX &&
                     seen->kind == TOYSTORE_REFERENCE && seen->value && inode->content == NULL;
    if (vfs_kind(call->node) == S_IFREG && !described) {
        fs_open(call->vfs->fs, call->node->id, O_RDONLY, vfs_caller, inspect_on_opened, call);
        return;
    }
    call->result.bytes = slice_of(NULL, 0);
    vfs_describe(call, call->node);
    vfs_describe_xattrs(call, vfs_xattrs_of(seen));
    vfs_finish(call, 0);
}

static void inspect_on_revalidated(void *arg, int error, const struct seen *seen)
{
    struct vfs_call *call = arg;
    if (error == 0)
        inode_cache_reply(vfs_inode(call->node), seen);
    if (error == 0 || (error == -ENOENT && call->node->id == FS_ROOT))
        inspect_found(call);
    else
        vfs_finish(call, error);
}

static void inspect_on_walked(struct vfs_call *call)
{
    struct inode *inode = vfs_inode(call->node);
    if (call->dir && !inode->seen.listed) /* it was looked up just now */
        inspect_found(call);
    else
        inode_revalidate_attr(inode, 0, inspect_on_revalidated, call);
}

static void inspect(struct inspection wanted, struct vfs *vfs, struct vfs_path path,
                    vfs_done_fn *done, void *arg)
{
    struct inspection *inspection = base_copy(&wanted, sizeof wanted);
    vfs_call_init(&inspection->call, NULL, vfs, path, done, arg);
    vfs_call_start_at_path(&inspection->call, inspect_on_walked, false);
}

void vfs_inspect(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg)
{
    inspect((struct inspection){.keeps_open = false}, vfs, path, done, arg);
}

void vfs_inspect_open(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg)
{
    inspect((struct inspection){.keeps_open = true}, vfs, path, done, arg);
}
