/* parent: updates a directory after a change of its entries, and derives the attributes that a new
 * entry inherits from it. */
#include "inodes/inode.h"
#include "inodes/transient.h"
#include "store/acl.h"
#include "store/xattr_list.h"

#include "rules/key.h"

bool directory_step_up(struct fs *fs, struct slice *prefix)
{
    const struct inode *inode = directory_at(fs, *prefix);
    struct slice key = inode ? inode_key(inode) : *prefix;
    if (prefix->size == 0 || (inode == NULL && key_has_prefix(key, KEY_DIRS)))
        return false;
    *prefix = key_parent_of(key);
    return true;
}

void parent_changed(struct fs *fs, struct slice key, int64_t at_ns)
{
    struct slice directory = key_parent_of(key);
    const struct inode *inode = directory_at(fs, directory);
    if (inode == NULL || at_ns > inode->times_set_ns)
        dir_times_update(fs, directory, at_ns, inode ? inode->seen.attributes.mtime_ns : 0);
    unsynced_note(fs, key);
}

/* Applies the parent's default ACL, or else the umask, to `*mode`. Returns the ACLs that the new
 * entry inherits, as extended attributes, or NULL. */
static struct blob *inherited(const struct inode *parent, uint32_t umask, uint32_t *mode)
{
    struct slice above = xattr_of_extra(blob_slice(parent->seen.extra)), acl = {0};
    struct blob *xattrs = NULL, *with_default = NULL;
    if (S_ISLNK(*mode))
        return NULL;
    if (xattr_get(above, slice_str(ACL_DEFAULT), &acl) < 0)
        acl = slice_of(NULL, 0);
    struct blob *access = acl_inherit(acl, umask, mode);
    if (access)
        xattr_set(slice_of(NULL, 0), slice_str(ACL_ACCESS), blob_slice(access), 0, &xattrs);
    blob_unref(&access);
    if (acl.size == 0 || !S_ISDIR(*mode) ||
        xattr_set(blob_slice(xattrs), slice_str(ACL_DEFAULT), acl, 0, &with_default) < 0)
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
    *ret_xattrs = inherited(parent, caller.umask, &mode);
    struct toystore_attributes attributes = {.mode = mode,
                                             .uid = caller.uid,
                                             .gid = caller.gid,
                                             .atime_ns = now_ns,
                                             .mtime_ns = now_ns,
                                             .ctime_ns = now_ns,
                                             .file = fs->face.op_new(fs->face.arg)};
    if (above->mode & S_ISGID) {
        attributes.gid = above->gid;
        if (S_ISDIR(mode))
            attributes.mode |= S_ISGID;
    }
    transient_inherit(parent, &attributes, ret_xattrs);
    return attributes;
}
