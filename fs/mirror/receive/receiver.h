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
 * lost files (rollback_plan.h) and locked versions (locked_buckets.h). Without a journal, the
 * directory has the objects of that snapshot, unless it was changed locally. */
#ifndef TOYSTORE_FS_MIRROR_RECEIVE_RECEIVER_H
#define TOYSTORE_FS_MIRROR_RECEIVE_RECEIVER_H

#include "mirror/mirror_snapshots.h"
#include "mirror/receive/receive_buckets.h"

struct receiver {
    struct run run;
    struct cut cut; /* the last completely received snapshot; name.cut is 0 if there is none */
    struct scanned_tree base; /* the tree of the snapshot `cut`; use receiver_base() */
    struct cut_buckets buckets;
    struct kept_buckets kept;
};

/* Returns the scanned tree of the receiver's last confirmed snapshot, or an empty tree. */
struct scanned_tree *receiver_base(struct receiver *receiver);
void goal_free(struct goal *goal);

/* Applies goal->plan, whose new files must all be staged, to a mirror's target directory, and
 * confirms the result as snapshot goal->journal.cut. Exits if the target was changed locally. */
void receiver_advance(struct receiver *receiver, struct goal *goal);
/* Takes snapshot `id` of a mirror's target, and marks it fully received if one scan shows that it
 * equals the previous one. Returns false if the target has changed, or if that is unknown. */
bool receiver_confirm_unchanged(struct receiver *receiver, uint32_t id);

/* Returns the id of the snapshot that an interrupted `toystore receive` was applying, and sets
 * *ret_mirror to the mirror's id. Both are 0 if there is no valid recovery journal. */
uint32_t receiver_interrupted_cut(const struct receiver *receiver, uint32_t *ret_mirror);

/* The next two functions exit at local changes, unless --discard-changes was given. */

/* Finishes an interrupted update of a mirror's target directory if `wanted`, and otherwise rolls it
 * back. If the target was changed locally, exits, or with --discard-changes rolls back. */
void receiver_recover(struct receiver *receiver, bool wanted);
/* Checks that a mirror's target directory equals the last fully received snapshot. If not, exits,
 * or with --discard-changes rolls it back. Staged files and directory times do not count as
 * changes; `exactly` rolls those back too. */
void receiver_require_cut(struct receiver *receiver, bool exactly);

#endif
