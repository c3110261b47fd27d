/* full_disk_deletes: deletions that need a replica whose disk is full
 * (protocol/exclusive-put.md#full-replicas).
 *
 * A full replica lacks the records that it has refused. If another replica then fails, a record can
 * be neither read strictly nor deleted until the full one has accepted it. */
#ifndef TOYSTORE_CORE_REPLICA_FULL_DISK_DELETES_H
#define TOYSTORE_CORE_REPLICA_FULL_DISK_DELETES_H

#include "core/state/state.h"
#include "rules/electorate.h"

enum { TINY_RECORD_MAX = 512 }; /* bytes; enough for a tombstone that keeps no data */

/* A Paxos accept that this node is about to store. */
struct accept_facts {
    uint32_t partition;
    const struct electorate *electorate;
    const struct version *version;
    struct op_id on_behalf; /* op id of the put that the accept serves; sequence 0: none */
    bool is_own;            /* true if this node is the coordinator of the accept */
};

/* Returns true if this replica must store the Paxos `accept` even on a full disk: a deletion may
 * depend on it, and the other replicas that are reachable and not full are no quorum. The accept's
 * batch is then a BATCH_UNBLOCKS, which may use reserved space. */
bool full_replica_must_accept(const struct core *core, const struct accept_facts *accept);

/* Returns a mask of the replicas whose disks are full, as gossip or a recent refusal has shown. Bit
 * i stands for electorate->members[i]. */
uint32_t full_replicas(const struct core *core, const struct electorate *electorate);

#endif
