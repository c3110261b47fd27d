/* arena: allocations that are freed together. The zero value is an empty arena. */
#ifndef TOYSTORE_FS_S3_ARENA_H
#define TOYSTORE_FS_S3_ARENA_H

#include "base/base.h"

#include <stdarg.h>

struct s3_arena {
    struct s3_arena_block *newest;
};

void *s3_arena_alloc(struct s3_arena *arena, size_t size); /* zeroed */
char *s3_arena_string(struct s3_arena *arena, struct slice text);
char *s3_arena_format(struct s3_arena *arena, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
char *s3_arena_vformat(struct s3_arena *arena, const char *format, va_list args)
    __attribute__((format(printf, 2, 0)));
void s3_arena_free(struct s3_arena *arena);

#endif
