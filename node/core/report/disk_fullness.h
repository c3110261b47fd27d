/* disk_fullness: how full a node is. A node stops accepting writes when its data directory is full,
 * or when all of its disks for chunks are, so it is as full as the fuller of those two. */
#ifndef TOYSTORE_CORE_REPORT_DISK_FULLNESS_H
#define TOYSTORE_CORE_REPORT_DISK_FULLNESS_H

#include "core/state/chunk_body_types.h"

struct fullest {
    /* Space of the fullest pool; size 0: the data directory is not measured. */
    struct pool_space space;
    enum space_pool pool;
    /* The device's path, borrowed from the report; empty for several file systems together. */
    const char *path;
};

struct fullest devices_fullest(const struct body_report *report);

/* Returns the percentage of `space` that is used, rounded down. Its size must not be 0. */
unsigned space_full_percent(struct pool_space space);

#endif
