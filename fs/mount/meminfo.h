/* How much more memory this process could use. */
#ifndef TOYSTORE_FS_MOUNT_MEMINFO_H
#define TOYSTORE_FS_MOUNT_MEMINFO_H

#include <stdint.h>

/* Returns how many bytes of memory are available both on the machine and within every cgroup limit
 * of this process. /proc and /sys are read below `root`, which is "" except in tests. */
uint64_t meminfo_available(const char *root);

#endif
