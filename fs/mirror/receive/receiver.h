/* The receiver's directory, and the steps that take it from one cut to the next.
 *
 *   stage     new objects are created in the staging directory     a kill keeps what is staged
 *   journal   the plan and the staged objects are recorded
 *   apply     the directory becomes the new tree                   the next run finishes this
 *   import    the settings and versions of S3 buckets follow       the next run repeats this
 *   verify    a snapshot is taken, and compared with the plan
 *   confirm   the snapshot gets its name, and the old one is released, in one step
 *
 * Invariants: the snapshot that is named CUT_RECEIVED equals a cut of the source, except for
 * lost files (repairs.h) and locked versions (kept_buckets.h). Without a journal, the directory has
 * the objects of that snapshot, unless it was changed locally. */
#ifndef TOYSTORE_FS_MIRROR_RECEIVE_RECEIVER_H
#define TOYSTORE_FS_MIRROR_RECEIVE_RECEIVER_H

#include "mirror/cuts.h"
#include "mirror/receive/receive_buckets.h"

struct receiver {
    struct run run;
    struct cut cut;           /* the last confirmed one; name.cut is 0 if there is none */
    struct scanned_tree base; /* of `cut`; see receiver_base() */
    struct cut_buckets buckets;
    struct kept_buckets kept;
};

/* Returns the scanned tree of the receiver's last confirmed snapshot, or an empty tree. */
struct scanned_tree *receiver_base(struct receiver *receiver);
void goal_free(struct goal *goal);

/* Applies a fully staged plan, and confirms the result as the snapshot goal->journal.cut. */
void receiver_advance(struct receiver *receiver, struct goal *goal);
/* Confirms a new snapshot `id` of the directory if it equals the last confirmed one. Costs one
 * scan. Returns false if the directory has changed, or if that is unknown. */
bool receiver_confirm_unchanged(struct receiver *receiver, uint32_t id);

/* Returns the id of the snapshot that an interrupted run was applying, and its mirror; or 0. */
uint32_t receiver_interrupted_cut(const struct receiver *receiver, uint32_t *ret_mirror);

/* The next two functions exit at local changes, unless --discard-changes was given. */

/* Finishes an interrupted update of the directory if `wanted` and there are no local changes.
 * Otherwise rolls back to the last confirmed snapshot. */
void receiver_recover(struct receiver *receiver, bool wanted);
/* Makes sure that the directory equals the last confirmed snapshot, apart from staged objects and
 * the times of directories. With `exactly`, these are removed and corrected too. */
void receiver_require_cut(struct receiver *receiver, bool exactly);

#endif
