#include "base/arena.h"
#include "base/block_cache.h"
#include "base/bulk.h"

#include <stdalign.h>

enum { ARENA_BLOCK_SIZE = BLOCK_CACHE_SIZE_MAX - 32 }; /* the rest is for its header */

struct arena_block {
    struct arena_block *next;
    size_t used, size;
    struct blob *shared; /* see arena_share() */
    alignas(max_align_t) uint8_t data[];
};

static void *take(struct arena *arena, size_t size)
{
    size_t align = alignof(max_align_t);
    size = (size + align - 1) / align * align;
    struct arena_block *block = arena->blocks;
    if (block == NULL || block->size - block->used < size) {
        size_t room = max_size(size, ARENA_BLOCK_SIZE);
        block = block_cache_alloc(sizeof *block + room);
        *block = (struct arena_block){.next = arena->blocks, .size = room};
        arena->blocks = block;
    }
    void *p = block->data + block->used;
    block->used += size;
    return p;
}

void *arena_alloc(struct arena *arena, size_t size)
{
    return memset(take(arena, size), 0, size);
}

struct slice arena_copy(struct arena *arena, struct slice bytes)
{
    uint8_t *copy = take(arena, bytes.size);
    if (bytes.size != 0)
        memcpy(copy, bytes.data, bytes.size);
    return slice_of(copy, bytes.size);
}

struct slice arena_share(struct arena *arena, struct slice bytes)
{
    if (!is_bulk(bytes.size))
        return arena_copy(arena, bytes);
    struct arena_block *block = base_alloc(sizeof *block);
    *block = (struct arena_block){.next = arena->blocks, .shared = bulk_share(bytes)};
    arena->blocks = block;
    return blob_slice(block->shared);
}

void arena_free(struct arena *arena)
{
    while (arena->blocks != NULL) {
        struct arena_block *block = arena->blocks;
        arena->blocks = block->next;
        blob_unref(&block->shared);
        block_cache_free(block);
    }
}
