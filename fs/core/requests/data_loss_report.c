/* data_loss_report: reports acknowledged changes that are lost, under the path that a user knows.
 */
#include "fs/core/requests/requests.h"

#include "rules/key.h"

#include <stdlib.h>

/* Returns the key of a file's name in place of that of its record or one of its chunks. */
static struct slice name_of(struct fs *fs, struct slice key)
{
    struct toystore_op file = op_to_public(key_file(key));
    const struct inode *inode = op_none(&file) ? NULL : inode_of_file(fs, &file);
    return inode != NULL && inode_key(inode).size > 0 ? inode_key(inode) : key;
}

/* Returns the path of `key`, which the caller frees. It begins with a key prefix if this mount has
 * forgotten a directory on the way. */
static struct blob *path_of(struct fs *fs, struct slice key)
{
    struct blob *below = blob_copy(key_name(key));
    struct slice prefix = key_parent(key);
    for (unsigned depth = 0; prefix.size > 0; depth++) {
        const struct inode *directory =
            depth < DIRECTORY_DEPTH_MAX ? directory_at(fs, prefix) : NULL;
        struct slice known = directory != NULL ? inode_key(directory) : slice_of(NULL, 0);
        struct buf path = {0};
        key_join(&path, known.size > 0 ? key_name(known) : prefix, blob_slice(below));
        blob_unref(&below);
        below = buf_take(&path);
        prefix = key_parent(known);
    }
    return below;
}

void lost_report(struct fs *fs, enum loss_cause cause, struct slice key, const char *reason)
{
    if (cause == LOSS_VANISHED)
        unsynced_lost(fs, key);
    if (fs->config.lost == NULL)
        return;
    struct blob *path = path_of(fs, name_of(fs, key));
    fs->config.lost(fs->config.arg, cause, blob_slice(path), reason);
    blob_unref(&path);
}

void fs_report_unpublished(struct fs *fs)
{
    struct handle *handle;
    POOL_EACH(handle, &fs->inodes->handles)
    {
        if (handle->content != NULL && !content_dirty(handle->content))
            handle_leave_changes(handle);
    }
    LIST_ITEMS (struct content, content, &fs->contents->all, link) {
        int error = content->outbox->failed;
        if (content_dirty(content))
            content_report_loss(content, error < 0 ? error : -ETIMEDOUT);
    }
}
