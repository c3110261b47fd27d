/* mount_namespace: support for `mount -N NAMESPACE`. Calls that name the mount point run in that
 * mount namespace. The data directory, the cluster secret and all other paths are resolved in the
 * process's own. */
#ifndef TOYSTORE_FS_MOUNT_MOUNT_NAMESPACE_H
#define TOYSTORE_FS_MOUNT_MOUNT_NAMESPACE_H

#include "base/base.h"

enum { NAMESPACE_OWN = -1 };

/* Opens a mount namespace. `name` is the id of a process in it, or a namespace file. Returns a
 * descriptor, or -errno with a message in `error`. */
int mount_namespace_open(const char *name, char *error, size_t error_size);

/* Returns a descriptor of a private copy of the namespace, or -errno. The copy ends with its last
 * descriptor. */
int mount_namespace_copy(int namespace);

/* Runs `call` in the namespace and waits for it; for NAMESPACE_OWN, calls it directly. Returns
 * -errno if it could not be run. */
int mount_namespace_run(int namespace, void (*call)(void *arg), void *arg);

#endif
