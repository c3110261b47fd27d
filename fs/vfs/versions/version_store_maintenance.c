/* Helpers for commands that measure, check and repair object versions; see
 * version_store_maintenance.h. */
#include "vfs/versions/version_store_maintenance.h"

#include "fs/core/chunks/hard_links.h"
#include "fs/core/store/xattr_list.h"
#include "vfs/versions/object_key_call_state.h"

#include "wire/file_pieces.h"

struct vfs_node *versions_parent(const struct vfs_node *directory)
{
    return directory->parent;
}

char *versions_path_between(const struct vfs_node *ancestor, const struct vfs_node *directory)
{
    struct buf path = {0};
    const struct vfs_node *above = ancestor ? ancestor : &directory->vfs->root;
    while (above != directory) {
        const struct vfs_node *next = directory;
        while (next->parent != above)
            next = next->parent;
        struct slice name = key_last_of(inode_key(vfs_inode(next)));
        buf_append(&path, "/", path.size > 0);
        buf_append(&path, name.data, name.size);
        above = next;
    }
    char *text = base_string(buf_slice(&path));
    buf_free(&path);
    return text;
}

static bool stamp_among(struct slice xattrs, struct version_stamp *ret)
{
    struct slice value;
    return xattr_get(xattrs, slice_str(XATTR_VERSION), &value) == 0 &&
           version_stamp_decode(value, ret);
}

char *versions_describe_data(const struct vfs_node *file, struct object_version *ret)
{
    const struct seen *seen = &vfs_inode(file)->seen;
    struct version_stamp stamp;
    if (!stamp_among(vfs_xattrs_of(seen), &stamp))
        return NULL;
    int64_t created_ns = seen->attributes.mtime_ns;
    *ret = (struct object_version){.id = stamp.id,
                                   .order = created_ns > 0 ? (uint64_t)created_ns : 1,
                                   .created_ns = created_ns,
                                   .size = seen->attributes.size,
                                   .identity = stamp.identity};
    version_labels_apply(vfs_xattrs_of(seen), ret);
    return base_string(stamp.key);
}

struct discard_call {
    struct vfs_call call;
    struct toystore_op file;
    bool writer_runs;
};

static void discard_on_settled(void *arg, int error, unsigned names)
{
    struct vfs_call *call = arg;
    call->result.size = error == 0 && names == 0;
    vfs_finish(call, error == -ENOENT ? 0 : error);
}

static void discard_on_read(void *arg, const struct toystore_result *result)
{
    struct discard_call *discard = arg;
    struct vfs_call *call = &discard->call;
    struct file_pieces pieces;
    struct version_stamp stamp;
    if (result->status != TOYSTORE_OK || result->version_count == 0)
        discard_on_settled(call, error_of(result), 1);
    else if (file_pieces_open(slice_from(result->versions[0].value), &pieces) != 0 ||
             !stamp_among(pieces.xattrs, &stamp) ||
             (discard->writer_runs && op_none(&stamp.identity)))
        vfs_finish(call, 0);
    else
        links_settle(call->vfs->fs, &discard->file, slice_of(NULL, 0), discard_on_settled, call);
}

static void discard_start(struct vfs_call *call)
{
    struct discard_call *discard = container_of(call, struct discard_call, call);
    links_get(call->vfs->fs, &discard->file, 1, discard_on_read, discard);
}

void versions_discard(struct vfs *vfs, struct toystore_op file, bool writer_runs, vfs_done_fn *done,
                      void *arg)
{
    struct discard_call *discard = base_alloc(sizeof *discard);
    vfs_call_init(&discard->call, NULL, vfs, (struct vfs_path){0}, done, arg);
    discard->file = file;
    discard->writer_runs = writer_runs;
    vfs_call_start(&discard->call, discard_start);
}
