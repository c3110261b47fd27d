/* slab: see slab.h. A block is aligned to its size, so an object's address leads to its block. */
#include "base/slab.h"

#include "base/pool.h"

#include <stdalign.h>
#include <stdlib.h>

enum { BLOCK_BYTES = 32 << 10 };

struct released {
    struct released *next;
};

struct block {
    struct list link; /* in slab->open, unless the block is full */
    struct released *released;
    size_t count; /* allocated objects in this block */
    alignas(SLAB_SIZE_STEP) uint8_t objects[];
};

/* Returns false if objects of `size` come from malloc, as all do under AddressSanitizer. */
static bool uses_blocks(const struct slab *slab, size_t size)
{
    return POOL_SPARES_MAX > 0 && slab != NULL && size > 0 &&
           size <= (size_t)SLAB_SIZES * SLAB_SIZE_STEP;
}

static size_t size_index(size_t size)
{
    return (size - 1) / SLAB_SIZE_STEP;
}

static struct block *open_block(struct list *open)
{
    if (!list_linked(open))
        list_init(open);
    if (!list_empty(open))
        return container_of(open->next, struct block, link);
    struct block *block = aligned_alloc(BLOCK_BYTES, BLOCK_BYTES);
    if (block == NULL)
        base_out_of_memory(BLOCK_BYTES);
    *block = (struct block){0};
    list_push_back(open, &block->link);
    return block;
}

void *slab_alloc(struct slab *slab, size_t size)
{
    if (!uses_blocks(slab, size))
        return base_alloc(size);
    size_t stride = (size_index(size) + 1) * SLAB_SIZE_STEP;
    struct block *block = open_block(&slab->open[size_index(size)]);
    void *object = block->released;
    if (object != NULL)
        block->released = block->released->next;
    else /* the live objects have no gaps */
        object = block->objects + block->count * stride;
    if (sizeof *block + (++block->count + 1) * stride > BLOCK_BYTES)
        list_remove(&block->link);
    return memset(object, 0, size);
}

void slab_release(struct slab *slab, void *object, size_t size)
{
    if (object == NULL || !uses_blocks(slab, size)) {
        free(object);
        return;
    }
    struct block *block = (void *)((uint8_t *)object - (uintptr_t)object % BLOCK_BYTES);
    if (--block->count == 0) {
        list_remove(&block->link);
        free(block);
        return;
    }
    struct released *released = object;
    released->next = block->released;
    block->released = released;
    if (!list_linked(&block->link))
        list_push_back(&slab->open[size_index(size)], &block->link);
}
