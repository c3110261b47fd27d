/* moving: files that this mount is renaming just now. Between the rename's puts the store shows
 * such a file at its old name, at its new one or at both, and what is known here follows only at
 * the end. So nobody else draws conclusions meanwhile: who looks at its names asks again behind the
 * rename, and a small file is published when it has its new name, also if it is opened in between.
 *
 * Enters from rename/, requests/lookup.c and inodes/refresh.c. */
#include "inodes/inode.h"

enum { PAUSE_MS = 1 };

static void tell_content(const struct inode *inode)
{
    if (inode->content)
        inode->content->moving = inode->moving > 0;
}

void inode_hold_name(struct inode **ret, struct inode *inode)
{
    if (*ret || inode == NULL || inode->seen.kind == TOYSTORE_DIRECTORY)
        return;
    *ret = inode;
    inode_hold(inode);
    inode->moving++;
    tell_content(inode);
}

void inode_let_name(struct inode **held)
{
    struct inode *inode = *held;
    if (inode == NULL)
        return;
    *held = NULL;
    inode->moving--;
    tell_content(inode);
    inode_release(inode);
}

bool inode_wait_moved(const struct inode *inode, void (*again)(void *arg), void *arg)
{
    if (inode == NULL || inode->moving == 0)
        return false;
    inode->fs->face.after(inode->fs->face.arg, PAUSE_MS, again, arg);
    return true;
}
