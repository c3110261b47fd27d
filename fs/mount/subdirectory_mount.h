/* subdirectory_mount: mounts one directory of the store (--root). The whole store is mounted in a
 * private mount namespace, and the directory is bind-mounted from there onto the mount point. So
 * the kernel handles `..`, getcwd, renames and links, and fs/ has only one root. Nothing may keep
 * the private mount alive afterwards, or the process would outlive its umount;
 * mount/notify/remote_change_replay.h therefore works in the bind mount. */
#ifndef TOYSTORE_FS_MOUNT_SUBDIRECTORY_MOUNT_H
#define TOYSTORE_FS_MOUNT_SUBDIRECTORY_MOUNT_H

#include "base/base.h"

struct subdir_view {
    int namespace; /* the mount point's namespace; see mount/mount_namespace.h */
    const char *mountpoint;
    const char *directory; /* path in the store of the directory to mount */
    /* Descriptor of the private mount namespace in which the whole store is mounted; set by
     * subdir_begin(). */
    int hidden;
    /* Restricts the mount to `directory`. Runs after the kernel has looked that up, before any
     * program can reach it. Returning false fails the mount. */
    bool (*confine)(void *arg);
    void *arg;
};

/* Creates the private mount namespace in which the whole store will be mounted, and stores it in
 * view->hidden. Returns 0, or -errno with a message in `error`. */
int subdir_begin(struct subdir_view *view, char *error, size_t error_size);
/* Attaches the directory at the mount point, once the whole store is being served. Returns as
 * subdir_begin() does. The caller then closes `hidden`, which unmounts the private mount. */
int subdir_attach(const struct subdir_view *view, char *error, size_t error_size);

#endif
