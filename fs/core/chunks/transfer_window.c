/* transfer_window: see transfer_window.h. */
#include "fs/core/chunks/transfer_window.h"

static const uint64_t OUTDATED_NS = 10000000000;

/* Idle latency periods that count as a pause. Normal bursts are a little more than one apart. */
enum { PAUSE_PERIODS = 4 };

void chunk_latency_note(struct chunk_latency *latency, uint64_t began_ns, bool was_alone,
                        uint64_t now_ns)
{
    uint64_t took_ns = max_u64(now_ns - began_ns, 1);
    if (latency->lowest_ns == 0 || took_ns <= latency->lowest_ns ||
        (was_alone && now_ns - latency->measured_at_ns >= OUTDATED_NS))
        *latency = (struct chunk_latency){took_ns, now_ns};
}

void window_note(struct window *window, const struct chunk_latency *latency, size_t bytes,
                 uint64_t now_ns)
{
    uint64_t period_ns = latency->lowest_ns;
    uint64_t age_ns = now_ns - window->period_began_ns;
    if (age_ns >= period_ns) {
        bool paused = age_ns >= PAUSE_PERIODS * period_ns;
        *window = (struct window){{0, paused ? 0 : window->moved_bytes[0]}, now_ns};
    }
    window->moved_bytes[0] += bytes;
}

size_t window_size(const struct window *window, size_t least)
{
    uint64_t moved_bytes = max_u64(window->moved_bytes[0], window->moved_bytes[1]);
    return min_size(max_size(2 * moved_bytes, least), WINDOW_BYTES_MAX);
}
