/* witness_failover: decides when a data replica counts as down, so that the partition's witness
 * stands in for it and a file chunk is acknowledged with fewer copies of its data
 * (protocol/witnesses.md#standing-in).
 *
 * That costs redundancy, so a replica that is merely slow or briefly silent is waited for. It is
 * down if gossip has declared it dead, if it is recovering, if a request to it has failed, or if it
 * has not confirmed the write by stand_in_due_us(). */
#ifndef TOYSTORE_CORE_COORD_WITNESS_FAILOVER_H
#define TOYSTORE_CORE_COORD_WITNESS_FAILOVER_H

#include "core/state/state.h"
#include "rules/electorate.h"

enum { STAND_IN_PATIENCE_MS = 10000 };

/* Returns a mask of the witnesses among the replicas that store only the metadata of `key`. If
 * there are none, the ordinary quorums apply. */
uint32_t stand_in_witnesses(const struct electorate *electorate, struct slice key);

/* Returns the time at which a request stops waiting for data replicas: after STAND_IN_PATIENCE_MS,
 * or halfway to its deadline if that is earlier. */
uint64_t stand_in_due_us(uint64_t begun_us, uint64_t deadline_us);

/* Returns a mask of the non-witness replicas that are dead, removed, recovering or stalled. */
uint32_t stand_in_down(const struct core *core, uint32_t partition,
                       const struct electorate *electorate);

/* Returns true if this status of a reply, or of a failed call, shows that a data replica is down.
 * A replica that is full or busy, or lacks the chunk, is not. */
bool stand_in_means_down(enum toystore_status status);

/* Notes that a data replica has not confirmed in time. Otherwise each further chunk would wait that
 * long too. The replica counts as down for STAND_IN_PATIENCE_MS, or until stand_in_on_answer(). */
void stand_in_on_stall(struct core *core, node_id id);
void stand_in_on_answer(struct core *core, node_id id);

/* Notes that a replica has refused a record for lack of space. */
void stand_in_on_no_space(struct core *core, node_id id);

/* Whether a put of new data needs a witness whose disk is full. Such a put must not reach a
 * replica, or its outcome would be unknown. The requesting node and the coordinator both check,
 * because either may be the first to know. A put that passes both is accepted from the witness's
 * reserve. */
enum witness_need {
    WITNESS_NO_OBSTACLE,
    WITNESS_MAY_BE_NEEDED, /* a data replica is silent; the put waits until it is up or down */
    WITNESS_NEEDED
};
enum witness_need stand_in_needs_full_witness(const struct core *core, struct slice key,
                                              enum toystore_kind kind, size_t value_size,
                                              const struct electorate *electorate);

/* Returns true if a put of `key` needs a full witness for its quorum. That witness may have no
 * space even for a deletion, and should coordinate the put: it commits its own copy first, so its
 * NO-SPACE leaves the put not applied, instead of in doubt. */
bool stand_in_must_coordinate(const struct core *core, struct slice key,
                              const struct electorate *electorate);

#endif
