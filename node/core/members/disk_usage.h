/* disk_usage: the free space below which a device counts as full. */
#ifndef TOYSTORE_CORE_MEMBERS_DISK_USAGE_H
#define TOYSTORE_CORE_MEMBERS_DISK_USAGE_H

#include "base/base.h"

static inline uint64_t disk_full_below(uint64_t size)
{
    enum { FULL_SHARE = 64, FULL_BYTES = 64 << 20 };
    return min_u64(size / FULL_SHARE, FULL_BYTES);
}

#endif
