/* point: where to mount, and where the data goes when nobody says. */
#ifndef TOYSTORE_FS_MOUNT_POINT_H
#define TOYSTORE_FS_MOUNT_POINT_H

#include "base/base.h"

/* The absolute path of a directory that can be mounted on, malloc()ed: exists, is empty, nothing
 * is mounted on it but what a crash left there, which is unmounted. -errno, with words. */
int mount_point_check(const char *given, char **ret_path, char *error, size_t error_size);

/* Unmounts lazily, through fusermount3 if this process may not. Returns 0 or -errno. */
int mount_point_detach(const char *path);

/* The default data directory of a mount point, malloc()ed: below /var/lib/toystore for root, else
 * below the user's data directory (XDG). NULL: there is no home to put it in. */
char *mount_point_data(const char *mountpoint);

/* Checks the absolute `path` that `option` names; NULL passes. Returns 0, or -EINVAL with a message
 * if the path leads through the mount point, so that the mount would wait for itself. */
int mount_point_path_check(const char *mountpoint, const char *option, const char *path,
                           char *error, size_t error_size);

#endif
