/* Handles of files; see vfs_handle.h. A handle is the FILEID and the last known key of the file's
 * entry. That of the root is empty. */
#include "vfs/vfs_handle.h"

#include "fs/core/identity/find_by_id.h"
#include "vfs/vfs_priv.h"

struct handle_call {
    struct vfs_call call;
    struct toystore_op file;
    unsigned how; /* FIND_ flags for the search of vfs_locate() */
};

void vfs_handle_of(const struct vfs_node *node, struct buf *out)
{
    const struct inode *inode = vfs_inode(node);
    struct slice key = inode_key(inode);
    if (node->id == FS_ROOT)
        return;
    buf_append(out, &inode->seen.file, sizeof inode->seen.file);
    buf_append(out, key.data, key.size);
}

static void handle_on_entry(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    if (answer->error == 0) {
        vfs_node_set(&call->node, vfs_node_new(&call->vfs->root, answer->node));
        vfs_describe(call, call->node);
    }
    vfs_finish(call, answer->error);
}

static void handle_on_found(void *arg, int error, struct slice key, const struct seen *seen)
{
    struct vfs_call *call = arg;
    if (error < 0 || key.size == 0) {
        vfs_finish(call, error < 0 ? error : -ENOENT);
        return;
    }
    struct inode *inode = inode_for(call->vfs->fs, 0, key, seen);
    answer_entry(inode, handle_on_entry, call);
    inode_release(inode);
}

static void handle_start(struct vfs_call *call)
{
    const struct handle_call *search = container_of(call, struct handle_call, call);
    find_by_id(call->vfs->fs, &search->file, call->key, 0, handle_on_found, call);
}

void vfs_stat_handle(struct vfs *vfs, struct slice handle, vfs_done_fn *done, void *arg)
{
    if (handle.size == 0) {
        vfs_stat(vfs, (struct vfs_path){0}, done, arg);
        return;
    }
    struct handle_call *search = base_alloc(sizeof *search);
    assert(handle.size >= sizeof search->file);
    struct slice key =
        slice_of(handle.data + sizeof search->file, handle.size - sizeof search->file);
    vfs_call_init(&search->call, NULL, vfs, (struct vfs_path){0}, done, arg);
    memcpy(&search->file, handle.data, sizeof search->file);
    search->call.key = slice_of(vfs_text(&search->call, key), key.size);
    vfs_call_start(&search->call, handle_start);
}

static void locate_on_found(void *arg, int error, struct slice key, const struct seen *seen)
{
    struct vfs_call *call = arg;
    call->result.bytes = slice_of(vfs_text(call, key), key.size);
    call->result.attr.st_nlink = seen->links;
    vfs_finish(call, error);
}

static void locate_start(struct vfs_call *call)
{
    const struct handle_call *search = container_of(call, struct handle_call, call);
    find_by_id(call->vfs->fs, &search->file, call->key, search->how, locate_on_found, call);
}

void vfs_locate(struct vfs *vfs, const struct toystore_op *file, mode_t kind, struct slice key,
                vfs_done_fn *done, void *arg)
{
    struct handle_call *search = base_alloc(sizeof *search);
    vfs_call_init(&search->call, NULL, vfs, (struct vfs_path){0}, done, arg);
    search->file = *file;
    search->how = S_ISREG(kind) && key.size > 0 ? FIND_IN_DIRECTORY : 0;
    search->call.key = slice_of(vfs_text(&search->call, key), key.size);
    vfs_call_start(&search->call, locate_start);
}
