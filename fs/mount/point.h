/* Checks and detaches a mount point, and chooses its default data directory. */
#ifndef TOYSTORE_FS_MOUNT_POINT_H
#define TOYSTORE_FS_MOUNT_POINT_H

#include "base/base.h"

/* Checks that `given` is an existing, empty directory with nothing mounted on it; a mount left by a
 * crash is unmounted. Sets *ret_path to its absolute path, which the caller frees. Returns 0, or
 * -errno with a message in `error`. */
int mount_point_check(const char *given, char **ret_path, char *error, size_t error_size);

/* Returns 0, or -EBUSY with a message if a toystore is mounted at the real path `path`. */
int mount_point_check_unused(const char *path, char *error, size_t error_size);

/* Returns a number that is the same for all paths of one mount point, mounted or not. */
uint64_t mount_point_id(const char *given);

/* Lazily unmounts the absolute `path`, if the toystore with the minor number `device` is there; 0
 * means that the number is unknown. Close its FUSE device first. */
void mount_point_detach(const char *path, unsigned device);

/* Returns the default data directory of a mount point, which the caller frees: below
 * /var/lib/toystore for root, else below the user's XDG data directory. Returns NULL if the user
 * has no home directory. */
char *mount_point_data(const char *mountpoint);

/* Checks the absolute `path` that `option` names; NULL passes. Returns 0, or -EINVAL with a message
 * if the path leads through the mount point, so that the mount would wait for itself. */
int mount_point_path_check(const char *mountpoint, const char *option, const char *path,
                           char *error, size_t error_size);

#endif
