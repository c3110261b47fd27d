/* tolerance: how many more storage nodes the data can lose, counted from what exists (PROTOCOL 7,
 * "Fault tolerance"). Removals, the choice of layouts and `toystore status` all use this function.
 */
#ifndef TOYSTORE_RULES_TOLERANCE_H
#define TOYSTORE_RULES_TOLERANCE_H

#include "rules/electorate.h"

/* What is known of one partition's replicas, as masks of its electorate. A replica counts in the
 * other masks only if it is in `answering` too. */
struct replica_evidence {
    uint32_t answering;
    uint32_t recovering; /* has lost state */
    uint32_t unknown;    /* may be recovering */
    uint32_t caught_up;  /* has every key that was acknowledged before the oldest live layout */
    uint32_t compared;   /* has every acknowledged key; see tolerance_compare() */
    uint32_t has_bodies; /* has the body of each of its heads */
    uint32_t hinted;     /* another node has hints for it */
    uint32_t full;       /* refuses new data */
    bool is_empty;       /* the compared replicas have no keys */
};

typedef struct replica_evidence replica_evidence_fn(const void *arg, uint32_t partition,
                                                    const struct electorate *electorate);

struct tolerance {
    /* So many more nodes can be lost for good, whichever they are, and all acknowledged data is
     * still there. Negative: some of it may exist only on nodes that do not count. */
    int replicated, coded; /* `coded` is INT_MAX without a stripe */
    int writable;          /* so many more can fail, and each partition keeps all quorums */
    /* Numbers of partitions: */
    uint32_t unanswered;  /* in which too few replicas answer to meet every write quorum */
    uint32_t undecodable; /* in which fewer than k replicas of coded data answer */
    uint32_t unreadable, unwritable; /* without that quorum in some live layout */
};

/* Evaluates the partitions of `oldest`; no others can have data. The layouts may be the same. */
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
