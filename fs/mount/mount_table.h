/* mount_table: queries of the kernel's mount table, through /proc. */
#ifndef TOYSTORE_FS_MOUNT_MOUNT_TABLE_H
#define TOYSTORE_FS_MOUNT_MOUNT_TABLE_H

#include "base/map.h"

/* Returns the minor device number of the toystore mounted at `path`; 0 if there is none. */
unsigned mounts_device(const char *path);

/* Returns the current path of the toystore with the minor number `device` that was mounted at
 * `path`, whose parents may have been renamed; NULL if it is gone. The caller frees it. */
char *mounts_locate(unsigned device, const char *path);

enum { MOUNTED_OPTIONS_SIZE = 1024 };
/* Gets the kernel's comma-separated options for the toystore at `path`. Returns false if there is
 * none. */
bool mounts_options(const char *path, char ret[MOUNTED_OPTIONS_SIZE]);

/* Returns true if the directory `root` of the store `source` is mounted at `path`, read-only or
 * writable as `read_only` says. */
bool mounts_have_subdir(const char *path, const char *source, const char *root, bool read_only);

/* A cache of the path components of all mount points, in every readable mount namespace. A zeroed
 * struct has not been read yet. */
struct mounts_names {
    struct map names;
    uint64_t read_ns;
};

/* Returns true if a file or directory called `name` may have a mount on or below it. */
bool mounts_have(struct mounts_names *names, struct slice name, uint64_t now_ns);
void mounts_free(struct mounts_names *names);

/* Finds the snapshots that are in use. Calls `found`, perhaps repeatedly, with each name in
 * .toystore/at below which a process has its working or root directory, or which contains the
 * source or target of a mount. A working directory in another toystore mount counts too: its path
 * does not distinguish the mounts. The calling thread needs proc_allow_waiting(). */
void mounts_snapshots_in_use(unsigned device, void (*found)(void *arg, struct slice name),
                             void *arg);

#endif
