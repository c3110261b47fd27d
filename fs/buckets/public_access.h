/* Detects S3 buckets that allow anonymous reads, so that a restore or a mirror never publishes data
 * without a warning. */
#ifndef TOYSTORE_FS_BUCKETS_PUBLIC_ACCESS_H
#define TOYSTORE_FS_BUCKETS_PUBLIC_ACCESS_H

#include "client/client.h"
#include "vfs/vfs.h"

/* Returns the S3 bucket name if the directory `top`/`path` is at the top level of the store, and
 * otherwise NULL. The result is one of the arguments. */
const char *bucket_name_at(const char *top, const char *path);
/* Returns true for the extended attributes that hold a bucket's ACL and policy. */
bool bucket_xattr_grants_access(const char *name);
/* Returns true if the ACL or policy in `xattrs` allows anonymous reads in the bucket `name`. */
bool bucket_is_public(const char *name, const struct vfs_xattr *xattrs, size_t count);
/* Prints that the bucket is public, and how to change that. */
void bucket_announce_public(const char *name);
/* Prints a warning if `path` is a public bucket now, or if that cannot be checked. */
void bucket_announce_if_public(struct store_client *client, const char *path);

#endif
