/* Reads the permissions of the parent directories of a tree that is mirrored, backed up or
 * restored, so that its copy grants no extra access (unsearchable_parent_dirs.h). The functions
 * return 0 or a negative errno, and `call` then has the cause. */
#ifndef TOYSTORE_FS_CLIENT_ACCESS_PARENT_PERMISSIONS_H
#define TOYSTORE_FS_CLIENT_ACCESS_PARENT_PERMISSIONS_H

#include "client/access/unsearchable_parent_dirs.h"
#include "client/files/blocking_store_io.h"

/* Updates `barriers` with one directory's permissions: barriers_add() or
 * barriers_remove_implied(). */
typedef void barriers_change_fn(struct barriers *barriers, const struct stat *attr,
                                struct slice acl);

/* Reads `path` with its extended attributes into `call`. Returns 0 or a negative errno. */
int access_inspect(struct store_io *io, const char *path, struct reply *call);
/* Returns the access ACL among the extended attributes, or an empty slice. */
struct slice access_acl_among(const struct vfs_xattr *xattrs, size_t count);
/* Returns a copy of the array `xattrs`, sorted by name, with `acl` as the access ACL unless that is
 * empty. The caller frees the array, whose items are borrowed. */
struct vfs_xattr *access_acl_replace(const struct vfs_xattr *xattrs, size_t *count,
                                     struct slice acl);

/* Calls `change` for each directory above `path`, from the root down. */
int parents_visit(struct store_io *io, const char *path, barriers_change_fn *change,
                  struct barriers *barriers, struct reply *call);
/* Protects a copy at `path` when the permissions of the directories above its source are unknown,
 * for the reason `cause`. Creates the copy's parent, if missing, with access for root alone, and
 * prints a warning. */
int parents_make_private(struct store_io *io, const char *path, const char *cause,
                         struct reply *call);
/* Prints that the copy at `path` has narrower permissions than its source. */
void parents_announce_narrowed(const char *path);

#endif
