/* xattr_list: the extended attributes of one file, encoded as a list that is sorted by name.
 *
 *     u8 size of the name   u32 size of the value   name   value
 *
 * Numbers are little-endian, and names are non-empty and unique. An empty list has no bytes, and
 * equal attributes always have the same encoding. A regular file stores the list in its file
 * record. Directories, symlinks and special files store it in the `extra` of their entry, whose
 * first byte gives the format: 1 for forwarding pointers (identity/forwarding_pointers.c), 2 for
 * extended attributes. */
#ifndef TOYSTORE_FS_STORE_XATTR_LIST_H
#define TOYSTORE_FS_STORE_XATTR_LIST_H

#include "base/blob.h"

/* Limits and errors are those of Linux and of ext4. */
enum { XATTR_NAME_SIZE_MAX = 255, XATTR_VALUE_SIZE_MAX = 64 * 1024 };

/* Holds the ETag of a file's contents. Any change of the contents removes it. */
#define XATTR_ETAG "user.s3.etag"
/* Marks an unfinished multipart upload, and holds its object's key. */
#define XATTR_UPLOAD_KEY "user.s3.key"
/* Ties a file to an object version, and sets FLAG_VERSIONED (rules/hidden_bucket_dirs.h). Any
 * change of the contents removes both, and all attributes whose names begin like this. */
#define XATTR_VERSION "toystore.version"
/* On a restored or mirrored file: the origin of the file that it copies
 * (vfs/vfs_content_fingerprint.h). Any change of the contents removes it. */
#define XATTR_ORIGIN "toystore.origin"
/* On an annex (hidden directory of S3 object versions) that counts as usage: its owner's key
 * prefix. */
#define XATTR_ANNEX_OWNER "toystore.owner"

/* These functions also accept invalid lists, and stop at the first malformed attribute. */

/* Returns true if the list has an attribute with this name. */
bool xattr_has(struct slice xattrs, const char *name);

/* Finds an attribute's value, which is borrowed from `xattrs`. Returns 0 or -ENODATA. */
int xattr_get(struct slice xattrs, struct slice name, struct slice *ret_value);

/* Finds the next attribute whose name begins with `prefix`, and advances `*xattrs` past it. Returns
 * false if there is none. */
bool xattr_next(struct slice *xattrs, const char *prefix, struct slice *ret_name,
                struct slice *ret_value);

/* Builds a new list with the attribute set. `flags` are those of setxattr(2). Errors: -EEXIST with
 * XATTR_CREATE, -ENODATA with XATTR_REPLACE, -ERANGE for a name that is empty or too long, -E2BIG
 * for a value that is too large for Linux, -ENOSPC if the list would be too large, -EINVAL for
 * other flags. */
int xattr_set(struct slice xattrs, struct slice name, struct slice value, int flags,
              struct blob **ret_xattrs);
/* Builds a new list without the attribute. Returns 0 or -ENODATA. */
int xattr_remove(struct slice xattrs, struct slice name, struct blob **ret_xattrs);

/* Returns the names as listxattr(2) does, each terminated by a NUL. Leaves out those that begin
 * with "toystore.". */
struct blob *xattr_names(struct slice xattrs);

/* ---- entries without a file record, which store the list in their `extra` ---- */

/* Encodes a list of extended attributes as the metadata of a directory entry (seen.extra). Returns
 * NULL for an empty list. */
struct blob *xattr_to_extra(struct slice xattrs);
/* Returns the list of extended attributes in a directory entry's metadata `extra`, or an empty
 * slice if `extra` has another format. */
struct slice xattr_of_extra(struct slice extra);

#endif
