/* cell: the oracle for one storage location, such as a path or a block of a file. It checks that
 * the location is a regular register: a read returns the last confirmed write, or a write that
 * overlaps the read or has an unknown outcome. Value 0 is the initial one.
 *
 * Times are ticks, which count the events of a workload and so give their exact order. */
#ifndef TOYSTORE_SIM_CELL_H
#define TOYSTORE_SIM_CELL_H

#include "base/base.h"

#define CELL_NEVER UINT32_MAX

struct cell_write {
    uint32_t value;
    uint32_t began;
    uint32_t ended;     /* a write that begins later overrides it; CELL_NEVER: still unknown */
    uint32_t confirmed; /* every later read must reflect it; CELL_NEVER: not confirmed */
    bool refused;       /* it has certainly had no effect */
};

struct cell {
    struct cell_write *writes; /* in the order in which they began */
    size_t count, capacity;
};

void cell_free(struct cell *cell);
/* Adds a write with an unknown outcome, and returns its index. */
size_t cell_begin(struct cell *cell, uint32_t value, uint32_t tick);
/* Returns true if a read that began at `tick` and ends now may return this write. */
bool cell_shows(const struct cell *cell, const struct cell_write *write, uint32_t tick);
/* Likewise, for any write of `value`. */
bool cell_allows(const struct cell *cell, uint32_t value, uint32_t tick);

#endif
