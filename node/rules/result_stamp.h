/* result_stamp: the stamp (PROTOCOL 12) of the file record or tombstone that a get has found.
 *
 * The public result cannot grow, so the stamp uses a member that only TOYSTORE_ROOM documents. It
 * reaches only the embedding process. */
#ifndef TOYSTORE_RULES_RESULT_STAMP_H
#define TOYSTORE_RULES_RESULT_STAMP_H

#include <toystore/toystore.h>

/* A tombstone is collected only when no snapshot shows a version before it. */
enum { STAMP_OF_ABSENCE = 1 };

static inline void result_set_stamp(struct toystore_result *result, uint64_t stamp_us)
{
    result->room_size = stamp_us;
}

/* Returns 0 if the stamp is unknown, as for a cached result of the process's own put. */
static inline uint64_t result_stamp(const struct toystore_result *result)
{
    return result->room_size;
}

#endif
