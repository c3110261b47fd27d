/* mode_from_acl: the mode that a mount without -o acl shows for a file with an ACL (store/acl.h).
 *
 * The ACL always comes from the same version as the mode, and costs no request. An inline file has
 * none. A directory or special file has it in its cached entry. Other files have it in their file
 * record, which the cache may drop, so the inode keeps the bits that this ACL withholds. */
#include "fs/core/inodes/inode.h"
#include "fs/core/store/acl.h"
#include "fs/core/store/xattr_list.h"

#include "wire/file_pieces.h"

static uint32_t withheld_by(struct slice xattrs, uint32_t mode)
{
    return mode & ~acl_as_mode(acl_access_in(xattrs), mode);
}

void reduced_mode_note_version(struct inode *inode, const struct seen *seen)
{
    struct file_pieces pieces;
    if (seen->kind != TOYSTORE_REFERENCE || !inode->fs->config.hides_acls)
        inode->acl_withheld = 0;
    else if (file_pieces_open(blob_slice(seen->value), &pieces) == 0)
        inode->acl_withheld = withheld_by(pieces.xattrs, seen->attributes.mode);
}

void reduced_mode_note_image(struct inode *inode, const struct image *image)
{
    inode->acl_withheld = withheld_by(blob_slice(image->xattrs), image->attributes.mode);
}

uint32_t inode_shown_mode(const struct inode *inode, const struct image *image)
{
    const struct seen *seen = &inode->seen;
    uint32_t mode = image ? image->attributes.mode : seen->attributes.mode;
    if (!inode->fs->config.hides_acls)
        return mode;
    if (image == NULL && seen->kind == TOYSTORE_REFERENCE)
        return mode & ~inode->acl_withheld;
    struct slice xattrs =
        image ? blob_slice(image->xattrs) : xattr_of_extra(blob_slice(seen->extra));
    return acl_as_mode(acl_access_in(xattrs), mode);
}

bool reduced_mode_is_listed(const struct fs *fs, const struct seen *seen)
{
    return !fs->config.hides_acls || seen->kind == TOYSTORE_FILE ||
           seen->kind == TOYSTORE_SYMLINK || (seen->attributes.mode & (S_IRWXG | S_IRWXO)) == 0;
}
