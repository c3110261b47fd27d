/* kernel_dir_dentries: tracks the dentry (parent node and key) under which the kernel caches each
 * directory.
 *
 * The kernel allows one dentry per directory inode, and moves it if a lookup returns the node
 * elsewhere. That move fails with ESTALE while any rename between two parents is in progress. So we
 * return each directory node at one dentry only, which only a rename by this mount changes. A
 * directory that another mount has moved gets a second node, with the same entries. So does each
 * directory below it, if a process still works below the old one.
 *
 * When a name is removed or replaced, the kernel marks the directory at that dentry as dead, and no
 * more files can be created in it. If another mount has moved that directory since the lookup, the
 * request fails with ESTALE and the kernel repeats the lookup. */
#include "fs/core/inodes/inode.h"

#include "base/hash.h"

static struct slice dentry_slice(const struct dir_dentry *dentry)
{
    return slice_of(dentry, sizeof *dentry);
}

struct inode *dir_dentry_get(struct fs *fs, uint64_t parent, struct slice key)
{
    struct dir_dentry dentry = {parent, hash64(key)};
    return map_get(&fs->inodes->by_place, dentry_slice(&dentry));
}

void dir_dentry_clear(struct inode *inode)
{
    struct slice dentry = dentry_slice(&inode->told_at);
    if (map_get(&inode->fs->inodes->by_place, dentry) == inode)
        map_remove(&inode->fs->inodes->by_place, dentry);
}

void dir_dentry_set(struct inode *inode, uint64_t parent, struct slice key)
{
    inode->shown = true;
    if (dir_dentry_get(inode->fs, parent, key) == inode)
        return;
    dir_dentry_clear(inode);
    inode->told_at = (struct dir_dentry){parent, hash64(key)};
    map_put(&inode->fs->inodes->by_place, dentry_slice(&inode->told_at), inode);
}

void dir_dentry_note_lookup(struct fs *fs, uint64_t parent, struct slice key,
                            const struct inode *found)
{
    struct inode *cached = dir_dentry_get(fs, parent, key);
    if (cached)
        cached->shown = cached == found;
}

uint64_t dir_dentry_current_node(struct fs *fs, uint64_t parent, struct slice key)
{
    const struct inode *cached = dir_dentry_get(fs, parent, key);
    return cached && cached->shown ? cached->id : 0;
}

bool dir_dentry_is_stale(struct fs *fs, uint64_t node, const struct seen *seen)
{
    const struct inode *inode = node ? inode_get(fs, node) : NULL;
    return inode && !inode_is(inode, seen);
}
