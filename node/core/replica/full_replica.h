/* full_replica: deletions that need a replica whose disk is full (PROTOCOL 4, "Full replicas").
 *
 * A full replica lacks the records that it has refused. If another replica then fails, a record can
 * be neither read strictly nor deleted until the full one has accepted it. */
#ifndef TOYSTORE_CORE_REPLICA_FULL_REPLICA_H
#define TOYSTORE_CORE_REPLICA_FULL_REPLICA_H

#include "core/state/state.h"
#include "rules/electorate.h"

enum { TINY_RECORD_MAX = 512 }; /* the size of a tombstone that keeps no data */

/* An accept that this node is about to store. */
struct accept_facts {
    uint32_t partition;
    const struct electorate *electorate;
    const struct version *version;
    struct op_id on_behalf; /* the put that it is for; sequence 0: none */
    bool is_own;            /* this node coordinates it */
};

/* Returns true if a deletion may depend on the accept, and the other replicas that are reachable
 * and not full are no quorum. Its batch is then a BATCH_UNBLOCKS. */
bool full_replica_must_accept(const struct core *core, const struct accept_facts *accept);

/* Returns the replicas that are full, as gossip or a recent refusal has shown. */
uint32_t full_replicas(const struct core *core, const struct electorate *electorate);

#endif
