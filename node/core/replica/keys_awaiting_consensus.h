/* keys_awaiting_consensus: the keys for which this replica owes the snapshots a Paxos round
 * (protocol/snapshot-sealing.md#audit, protocol/snapshot-sealing.md#sloppy-puts).
 *
 * Each has a note in TOYSTORE_META, committed with the write that caused it. There are two causes:
 * - The record shows a sloppy put that the register has not admitted.
 * - The replica has accepted a put that is not known to be chosen, and that the audits of the other
 *   replicas may have missed. It does not finish its own audit before the round. */
#ifndef TOYSTORE_CORE_REPLICA_KEYS_AWAITING_CONSENSUS_H
#define TOYSTORE_CORE_REPLICA_KEYS_AWAITING_CONSENSUS_H

#include "base/list.h"
#include "base/map.h"
#include "core/replica/replica.h"

#define META_UNSETTLED "unsettled/"

struct unsettled_key {
    struct list link;
    /* The key's partition; UINT32_MAX until unsettled_partition() computes it. */
    uint32_t partition;
    bool sloppy;
    /* Timestamp of the earliest accepted put that is not known to be chosen; 0: none. */
    uint64_t stamp_us;
    uint64_t noted_us; /* when the key was found to need a Paxos round, by the monotonic clock */
    /* Counts accepted puts not known to be chosen, so that a Paxos round can detect a new one. */
    uint64_t accepts;
    size_t key_size;
    uint8_t key[];
};

struct unsettled {
    struct map keys;
    struct list order; /* all keys that need a Paxos round for snapshots, as struct unsettled_key */
    uint64_t admitted_us; /* snapshot clock when a sloppy put last entered a key's Paxos register */
};

struct unsettled *unsettled_new(void);
void unsettled_free(struct unsettled *unsettled);
void unsettled_restore(struct core *core, struct slice meta_key);
uint32_t unsettled_partition(const struct core *core, struct unsettled_key *note);

/* Each updates whether the key still needs a Paxos round for snapshots. Once work->record is final,
 * call unsettled_on_accept() after a Paxos accept, unsettled_on_chosen() after learning that the
 * key's register is chosen, and unsettled_on_write() after any write. */
void unsettled_on_accept(struct core *core, struct replica_work *work);
void unsettled_on_chosen(struct core *core, struct replica_work *work);
void unsettled_on_write(struct core *core, struct replica_work *work);
/* Stops tracking the key as needing a Paxos round, and adds the removal of its stored row to
 * `batch`. */
void unsettled_remove(struct core *core, struct slice key, struct batch *batch);

#endif
