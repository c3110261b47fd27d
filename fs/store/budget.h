/* budget: the bytes that a mount, or all transfers of a server, may keep in memory together. */
#ifndef TOYSTORE_FS_STORE_BUDGET_H
#define TOYSTORE_FS_STORE_BUDGET_H

#include "base/list.h"

/* Stored segments whose bytes are here, too. */
struct segment_cache {
    struct list segments; /* oldest first */
    size_t bytes, max;
};

struct fs_memory {
    size_t unsent;                /* written bytes that no chunk holds yet */
    struct list room_waiters;     /* writes that wait until there are fewer */
    struct segment_cache passing; /* read or written as a whole: the kernel keeps those bytes */
    struct segment_cache kept;    /* read here and there, in memory that the machine can spare */
};

enum { CACHED_MAX = 48 << 20 };

static inline void fs_memory_init(struct fs_memory *memory)
{
    *memory = (struct fs_memory){.passing.max = CACHED_MAX};
    list_init(&memory->room_waiters);
    list_init(&memory->passing.segments);
    list_init(&memory->kept.segments);
}

#endif
