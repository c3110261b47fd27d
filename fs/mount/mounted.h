/* mounted: what the kernel has mounted, and where. */
#ifndef TOYSTORE_FS_MOUNT_MOUNTED_H
#define TOYSTORE_FS_MOUNT_MOUNTED_H

#include "base/map.h"

/* The toystore that is mounted at the path, by the minor number of its device; 0: none is. */
unsigned mounts_device(const char *path);

enum { MOUNTED_OPTIONS_SIZE = 1024 };
/* The options that the kernel has for it, with commas between them. False: none is mounted there.
 */
bool mounts_options(const char *path, char ret[MOUNTED_OPTIONS_SIZE]);

/* True if the directory `root` of the store `source` is mounted at `path`, in that mode. */
bool mounts_have_part(const char *path, const char *source, const char *root, bool read_only);

/* The names in the paths of all mount points, of each mount namespace that can be looked into.
 * Zeroed: not read yet. */
struct mounts_names {
    struct map names;
    uint64_t read_ns;
};

/* May something be mounted on a file or directory of this name, or below it? */
bool mounts_have(struct mounts_names *names, struct slice name, uint64_t now_ns);
void mounts_free(struct mounts_names *names);

/* Calls `found`, perhaps repeatedly, with each name in .toystore/at below which a process has its
 * working or root directory, or from which or on which something is mounted. A working directory in
 * another toystore mount counts too: its path does not tell them apart. */
void mounts_snapshots_in_use(unsigned device, void (*found)(void *arg, struct slice name),
                             void *arg);

#endif
