/* slab: keeps small objects that outlive a burst apart from the burst's own memory.
 *
 * malloc puts objects side by side in the order in which they are made. If each request of a burst
 * leaves 64 bytes in a table, no page of the burst is ever free. A slab has blocks of its own, each
 * for objects of one size, and frees a block with its last object. A zeroed slab is empty, and a
 * slab without objects holds no memory. */
#ifndef TOYSTORE_BASE_SLAB_H
#define TOYSTORE_BASE_SLAB_H

#include "base/base.h"
#include "base/list.h"

enum { SLAB_SIZE_STEP = 16, SLAB_SIZES = 32 };

struct slab {
    struct list open[SLAB_SIZES]; /* for each size, the blocks that are not full */
};

/* Returns a zeroed object. It comes from malloc if it is large, or if `slab` is NULL. */
void *slab_alloc(struct slab *slab, size_t size);
/* Frees an object. `slab` and `size` are those of its slab_alloc(). Does nothing for NULL. */
void slab_release(struct slab *slab, void *object, size_t size);

#endif
