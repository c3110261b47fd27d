/* Buckets that a plan removes, although they have locked versions on the receiver.
 *
 * Such a *kept* bucket loses its files and its unlocked versions, and stays where it is. If its
 * name is needed or its parent goes, it moves to the top of the mirror (apply_plan.c). The
 * confirmed cut then has a directory that the source lacks, so every later plan removes the bucket
 * again, which succeeds once its locks have ended.
 *
 * Invariant: a bucket is in NOTE_KEPT before it is moved or enters a cut, so that the comparison
 * never takes it for a local change. */
#ifndef TOYSTORE_FS_MIRROR_RECEIVE_LOCKED_BUCKETS_H
#define TOYSTORE_FS_MIRROR_RECEIVE_LOCKED_BUCKETS_H

#include "base/map.h"
#include "mirror/open_scanned_trees.h"

struct comparison;

/* The S3 buckets that the source has removed, but that object locks keep here. Starts zeroed. */
struct kept_buckets {
    struct map files; /* set of the FILEIDs of the buckets' directories */
    size_t new_count; /* number of buckets that this run was the first to keep */
};

/* Loads the set of removed buckets that remain because of locked versions. Call it once, with the
 * receiver's lock. */
void kept_buckets_load(struct kept_buckets *kept, const struct run *run);
bool kept_buckets_have(const struct kept_buckets *kept, const struct tree *tree, uint32_t entry);
/* Deletes the unlocked versions of the S3 buckets that a mirror's source has removed. Records in
 * `kept` the buckets that still have versions, and prints and logs each new one. */
void kept_buckets_update(struct kept_buckets *kept, const struct comparison *comparison);

#endif
