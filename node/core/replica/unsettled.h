/* unsettled: the keys for which this replica owes the snapshots a Paxos round (PROTOCOL 12).
 *
 * Each has a note in TOYSTORE_META, committed with the write that caused it. There are two causes:
 * - The record shows a sloppy put that the register has not admitted.
 * - The replica has accepted a put that is not known to be chosen, and that the audits of the other
 *   replicas may have missed. It does not finish its own audit before the round. */
#ifndef TOYSTORE_CORE_UNSETTLED_H
#define TOYSTORE_CORE_UNSETTLED_H

#include "base/list.h"
#include "base/map.h"
#include "core/replica/replica.h"

#define META_UNSETTLED "unsettled/"

struct unsettled_key {
    struct list link;
    uint32_t partition; /* UINT32_MAX: not computed yet; see unsettled_partition() */
    bool sloppy;
    uint64_t stamp_us; /* of the earliest such accept; 0: none */
    uint64_t noted_us; /* monotonic */
    uint64_t accepts;  /* counts such accepts, so that a round can tell if there was another */
    size_t key_size;
    uint8_t key[];
};

struct unsettled {
    struct map keys;
    struct list order;    /* of struct unsettled_key */
    uint64_t admitted_us; /* the snapshot clock when a sloppy put was last admitted */
};

struct unsettled *unsettled_new(void);
void unsettled_free(struct unsettled *unsettled);
void unsettled_restore(struct core *core, struct slice meta_key);
uint32_t unsettled_partition(const struct core *core, struct unsettled_key *note);

/* Each is called in the work on a key, when work->record is final: after an accept, after the
 * replica has learned that its register is chosen, and after any write. */
void unsettled_on_accept(struct core *core, struct replica_work *work);
void unsettled_on_chosen(struct core *core, struct replica_work *work);
void unsettled_on_write(struct core *core, struct replica_work *work);
/* Removes the key's note, with the commit of `batch`. */
void unsettled_remove(struct core *core, struct slice key, struct batch *batch);

#endif
