/* pool: a bounded set of equal objects, named by slot plus generation, so that a late answer
 * cannot reach a reused slot. Objects do not move, and keep their slots.
 *
 * After a burst, new objects take the lowest slots, and the free slots above the highest object are
 * given up (container_shrinking.h). Only their generations remain, 4 bytes each, so that stale
 * handles stay stale. */
#ifndef TOYSTORE_POOL_H
#define TOYSTORE_POOL_H

#include "base/base.h"

typedef uint64_t pool_handle; /* of 63 bits; never 0 for an object that lives */

/* Objects that were deleted and are used again first: most are too large for malloc's own cache.
 * None where the compiler watches memory, so that it sees whoever holds on to one. */
#ifndef __has_feature /* of clang */
#define __has_feature(feature) 0
#endif
#if defined(__SANITIZE_ADDRESS__) || __has_feature(address_sanitizer)
enum { POOL_SPARES_MAX = 0 };
#else
enum { POOL_SPARES_MAX = 16 };
#endif

struct pool {
    void **objects; /* NULL: free slot */
    uint32_t *generations;
    size_t generation_count; /* the highest capacity so far */
    size_t deletions;        /* since the last attempt to shrink */
    uint32_t *free_slots;    /* a stack; it may lack slots that are to be given up */
    size_t count, capacity, free_count, object_size, count_max;
    void *spares[POOL_SPARES_MAX + 1];
    size_t spare_count;
};

void pool_init(struct pool *pool, size_t object_size, size_t count_max);
void *pool_new(struct pool *pool, pool_handle *ret_handle);  /* zeroed; NULL: full, say BUSY */
void *pool_get(const struct pool *pool, pool_handle handle); /* NULL: gone */
void pool_delete(struct pool *pool, pool_handle handle);
void pool_free(struct pool *pool);

/* Each object that lives, in `object`, which was declared before. The loop may delete objects. */
#define POOL_EACH(object, pool)                                                                    \
    for (size_t object##_at = 0; object##_at < (pool)->capacity; object##_at++)                    \
        if ((object = (pool)->objects[object##_at]) != NULL)

#endif
