/* memory_budget: the memory budget of a mount, or of all transfers of a server together. */
#ifndef TOYSTORE_FS_CORE_STORE_MEMORY_BUDGET_H
#define TOYSTORE_FS_CORE_STORE_MEMORY_BUDGET_H

#include "base/waitq.h"

/* Stored segments whose data is also in memory. */
struct segment_cache {
    struct list segments; /* the cached segments, oldest first */
    size_t bytes, max;
};

struct fs_memory {
    size_t unsent;   /* written bytes that no chunk holds yet */
    size_t fetching; /* bytes of the chunks that are being downloaded */
    /* writes that wait for uploads to reduce the dirty bytes (`unsent`) */
    struct waitq room_waiters;
    /* cache of chunks read or written sequentially; the kernel caches these too */
    struct segment_cache passing;
    /* cache of chunks that are read randomly; uses the machine's spare memory */
    struct segment_cache kept;
    struct segment_cache pages; /* the entries of all page caches (chunks/extent_page_cache.h) */
    uint64_t holds; /* counter for the ids of sets of pinned extent pages (struct page_hold) */
};

enum { CACHED_MAX = 48 << 20, CACHED_PAGES_MAX = 32 << 20 };

static inline void fs_memory_init(struct fs_memory *memory)
{
    *memory = (struct fs_memory){.passing.max = CACHED_MAX, .pages.max = CACHED_PAGES_MAX};
    list_init(&memory->passing.segments);
    list_init(&memory->kept.segments);
    list_init(&memory->pages.segments);
}

#endif
