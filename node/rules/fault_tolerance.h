/* fault_tolerance: how many more storage nodes the data can lose, counted from what exists
 * (protocol/fault-tolerance.md#surveys). Removals, the choice of layouts and `toystore status` all
 * use this function. */
#ifndef TOYSTORE_RULES_FAULT_TOLERANCE_H
#define TOYSTORE_RULES_FAULT_TOLERANCE_H

#include "rules/electorate.h"

/* What is known of one partition's replicas, as masks of its electorate. A replica counts in the
 * other masks only if it is in `answering` too. */
struct replica_evidence {
    uint32_t answering;
    uint32_t recovering; /* replicas that have lost state */
    uint32_t unknown;    /* replicas that may have lost state, which has not been ruled out */
    uint32_t caught_up;  /* replicas with every key acknowledged before the oldest live layout */
    uint32_t compared;   /* replicas with every acknowledged key, by tolerance_compare() */
    uint32_t has_bodies; /* replicas that have the data of every chunk whose metadata they store */
    uint32_t hinted;     /* replicas for which another node holds hints */
    uint32_t full;       /* replicas that are full, and refuse new data */
    bool is_empty;       /* true if the replicas in `compared` have no keys */
};

typedef struct replica_evidence replica_evidence_fn(const void *arg, uint32_t partition,
                                                    const struct electorate *electorate);

struct tolerance {
    /* Number of further nodes, whichever they are, that can be lost for good without losing
     * acknowledged replicated or erasure-coded data. Negative if some of it may exist only on nodes
     * that do not count. `coded` is INT_MAX without erasure coding. */
    int replicated, coded;
    int writable; /* number of further nodes that can fail while each partition keeps all quorums */
    /* Partitions in which too few replicas answer to meet every write quorum. */
    uint32_t unanswered;
    uint32_t undecodable; /* erasure-coded partitions in which fewer than k replicas answer */
    /* Partitions without a read or a write quorum in some live layout. */
    uint32_t unreadable, unwritable;
};

/* Computes the fault tolerance from the partitions of the layout `oldest`; no others can have data.
 * `newest` may be the same layout. */
struct tolerance tolerance_of(const struct layout *oldest, const struct layout *newest,
                              replica_evidence_fn *evidence_of, const void *arg);

static inline bool tolerance_keeps_all(const struct tolerance *tolerance)
{
    return tolerance->replicated >= 0 && tolerance->coded >= 0;
}

/* Returns those of `members` that have every acknowledged key of a range, given their Merkle
 * digests of that range by place in the electorate. None of `members` may be recovering. */
uint32_t tolerance_compare(const struct electorate *electorate, uint32_t members,
                           const uint64_t digests[ELECTORATE_MAX]);

#endif
