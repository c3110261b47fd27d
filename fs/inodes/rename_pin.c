/* rename_pin: pins files while this mount renames them. Between the rename's puts, the store has
 * the file at its old name, its new name or both, and the inode is updated only at the end. So a
 * read of those names is repeated after the rename, and an inline file is published only once it
 * has its new name, even if it is opened in between. */
#include "inodes/inode.h"

enum { RETRY_MS = 1 };

static void update_content_flag(const struct inode *inode)
{
    if (inode->content)
        inode->content->moving = inode->moving > 0;
}

void rename_pin(struct inode **ret, struct inode *inode)
{
    if (*ret || inode == NULL || inode->seen.kind == TOYSTORE_DIRECTORY)
        return;
    *ret = inode;
    inode_hold(inode);
    inode->moving++;
    update_content_flag(inode);
}

void rename_unpin(struct inode **held)
{
    struct inode *inode = *held;
    if (inode == NULL)
        return;
    *held = NULL;
    inode->moving--;
    update_content_flag(inode);
    inode_release(inode);
}

bool rename_pin_wait(const struct inode *inode, void (*again)(void *arg), void *arg)
{
    if (inode == NULL || inode->moving == 0)
        return false;
    inode->fs->face.after(inode->fs->face.arg, RETRY_MS, again, arg);
    return true;
}
