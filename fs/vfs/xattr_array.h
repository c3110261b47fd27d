/* Helpers that free const pointers and copied arrays of extended attributes, and search the
 * latter. */
#ifndef TOYSTORE_FS_VFS_XATTR_ARRAY_H
#define TOYSTORE_FS_VFS_XATTR_ARRAY_H

#include "base/map.h"
#include "vfs/vfs.h"

/* Like free(), for a const pointer, such as those in copies of the structs of vfs.h. */
void free_const(const void *pointer);
/* Returns the extended attribute `name` among `xattrs`, or NULL. */
const struct vfs_xattr *xattrs_find(const struct vfs_xattr *xattrs, size_t count, const char *name);
void xattrs_free(struct vfs_xattr *xattrs, size_t count);
#endif
