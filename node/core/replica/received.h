/* received: makes durable what this replica receives from other replicas: hints, repairs and
 * fetched bodies (PROTOCOL 7, "Fault tolerance"). No writer asks for an fsync of such data,
 * although it may be the second copy of a file that was fsynced long ago. */
#ifndef TOYSTORE_CORE_REPLICA_RECEIVED_H
#define TOYSTORE_CORE_REPLICA_RECEIVED_H

#include "core/state/state.h"

/* A *mark* stands for everything that was received up to some point. */
struct received {
    uint64_t latest, durable; /* marks */
    struct timer timer;
    bool is_flushing;
};

/* Notes data that is committed in this step or has been, and returns its mark. A flush follows
 * within a second. */
uint64_t received_note(struct core *core);
uint64_t received_latest(const struct core *core);
bool received_is_durable(const struct core *core, uint64_t mark);
/* Call this when a body_flush() and then a durable commit have followed `mark`. */
void received_on_flushed(struct core *core, uint64_t mark);

#endif
