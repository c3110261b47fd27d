/* transfer_window: how many bytes of a stream of chunks to keep in flight.
 *
 * A stream is at full speed if it has its rate times the latency in flight. The window is twice the
 * bytes that the stream has moved in the time of one latency, so it doubles until something else
 * limits the rate. The latency is the lowest one, since a larger window lengthens queues. */
#ifndef TOYSTORE_FS_CORE_CHUNKS_TRANSFER_WINDOW_H
#define TOYSTORE_FS_CORE_CHUNKS_TRANSFER_WINDOW_H

#include "base/base.h"

enum { WINDOW_BYTES_MAX = 32 << 20 };

/* The lowest recent latency of a chunk request. Starts zeroed, as does struct window. */
struct chunk_latency {
    uint64_t lowest_ns; /* lowest recent latency of a chunk request; 0: not measured yet */
    uint64_t measured_at_ns;
};

struct window {
    /* bytes transferred in the current and the previous period, each one latency long */
    uint64_t moved_bytes[2];
    uint64_t period_began_ns;
};

/* Records the latency of a chunk request. It can raise the estimate only if `was_alone` (no other
 * chunk was in flight at `began_ns`), since other samples include queueing delay. */
void chunk_latency_note(struct chunk_latency *latency, uint64_t began_ns, bool was_alone,
                        uint64_t now_ns);
void window_note(struct window *window, const struct chunk_latency *latency, size_t bytes,
                 uint64_t now_ns);
/* Returns how many bytes to keep in flight, from `least` to WINDOW_BYTES_MAX. */
size_t window_size(const struct window *window, size_t least);

#endif
