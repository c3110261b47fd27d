/* parent_update_and_inherit: updates a directory after a change of its entries, and derives the
 * attributes that a new entry inherits from it. */
#include "fs/core/inodes/inode.h"
#include "fs/core/inodes/snapshot_exclusion.h"
#include "fs/core/store/acl.h"
#include "fs/core/store/xattr_list.h"

#include "rules/key.h"

bool directory_step_up(struct fs *fs, struct slice *prefix)
{
    const struct inode *inode = directory_at(fs, *prefix);
    struct slice key = inode ? inode_key(inode) : *prefix;
    if (prefix->size == 0 || (inode == NULL && key_has_prefix(key, KEY_DIRS)))
        return false;
    if (inode != NULL && inode->destination != NULL)
        *prefix = blob_slice(inode->destination);
    else if (inode == NULL || xattr_get(xattr_of_extra(blob_slice(inode->seen.extra)),
                                        slice_str(XATTR_ANNEX_OWNER), prefix) < 0)
        *prefix = key_parent_of(key);
    return true;
}

void parent_changed(struct fs *fs, struct slice key, int64_t at_ns)
{
    struct slice directory = key_parent_of(key);
    const struct inode *inode = directory_at(fs, directory);
    /* A time that is still ahead was noted before the clock was set back. */
    if (inode == NULL || at_ns > inode->times_set_ns || inode->times_set_ns > fs_wall_ns(fs))
        dir_times_update(fs, directory, at_ns, inode ? &inode->seen.attributes : NULL);
    unsynced_note(fs, key);
}

static struct slice acl_of(const struct inode *directory, const char *name)
{
    struct slice acl = {0}, xattrs = xattr_of_extra(blob_slice(directory->seen.extra));
    return xattr_get(xattrs, slice_str(name), &acl) == 0 ? acl : slice_of(NULL, 0);
}

/* Returns true if an entry with `mode` would give a user who may search `parent` a permission that
 * `parent` does not give that user. */
static bool would_widen(const struct inode *parent, uint32_t mode)
{
    uint32_t common =
        acl_of_all_searchers(acl_of(parent, ACL_ACCESS), parent->seen.attributes.mode);
    return ((mode >> 3 | mode) & S_IRWXO & ~common) != 0;
}

/* Decides the owner, group and mode in `entry`, which has the caller's on input. Returns its access
 * ACL, or NULL.
 *
 * An entry whose mode no user has stated never widens access. A default ACL says what it may give,
 * and is meant for the directory's group. Without one, the directory's own permissions are the
 * limit. They hold for the same users only together with its owner, group and access ACL: the group
 * bits of its mode may be a mask. */
static struct blob *decide_access(const struct inode *parent, struct fs_caller caller,
                                  struct toystore_attributes *entry)
{
    const struct toystore_attributes *above = &parent->seen.attributes;
    struct slice defaults = acl_of(parent, ACL_DEFAULT);
    bool follows = caller.creator == FS_CREATOR_PARENT;
    if (follows)
        entry->mode &= above->mode | S_IFMT;
    struct blob *access = acl_inherit(defaults, caller.umask, &entry->mode);
    if (caller.creator == FS_CREATOR_USER)
        return access;
    follows = follows || (defaults.size == 0 && would_widen(parent, entry->mode));
    if (follows)
        entry->uid = above->uid;
    if (follows || defaults.size > 0)
        entry->gid = above->gid;
    if (!follows || defaults.size > 0)
        return access;
    /* A sticky directory lets its writers add files, but not replace those of others. */
    if ((above->mode & S_ISVTX) && !S_ISDIR(entry->mode))
        entry->mode &= ~(uint32_t)(S_IWGRP | S_IWOTH);
    return acl_limit(acl_of(parent, ACL_ACCESS), above->mode, &entry->mode);
}

/* Applies decide_access() to `entry`. Returns its ACLs as extended attributes, or NULL. */
static struct blob *inherited(const struct inode *parent, struct fs_caller caller,
                              struct toystore_attributes *entry)
{
    struct slice defaults = acl_of(parent, ACL_DEFAULT);
    struct blob *xattrs = NULL, *with_default = NULL;
    if (S_ISLNK(entry->mode))
        return NULL;
    struct blob *access = decide_access(parent, caller, entry);
    if (access)
        xattr_set(slice_of(NULL, 0), slice_str(ACL_ACCESS), blob_slice(access), 0, &xattrs);
    blob_unref(&access);
    if (defaults.size == 0 || !S_ISDIR(entry->mode) ||
        xattr_set(blob_slice(xattrs), slice_str(ACL_DEFAULT), defaults, 0, &with_default) < 0)
        return xattrs;
    blob_unref(&xattrs);
    return with_default;
}

struct toystore_attributes fresh_attributes(struct inode *parent, mode_t mode,
                                            struct fs_caller caller, struct blob **ret_xattrs)
{
    struct fs *fs = parent->fs;
    const struct toystore_attributes *above = &parent->seen.attributes;
    int64_t now_ns = fs_wall_ns(fs);
    struct toystore_attributes attributes = {.mode = mode,
                                             .uid = caller.uid,
                                             .gid = caller.gid,
                                             .atime_ns = now_ns,
                                             .mtime_ns = now_ns,
                                             .ctime_ns = now_ns,
                                             .file = fs->face.op_new(fs->face.arg)};
    *ret_xattrs = inherited(parent, caller, &attributes);
    if (above->mode & S_ISGID) {
        attributes.gid = above->gid;
        if (S_ISDIR(mode))
            attributes.mode |= S_ISGID;
    }
    transient_inherit(parent, &attributes, ret_xattrs);
    return attributes;
}
