/* open_file_handle: the state of one open of a file: its operations so far, and the failures
 * reported to it. */
#include "fs/core/inodes/inode.h"

#include <stdlib.h>

struct handle *handle_new(struct inode *inode, int flags)
{
    pool_handle id;
    struct handle *handle = pool_new(&inode->fs->inodes->handles, &id);
    if (handle == NULL)
        return NULL;
    *handle = (struct handle){.id = id, .inode = inode, .flags = flags};
    inode_hold(inode);
    return handle;
}

struct handle *handle_get(const struct fs *fs, uint64_t id)
{
    return pool_get(&fs->inodes->handles, id);
}

/* close(2) does not wait for RELEASE, so only FLUSH shows in time that the file may be closed. */
struct handle *handle_of_creator(const struct inode *inode, uint32_t thread)
{
    struct handle *handle = inode->creator != 0 ? handle_get(inode->fs, inode->creator) : NULL;
    bool is_open = handle != NULL && handle_writable(handle) && !handle->flushed;
    return is_open && thread != 0 && handle->pid == thread ? handle : NULL;
}

void handle_count_paged(const struct handle *handle, int count)
{
    struct inode *inode = handle->inode;
    if (handle->direct)
        return;
    inode->paged_opens += (unsigned)count;
    if ((handle->flags & O_ACCMODE) == O_RDWR)
        inode->mappers += (unsigned)count;
    if (count < 0) /* its open has returned */
        inode->kernel.is_emptying = false;
}

void handle_free(struct fs *fs, struct handle *handle)
{
    struct inode *inode = handle->inode;
    struct content *content = handle->content;
    if (content) {
        content_count_handles(content, -handle_writable(handle), -handle->reading);
        handle_count_paged(handle, -1);
        content_unref(content);
    }
    if (inode->control == CONTROL_REPORT && handle->text && --inode->report_opens == 0)
        inode->seen.attributes.size = 0;
    free(handle->text);
    pool_delete(&fs->inodes->handles, handle->id);
    inode_release(inode);
}

/* Returns true if closing the handle must publish the file's content. A handle that changed nothing
 * must not publish content that another handle is still replacing. */
bool handle_close_publishes(const struct handle *handle)
{
    return handle->written || handle->truncates || handle->made ||
           (handle_writable(handle) && !handle->content->replacing);
}

/* ---- background failures ---- */

int handle_result(const struct handle *handle, int error, bool whole)
{
    if (handle == NULL || error < 0)
        return error;
    const struct content *content = handle->content;
    bool unreported = handle->failures_told != content->failures;
    return unreported && (whole || handle->written || handle->has_deferred) ? content->failure : 0;
}

int handle_mark_reported(struct handle *handle, int error)
{
    if (handle && error < 0)
        handle->failures_told = handle->content->failures;
    return error;
}

int handle_failure(const struct handle *handle)
{
    if (handle->lock_lost)
        return -EIO;
    return handle_result(handle, content_lose_failed(handle->content), false);
}

void handle_leave_changes(struct handle *handle)
{
    struct content *content = handle->content;
    if (!handle->unconfirmed)
        return;
    handle->unconfirmed = false;
    if (handle->failures_told != content->failures)
        content_report_loss(content, content->failure);
    if (content_dirty(content))
        content_note_unwatched(content);
}
