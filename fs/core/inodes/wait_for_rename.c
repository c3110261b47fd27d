/* wait_for_rename: pins files while this mount renames them. Between the rename's puts, the store
 * has the file at its old name, its new name or both, and the inode is updated only at the end. So
 * a read of those names is repeated after the rename, and an inline file is published only once it
 * has its new name, even if it is opened in between. */
#include "fs/core/inodes/inode.h"

void rename_pin(struct inode **ret, struct inode *inode)
{
    if (*ret || inode == NULL || inode->seen.kind == TOYSTORE_DIRECTORY)
        return;
    *ret = inode;
    inode_hold(inode);
    inode->pin.count++;
}

static void wake_waiters(void *arg)
{
    struct inode *inode = arg;
    if (!inode_is_pinned(inode))
        waitq_wake(&inode->pin.waiters, 0);
    inode_release(inode);
}

/* Releases the pin and the reference in *held, if any, and wakes the waiters after the last pin.
 * The waiters run from the event loop, because the caller may pin the file again at once. */
void rename_unpin(struct inode **held)
{
    struct inode *inode = *held;
    if (inode == NULL)
        return;
    *held = NULL;
    if (--inode->pin.count == 0 && !waitq_empty(&inode->pin.waiters))
        inode->fs->face.after(inode->fs->face.arg, 0, wake_waiters, inode);
    else
        inode_release(inode);
}

bool rename_pin_wait(struct inode *inode, waitq_fn *done, void *arg)
{
    if (inode == NULL || !inode_is_pinned(inode))
        return false;
    waitq_add(&inode->pin.waiters, done, arg);
    return true;
}
