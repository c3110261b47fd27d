/* arena: memory that is freed all at once; what one decode or one operation needs. */
#ifndef TOYSTORE_ARENA_H
#define TOYSTORE_ARENA_H

#include "base/base.h"

#include <stdarg.h>

struct arena_block;

struct arena {
    struct arena_block *blocks;
};

void *arena_alloc(struct arena *arena, size_t size); /* zeroed, aligned for anything */
struct slice arena_copy(struct arena *arena, struct slice bytes);
/* Like arena_copy(), but refers to a large value where it is, if it can (bulk_buffer.h). */
struct slice arena_share(struct arena *arena, struct slice bytes);
char *arena_string(struct arena *arena, struct slice text); /* a copy with a closing NUL */
/* Like asprintf() and vasprintf(), but the arena owns the result. */
char *arena_format(struct arena *arena, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
char *arena_vformat(struct arena *arena, const char *format, va_list args)
    __attribute__((format(printf, 2, 0)));
void arena_free(struct arena *arena); /* the arena is empty after and can be used again */

#endif
