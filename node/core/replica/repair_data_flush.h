/* repair_data_flush: makes durable what this replica receives from other replicas: hints, repairs
 * and fetched bodies (protocol/fault-tolerance.md#surveys). No writer asks for an fsync of such
 * data, although it may be the second copy of a file that was fsynced long ago. */
#ifndef TOYSTORE_CORE_REPLICA_REPAIR_DATA_FLUSH_H
#define TOYSTORE_CORE_REPLICA_REPAIR_DATA_FLUSH_H

#include "core/state/state.h"

/* Tracks which data from other replicas is durable. A *mark* is a sequence number of that data. */
struct received {
    /* Sequence numbers of the newest received data, and of the newest durable data. */
    uint64_t latest, durable;
    struct timer timer;
    bool is_flushing;
};

/* Schedules a flush, within a second, of data from another replica that is committed in this step
 * or earlier. Returns a sequence number for received_is_durable(). */
uint64_t received_note(struct core *core);
uint64_t received_latest(const struct core *core);
bool received_is_durable(const struct core *core, uint64_t mark);
/* Records that the data received up to the sequence number `mark` is durable. Call it after a
 * body_flush() and then a durable commit. */
void received_on_flushed(struct core *core, uint64_t mark);

#endif
