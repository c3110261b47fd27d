/* check_resume_limit: decides whether an interrupted check or repair may resume from its checkpoint
 * (protocol/checks.md#checkpoints). The limit grows with the work, so that a short job measures
 * everything again, and one that gets an hour each night comes to an end. */
#ifndef TOYSTORE_RULES_CHECK_RESUME_LIMIT_H
#define TOYSTORE_RULES_CHECK_RESUME_LIMIT_H

#include "base/scratch_file.h"

enum { PAUSE_PER_WORK = 32, PAUSE_MAX_S = 3 * 86400 };

/* When a check or repair began and was last active, in cluster time, and how long it has worked. */
struct job_times {
    uint64_t began_us, active_us, worked_us;
};

/* A repair whose result no command has reported yet. */
struct open_round {
    /* Timing of the repair; zero if no repair's result is still unreported. */
    struct job_times times;
    bool has_damage; /* true if the repair found corrupt data that is still unrepaired */
};

/* Returns true if an interrupted job may resume at `now_us`. It may not after a clock was set back,
 * because its age is then unknown. */
static inline bool job_may_continue(const struct job_times *times, uint64_t now_us)
{
    uint64_t skew_us = 1000000; /* between the estimates of two processes */
    return times->began_us != 0 && now_us + skew_us >= times->active_us &&
           now_us <= times->active_us + PAUSE_MAX_S * UINT64_C(1000000) &&
           now_us <= times->began_us + (1 + PAUSE_PER_WORK) * times->worked_us;
}

/* Returns the number of keys below which an interrupted check or repair restarts instead of
 * resuming. `buffer_size` is that of its sorters, or 0 for the default; a small buffer lowers the
 * limit, so that a small store behaves like a large one. */
static inline uint64_t job_keys_min(uint32_t buffer_size)
{
    return max_u64((buffer_size != 0 ? buffer_size : SCRATCH_BUFFER_SIZE) / 128, 16);
}

#endif
