#include "base/arena.h"
#include "base/malloc_cache.h"
#include "base/bulk_buffer.h"
#include "base/pool.h"

#include <stdalign.h>
#include <stdio.h>
#include <stdlib.h>

enum { ARENA_BLOCK_SIZE = BLOCK_CACHE_SIZE_MAX - 32 }; /* the rest is for its header */

struct arena_block {
    struct arena_block *next;
    size_t used, size;
    struct blob *shared; /* see arena_share() */
    alignas(max_align_t) uint8_t data[];
};

static void *take(struct arena *arena, size_t size)
{
    /* AddressSanitizer finds an overrun only if the allocation has a block of its own size. */
    bool is_sanitized = POOL_SPARES_MAX == 0;
    size_t align = alignof(max_align_t);
    if (!is_sanitized)
        size = (size + align - 1) / align * align;
    struct arena_block *block = arena->blocks;
    if (is_sanitized || block == NULL || block->size - block->used < size) {
        size_t room = is_sanitized ? size : max_size(size, ARENA_BLOCK_SIZE);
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

char *arena_string(struct arena *arena, struct slice text)
{
    char *copy = arena_alloc(arena, text.size + 1);
    if (text.size > 0)
        memcpy(copy, text.data, text.size);
    return copy;
}

char *arena_vformat(struct arena *arena, const char *format, va_list args)
{
    char *text = base_vformat(format, args);
    char *copy = arena_string(arena, slice_str(text));
    free(text);
    return copy;
}

char *arena_format(struct arena *arena, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    char *text = arena_vformat(arena, format, args);
    va_end(args);
    return text;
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
