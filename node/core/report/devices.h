/* devices: how full a node is. A node stops accepting writes when its data directory is full, or
 * when all of its disks for chunks are, so it is as full as the fuller of those two. */
#ifndef TOYSTORE_CORE_REPORT_DEVICES_H
#define TOYSTORE_CORE_REPORT_DEVICES_H

#include "core/state/body_types.h"

struct fullest {
    struct pool_space space; /* size 0: unknown, since the data directory is not measured */
    enum space_pool pool;
    const char *path; /* in the report; empty for several file systems together */
};

struct fullest devices_fullest(const struct body_report *report);

/* Returns the used share of a space whose size is not 0, rounded down. */
unsigned space_full_percent(struct pool_space space);

#endif
