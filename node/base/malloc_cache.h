/* malloc_cache: a per-thread cache of small freed heap blocks.
 *
 * A group commit frees the buffers of dozens of requests at once, and the next requests allocate
 * them again. The C library caches only seven blocks of each size, and a program cannot raise that
 * limit. All blocks here are ordinary ones, so these functions mix with malloc(), realloc() and
 * free(), also across threads. A thread keeps at most 1 MiB, and frees it when it ends. */
#ifndef TOYSTORE_BASE_MALLOC_CACHE_H
#define TOYSTORE_BASE_MALLOC_CACHE_H

#include "base/base.h"

enum { BLOCK_CACHE_SIZE_MAX = 1024 }; /* bytes; larger blocks are not cached */

/* Allocates `size` bytes, from the thread's cache if possible, like base_realloc(NULL, size). */
void *block_cache_alloc(size_t size);
/* Frees a heap block like free(), but may keep it in the thread's cache for reuse. */
void block_cache_free(void *block);
/* Frees the calling thread's cached blocks, unless it has done so within a second. After a burst,
 * they would keep many pages from being returned to the system. */
void block_cache_trim(uint64_t now_ms);

#endif
