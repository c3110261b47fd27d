/* memory_trim: see memory_trim.h. Trims are periodic, because counting the free bytes would cost as
 * much as releasing them. A trim locks each of malloc's arenas in turn, which can delay the event
 * loop, so a longer trim is followed by a longer pause. */
#include "system/memory_trim.h"

#include "base/base.h"
#include "base/clock.h"

#include <malloc.h>

enum {
    /* Minimum time between trims; a page that is needed again faults once per trim. */
    PAUSE_MIN_US = 10000000,
    PAUSE_PER_CPU_TIME = 1000
};

static uint64_t clock_us(clockid_t clock)
{
    return clock_ns(clock) / 1000;
}

void memory_trim_if_due(void)
{
    static uint64_t due_us;
    if (clock_us(CLOCK_MONOTONIC) < due_us)
        return;
    uint64_t cpu_before_us = clock_us(CLOCK_THREAD_CPUTIME_ID);
#ifdef __GLIBC__
    malloc_trim(0);
#endif
    uint64_t took_us = clock_us(CLOCK_THREAD_CPUTIME_ID) - cpu_before_us;
    due_us = clock_us(CLOCK_MONOTONIC) + max_u64(PAUSE_MIN_US, PAUSE_PER_CPU_TIME * took_us);
}
