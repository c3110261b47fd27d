/* machine_limits: how much memory and how many file descriptors this process may use. */
#ifndef TOYSTORE_IO_STORE_MACHINE_LIMITS_H
#define TOYSTORE_IO_STORE_MACHINE_LIMITS_H

#include "base/base.h"

struct machine_limits {
    uint64_t memory_bytes; /* memory that the process may use; 0: unknown */
    uint64_t descriptors;
};

/* Returns this process's limits. The memory is the least of the machine's and the limits of the
 * process's cgroup and its visible ancestors: memory.max and memory.high, or memory.limit_in_bytes
 * with cgroup v1. Missing or malformed files set no limit. Tests prefix each path with `root`. */
struct machine_limits machine_limits_read(const char *root);

#endif
