/* heap: samples the size of the heap while samples_heap is set. The linker must wrap
 * base_realloc(). */
#ifndef TOYSTORE_SCENARIO_HEAP_H
#define TOYSTORE_SCENARIO_HEAP_H

#include "base/base.h"

#include <malloc.h>

static size_t heap_peak;
static bool samples_heap;

/* NOLINTBEGIN(*-reserved-identifier): the linker and the sanitizers prescribe these names */
__attribute__((weak)) size_t __sanitizer_get_current_allocated_bytes(void);
void *__real_base_realloc(void *old, size_t size);
void *__wrap_base_realloc(void *old, size_t size);

static size_t heap_size(void)
{
    if (__sanitizer_get_current_allocated_bytes != NULL)
        return __sanitizer_get_current_allocated_bytes();
    struct mallinfo2 info = mallinfo2();
    return info.uordblks + info.hblkhd;
}

void *__wrap_base_realloc(void *old, size_t size)
{
    static unsigned calls;
    void *block = __real_base_realloc(old, size);
    if (samples_heap && (size > 65536 || ++calls % 1024 == 0))
        heap_peak = max_size(heap_peak, heap_size());
    return block;
}
/* NOLINTEND(*-reserved-identifier) */

#endif
