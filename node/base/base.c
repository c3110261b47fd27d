#include "base/base.h"

#include <stdio.h>
#include <stdlib.h>

void base_out_of_memory(size_t size)
{
    fprintf(stderr, "toystore: out of memory (%zu bytes wanted); stopping\n", size);
    abort();
}

/* The C library's calloc passes by its cache of freed pieces, which malloc finds small ones in at
 * once; large ones may come from the kernel, and are zeroed already. */
enum { CALLOC_MIN = 16 * 1024 };

void *base_alloc(size_t size)
{
    void *p = size < CALLOC_MIN ? malloc(size ? size : 1) : calloc(1, size);
    if (p == NULL)
        base_out_of_memory(size);
    return size < CALLOC_MIN ? memset(p, 0, size) : p;
}

void *base_realloc(void *old, size_t size)
{
    void *p = realloc(old, size ? size : 1);
    if (p == NULL)
        base_out_of_memory(size);
    return p;
}

void *base_copy(const void *data, size_t size)
{
    void *p = base_realloc(NULL, size);
    if (size != 0)
        memcpy(p, data, size);
    return p;
}

char *base_string(struct slice text)
{
    char *p = base_realloc(NULL, text.size + 1);
    if (text.size != 0)
        memcpy(p, text.data, text.size);
    p[text.size] = '\0';
    return p;
}

char *base_vformat(const char *format, va_list args)
{
    char *text;
    if (vasprintf(&text, format, args) < 0)
        base_out_of_memory(strlen(format));
    return text;
}

char *base_format(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    char *text = base_vformat(format, args);
    va_end(args);
    return text;
}
