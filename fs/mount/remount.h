/* remount: `mount -o remount`, which changes the flags that the kernel enforces (ro, nosuid, noexec
 * and so on) while the file system stays mounted. */
#ifndef TOYSTORE_FS_MOUNT_REMOUNT_H
#define TOYSTORE_FS_MOUNT_REMOUNT_H

#include "base/base.h"

/* The mount(2) flags that the -o options set and clear. A later option overrides an earlier one. */
struct mount_flags {
    unsigned long set, clear;
};

void mount_flags_apply(struct mount_flags *flags, const char *word); /* ignores unknown options */
/* Remounts with `flags`, keeping all other flags. Returns 0, or -errno with a message in
 * `error`. */
int remount_with_flags(const char *mountpoint, const struct mount_flags *flags, char *error,
                       size_t error_size);

#endif
