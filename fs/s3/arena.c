/* Every allocation is a block of its own, so that the sanitizers can find overruns. */
#include "s3/arena.h"

#include <stdio.h>
#include <stdlib.h>

struct s3_arena_block {
    struct s3_arena_block *older;
    max_align_t data[];
};

void *s3_arena_alloc(struct s3_arena *arena, size_t size)
{
    struct s3_arena_block *block = base_alloc(sizeof *block + size);
    block->older = arena->newest;
    arena->newest = block;
    return block->data;
}

char *s3_arena_string(struct s3_arena *arena, struct slice text)
{
    char *copy = s3_arena_alloc(arena, text.size + 1);
    if (text.size > 0)
        memcpy(copy, text.data, text.size);
    return copy;
}

char *s3_arena_vformat(struct s3_arena *arena, const char *format, va_list args)
{
    char *text;
    int size = vasprintf(&text, format, args);
    assert(size >= 0);
    char *copy = s3_arena_string(arena, slice_of(text, (size_t)size));
    free(text);
    return copy;
}

char *s3_arena_format(struct s3_arena *arena, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    char *text = s3_arena_vformat(arena, format, args);
    va_end(args);
    return text;
}

void s3_arena_free(struct s3_arena *arena)
{
    while (arena->newest) {
        struct s3_arena_block *block = arena->newest;
        arena->newest = block->older;
        free(block);
    }
}
