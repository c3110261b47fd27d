/* container_shrinking: decides when a container that grows by doubling should shrink again.
 *
 * A container halves once three quarters of it are unused. It is then half full, so the number of
 * operations between two resizes is proportional to the number of items that a resize copies. The
 * rule depends neither on a clock nor on the container becoming empty. */
#ifndef TOYSTORE_BASE_CONTAINER_SHRINKING_H
#define TOYSTORE_BASE_CONTAINER_SHRINKING_H

#include <stddef.h>

/* No container shrinks below this number of items, so the usual request resizes nothing. */
enum { CAPACITY_KEPT = 256 };

/* Returns the capacity that a container with `count` items should keep of its `capacity`. */
static inline size_t capacity_to_keep(size_t count, size_t capacity)
{
    while (capacity / 2 >= CAPACITY_KEPT && count <= capacity / 4)
        capacity /= 2;
    return capacity;
}

#endif
