/* diverged_record_merge: merges two records of one key whose histories may have diverged
 * (protocol/forks.md#merging-registers).
 *
 * A replica that was rolled back, and served before it knew, has forgotten its votes. Ballots then
 * no longer say which register is newer, so the chains of puts decide, and both versions are kept
 * if neither writer has seen the other's. */
#ifndef TOYSTORE_RULES_DIVERGED_RECORD_MERGE_H
#define TOYSTORE_RULES_DIVERGED_RECORD_MERGE_H

#include "wire/record.h"

/* In TOYSTORE_META: this node has taken part in a merge, and has not checked the store since. */
#define META_MERGE_UNCHECKED "merge_unchecked"

/* Key prefix of a node's merge receipt (core/merge/merge_completion_receipt.c); the node's id
 * follows. */
#define KEY_MERGE_RECEIPTS ".toystore/config/merged-"

struct fork_facts {
    /* Era (layout and epoch) of the merge; every replica that it copies from has recorded it. */
    struct era era;
    /* Era (layout and epoch) of the last tombstone collection; registers may have forgotten earlier
     * puts. */
    struct era collected;
    /* Earliest time of a put that this replica has accepted since its rollback; 0 if it is not
     * known to have accepted any. */
    uint64_t served_since_us;
    /* True if a new sloppy put gets no snapshot timestamp
     * (protocol/snapshot-sealing.md#sloppy-puts). */
    bool unstamped;
};

enum fork_outcome {
    FORK_BY_BALLOT, /* no special merge is needed: the higher ballot wins as usual */
    FORK_MERGED,    /* the result has every acknowledged version */
    /* All versions are kept, but the winner still needs the loser's mode and owner. */
    FORK_MODE_LEFT,
    FORK_DISPLACED /* the result lacks a version that cannot be stored as a sibling */
};

/* Merges two replicas' records of `key`, whose histories may have diverged. Sets *ret, which
 * borrows from the inputs and the arena, unless the outcome is FORK_BY_BALLOT. */
enum fork_outcome fork_merge(struct arena *arena, struct slice key, const struct fork_facts *facts,
                             const struct record *own, const struct record *theirs,
                             struct record *ret);

/* If `reg` results from a merge that had to drop a version, because it cannot be a sibling, returns
 * the causal history entry (`cover`) that identifies this version and has the merge's era.
 * Otherwise returns NULL. */
const struct cover *fork_find_displaced(const struct reg *reg);
/* Returns true if two versions of the directory `key` have the same prefix for their entries. */
bool fork_has_same_entries(struct slice key, const struct version *a, const struct version *b);

/* Returns true if a rolled-back replica's version `own` predates both the rollback and a collection
 * of tombstones. A current replica that lacks the key has then deleted it. */
bool fork_is_obsolete(const struct fork_facts *facts, const struct reg *own);

/* Returns true for internal keys, such as locks, of which a merge may keep either version. */
bool fork_is_bookkeeping(struct slice key);
/* Returns true for the key of a directory's location record
 * (protocol/directory-rename.md#location-records). */
bool fork_is_location(struct slice key);

#endif
