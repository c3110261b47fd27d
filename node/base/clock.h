/* clock: reads the clocks of the system. The core and the rules must not: they get the time with
 * each event. */
#ifndef TOYSTORE_BASE_CLOCK_H
#define TOYSTORE_BASE_CLOCK_H

#include <stdint.h>
#include <time.h>

/* Returns the time on a clock such as CLOCK_REALTIME, or 0 if the clock does not exist. */
static inline uint64_t clock_ns(clockid_t clock)
{
    struct timespec now = {0};
    clock_gettime(clock, &now);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

static inline uint64_t monotonic_ms(void)
{
    return clock_ns(CLOCK_MONOTONIC) / 1000000;
}

#endif
