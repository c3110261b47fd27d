/* read_result_snapshot_stamp: the snapshot timestamp (protocol/snapshots.md#stamps) of the file
 * record or tombstone that a get has found.
 *
 * The public result cannot grow, so the stamp uses a member that only TOYSTORE_ROOM documents. It
 * reaches only the embedding process. */
#ifndef TOYSTORE_RULES_READ_RESULT_SNAPSHOT_STAMP_H
#define TOYSTORE_RULES_READ_RESULT_SNAPSHOT_STAMP_H

#include <toystore/toystore.h>

/* The timestamp of a key without a tombstone. It precedes every snapshot, because a tombstone is
 * collected only when no snapshot shows a version before it. */
enum { STAMP_OF_ABSENCE = 1 };

static inline void result_set_stamp(struct toystore_result *result, uint64_t stamp_us)
{
    result->room_size = stamp_us;
}

/* Returns the snapshot timestamp in a get's result, or 0 if it is unknown, as for a cached result
 * of the process's own put. */
static inline uint64_t result_stamp(const struct toystore_result *result)
{
    return result->room_size;
}

#endif
