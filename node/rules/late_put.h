/* late_put: keeps a sealed snapshot unchanged when a put that was stamped before it turns up
 * afterwards (PROTOCOL 12). Pure.
 *
 * A coordinator that stalls or dies can leave a put on a minority of the replicas. Reads of the
 * snapshot may have missed that put, so the round that completes it must not keep its stamp. */
#ifndef TOYSTORE_RULES_LATE_PUT_H
#define TOYSTORE_RULES_LATE_PUT_H

#include "rules/old_versions.h"
#include "rules/tally.h"

/* Returns true if a replica must refuse to accept `incoming` over its `own` record, because the new
 * version is stamped at or before the replica's fence `fence_us`, and its coordinator, which knew
 * only the earlier `known_fence_us`, has not checked that stamp. */
bool late_put_is_fenced(const struct record *incoming, const struct record *own, uint64_t fence_us,
                        uint64_t known_fence_us);
/* Returns true if `incoming`, sent by `from`, must go through a Paxos round instead of being copied
 * over `own`: it is newer, is stamped at or before `fence_us`, and is not known to be chosen. */
bool late_put_needs_round(const struct electorate *electorate, node_id from,
                          const struct record *incoming, const struct record *own,
                          uint64_t fence_us);

/* Returns true if a Paxos round's merged record, tally->base, may keep its stamp: the stamp is
 * after `fence_us`, or the promises show that the record was chosen. A chosen record is marked as
 * vouched, since accepting it again would destroy that evidence. After false, more promises may
 * still decide it. */
bool late_put_check(struct tally *tally, uint64_t fence_us);
/* Gives tally->base, which late_put_check() has rejected, a new stamp and the history that
 * snapshots have shown so far. */
void late_put_resolve(struct tally *tally, const struct old_version_rules *rules);

#endif
