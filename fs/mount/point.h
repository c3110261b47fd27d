/* point: where to mount, and where the data goes when nobody says. */
#ifndef TOYSTORE_FS_MOUNT_POINT_H
#define TOYSTORE_FS_MOUNT_POINT_H

#include "base/base.h"

/* The absolute path of a directory that can be mounted on, malloc()ed: exists, is empty, nothing
 * is mounted on it but what a crash left there, which is unmounted. -errno, with words. */
int mount_point_check(const char *given, char **ret_path, char *error, size_t error_size);

/* Returns 0, or -EBUSY with a message if a toystore is mounted at the real path `path`. */
int mount_point_check_unused(const char *path, char *error, size_t error_size);

/* Returns a number that is the same for all paths of one mount point, mounted or not. */
uint64_t mount_point_id(const char *given);

/* Lazily unmounts the absolute `path`, if the toystore with the minor number `device` is there; 0
 * means that the number is unknown. Close its FUSE device first. */
void mount_point_detach(const char *path, unsigned device);

/* The default data directory of a mount point, malloc()ed: below /var/lib/toystore for root, else
 * below the user's data directory (XDG). NULL: there is no home to put it in. */
char *mount_point_data(const char *mountpoint);

/* Checks the absolute `path` that `option` names; NULL passes. Returns 0, or -EINVAL with a message
 * if the path leads through the mount point, so that the mount would wait for itself. */
int mount_point_path_check(const char *mountpoint, const char *option, const char *path,
                           char *error, size_t error_size);

#endif
