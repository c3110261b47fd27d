/* remount: `mount -o remount`, which changes the flags that the kernel enforces (ro, nosuid, noexec
 * and so on) while the file system stays mounted, or asks for a handover. */
#ifndef TOYSTORE_FS_MOUNT_REMOUNT_H
#define TOYSTORE_FS_MOUNT_REMOUNT_H

#include "base/base.h"

/* The mount(2) flags that the -o options set and clear. A later option overrides an earlier one. */
struct mount_flags {
    unsigned long set, clear;
};

/* Applies one -o option, such as "ro", to `flags`. Ignores unknown options. */
void mount_flags_apply(struct mount_flags *flags, const char *word);

struct mount_options;
/* Remounts: changes the mount flags that `options` name and keeps all others, or asks for the mount
 * to move to a new process and waits for that. The options that the mount was started with cannot
 * change. Returns 0, or -errno with a message in `error`. */
int remount_run(const struct mount_options *options, char *error, size_t error_size);

#endif
