/* erasure_coding_layout: decides which layouts may hold erasure-coded chunks, and assigns each
 * member its Reed-Solomon evaluation point (protocol/erasure-coding.md#fitting-a-stripe). */
#ifndef TOYSTORE_RULES_ERASURE_CODING_LAYOUT_H
#define TOYSTORE_RULES_ERASURE_CODING_LAYOUT_H

#include "rules/layout.h"

enum { STRIPE_MIN = 2, POINTS_MAX = 256 };

/* Returns true if `members` with `copies` replicas can hold stripes of `k` data shards, and survive
 * as many failures as with replication. Otherwise `error`, which may be NULL with size 0, gives the
 * reason. */
bool stripe_fits(const struct layout_member *members, size_t count, uint32_t copies, uint32_t k,
                 char *error, size_t error_size);

/* Returns true if the members are in more than one zone. */
bool stripe_has_zones(const struct layout_member *members, size_t count);

/* Like stripe_fits(), for the members of a layout that uses erasure coding. */
bool stripe_fits_layout(const struct layout *layout, char *error, size_t error_size);

/* Returns true if the replicas of one erasure-coded partition can hold its shards, by
 * stripe_fits(). */
bool stripe_fits_partition(const struct layout *layout, uint32_t partition);

/* Sets the layout `next`, the successor of `previous`, to `k` data shards. Members keep their
 * Reed-Solomon evaluation points. A newcomer gets the free point that has been unused the longest,
 * because a former member may still have shards. `next` has at most POINTS_MAX members. */
void stripe_assign(struct layout *next, const struct layout *previous, uint32_t k);

#endif
