/* late_put: keeps a sealed snapshot unchanged when a put that was stamped before it turns up
 * afterwards (PROTOCOL 12). Pure.
 *
 * A coordinator that stalls or dies can leave a put on a minority of the replicas. Reads of the
 * snapshot may have missed that put, so the round that completes it must not keep its stamp. */
#ifndef TOYSTORE_RULES_LATE_PUT_H
#define TOYSTORE_RULES_LATE_PUT_H

#include "rules/old_versions.h"
#include "rules/tally.h"

/* Returns true if a replica that has fenced `fence_us` must refuse to accept `incoming` over `own`:
 * its coordinator, which knew only `known_fence_us`, has not checked the stamp. */
bool late_put_is_fenced(const struct record *incoming, const struct record *own, uint64_t fence_us,
                        uint64_t known_fence_us);
/* Returns true if `incoming`, sent by `from` and not known to be chosen, must be settled by a round
 * instead of being copied over `own`. */
bool late_put_needs_round(const struct electorate *electorate, node_id from,
                          const struct record *incoming, const struct record *own,
                          uint64_t fence_us);

/* Checks the merged base of a round, and marks it as vouched if the promises show that it was
 * chosen: accepting it again would destroy that evidence. Returns false if they do not, and its
 * stamp is sealed. More promises may decide that. */
bool late_put_check(struct tally *tally, uint64_t fence_us);
/* Gives such a base a new stamp, and the history that snapshots have shown so far. */
void late_put_resolve(struct tally *tally, const struct old_version_rules *rules);

#endif
