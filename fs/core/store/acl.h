/* acl: POSIX access control lists, in the kernel's format for extended attributes.
 *
 * With -o acl the kernel enforces them. The file system keeps a file's ACL and its permission bits
 * consistent; each function below handles one way in which either changes.
 *
 * Without -o acl the kernel enforces only the mode, whose stored group bits are the ACL's mask.
 * Such a mount shows the *reduced mode* of acl_as_mode(), and a chmod through it refers to that
 * mode. */
#ifndef TOYSTORE_FS_STORE_ACL_H
#define TOYSTORE_FS_STORE_ACL_H

#include "base/blob.h"

#define ACL_ACCESS  "system.posix_acl_access"
#define ACL_DEFAULT "system.posix_acl_default" /* inherited ACL; directories only */

/* Returns the ACL_ACCESS in a list of extended attributes (xattr_list.h), or an empty slice. */
struct slice acl_access_in(struct slice xattrs);

/* Computes the mode and ACL of a new entry. `default_acl` is its directory's ACL_DEFAULT, or empty.
 * `mode` is the requested mode on input and the actual mode on output; the umask applies only
 * without a default ACL. Returns the entry's ACL_ACCESS, which the caller owns, or NULL if it needs
 * none. A new directory also inherits ACL_DEFAULT unchanged, and a symlink inherits nothing. */
struct blob *acl_inherit(struct slice default_acl, uint32_t umask, uint32_t *mode);

/* Returns a file's ACL_ACCESS after a chmod to `mode`. The caller owns the result. */
struct blob *acl_chmod(struct slice access_acl, uint32_t mode);

/* Like acl_chmod(), for a caller that cannot see ACLs, and has seen `old_mode` only as
 * acl_as_mode() reduces it. `mode` is the requested mode on input, and the mode to store on output.
 * The ACL may lose entries.
 *
 * The owner, the group and others get the requested bits. Named users and groups keep only the
 * rights that the group or others get. They gain no permission that the requested mode, or their
 * entry, withholds from them. */
struct blob *acl_chmod_reduced(struct slice access_acl, uint32_t old_mode, uint32_t *mode);

/* Updates `mode` to match a new ACL_ACCESS. Returns 1 if the ACL must be stored, 0 if it is
 * equivalent to the mode and the attribute is to be removed, or -EINVAL if it is malformed. */
int acl_set_access(struct slice access_acl, uint32_t *mode);

/* In the next three functions, `access_acl` is empty for a file that has only its `mode`. */

/* Returns the permissions (0 to 7) that a directory gives to every user who may search it, apart
 * from its owner. */
uint32_t acl_of_all_searchers(struct slice access_acl, uint32_t mode);

/* Returns a mode that, without the ACL, gives no user more than `mode` does with it. */
uint32_t acl_as_mode(struct slice access_acl, uint32_t mode);

/* Limits the permissions in `*wanted` to those of a directory, for a new entry with the same owner
 * and group. Returns the entry's ACL_ACCESS, which the caller owns, or NULL if it needs none. */
struct blob *acl_limit(struct slice access_acl, uint32_t mode, uint32_t *wanted);

/* Returns true if `acl` is well formed. ACL_DEFAULT may be set only to such a value. */
bool acl_valid(struct slice acl);

#endif
