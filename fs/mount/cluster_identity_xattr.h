/* The virtual extended attribute by which a program finds the cluster behind any path of a mount.
 * Unlike .toystore/status, it is also reachable in --root and bind mounts. */
#ifndef TOYSTORE_FS_MOUNT_CLUSTER_IDENTITY_XATTR_H
#define TOYSTORE_FS_MOUNT_CLUSTER_IDENTITY_XATTR_H

#include <toystore/toystore.h>

#define IDENTITY_XATTR "toystore.mount"

/* Returns the value of the extended attribute toystore.mount for the inode `ino`: JSON that
 * identifies the cluster behind the mount, built from local memory. The caller frees it.
 * `secret_file` may be NULL. Returns NULL if the node has no status to report. */
char *identity_json(struct toystore *node, const char *secret_file, uint64_t ino);

#endif
