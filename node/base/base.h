/* base: what every room uses: slices of bytes, small helpers. Depends on libc only. */
#ifndef TOYSTORE_BASE_H
#define TOYSTORE_BASE_H

#include <assert.h>
#include <errno.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/types.h>

/* Bytes that somebody else owns. */
struct slice {
    const uint8_t *data;
    size_t size;
};

#define ARRAY_COUNT(a)           (sizeof(a) / sizeof((a)[0]))
#define container_of(p, type, m) ((type *)(void *)((char *)(p)-offsetof(type, m)))

static inline struct slice slice_of(const void *data, size_t size)
{
    return (struct slice){(const uint8_t *)data, size};
}

static inline struct slice slice_str(const char *text)
{
    return slice_of(text, strlen(text));
}

static inline bool slice_equal(struct slice a, struct slice b)
{
    return a.size == b.size && (a.size == 0 || memcmp(a.data, b.data, a.size) == 0);
}

/* memcmp order, a prefix first. */
static inline int slice_compare(struct slice a, struct slice b)
{
    size_t common = a.size < b.size ? a.size : b.size;
    int order = common ? memcmp(a.data, b.data, common) : 0;
    if (order != 0)
        return order;
    return (a.size > b.size) - (a.size < b.size);
}

static inline bool starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static inline bool text_is_among(const char *text, const char *const *words, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(text, words[i]) == 0)
            return true;
    return false;
}

/* Returns the value of a lower-case hexadecimal digit, or -1. */
static inline int hex_value(uint8_t c)
{
    return c >= '0' && c <= '9' ? c - '0' : c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

static inline int hex_value_any_case(uint8_t c)
{
    return c >= 'A' && c <= 'F' ? c - 'A' + 10 : hex_value(c);
}

static inline unsigned popcount(uint32_t mask)
{
    return (unsigned)__builtin_popcount(mask);
}

static inline uint64_t min_u64(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static inline uint64_t max_u64(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static inline size_t min_size(size_t a, size_t b)
{
    return a < b ? a : b;
}

static inline size_t max_size(size_t a, size_t b)
{
    return a > b ? a : b;
}

/* Memory that is always there: a process that cannot get it stops with a message (base.c). */
void *base_alloc(size_t size);                  /* zeroed */
void *base_realloc(void *old, size_t size);     /* not zeroed */
void *base_copy(const void *data, size_t size); /* never NULL, also for size 0 */
char *base_string(struct slice text);           /* copy with a closing NUL */
/* Like asprintf() and vasprintf(), but return the text. */
__attribute__((format(printf, 1, 2))) char *base_format(const char *format, ...);
__attribute__((format(printf, 1, 0))) char *base_vformat(const char *format, va_list args);
_Noreturn void base_out_of_memory(size_t size);

/* Makes space for one more item in the allocated array `items`, which has `count` items. A full
 * array doubles its `capacity`, a size_t; an array without any gets `first`. */
#define ARRAY_RESERVE(items, count, capacity, first)                                               \
    ((items) = array_reserve(items, sizeof(__typeof__(*(items))), count, &(capacity), first))
static inline void *array_reserve(void *items, size_t item_size, size_t count, size_t *capacity,
                                  size_t first)
{
    if (count < *capacity)
        return items;
    *capacity = max_size(first, 2 * *capacity);
    return base_realloc(items, *capacity * item_size);
}

#endif
