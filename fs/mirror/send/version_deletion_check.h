/* Decides which of the receiver's object versions the source has deleted, and which it has lost.
 *
 * A lost version is missing from the source's snapshot of the receiver's cut too, which would still
 * have a deleted one. After a loss, the receiver therefore deletes only the versions in that
 * snapshot. */
#ifndef TOYSTORE_FS_MIRROR_SEND_VERSION_DELETION_CHECK_H
#define TOYSTORE_FS_MIRROR_SEND_VERSION_DELETION_CHECK_H

#include "mirror/bucket_io.h"
#include "mirror/peer_connection.h"

struct surplus_judge {
    struct bucket *now; /* the bucket in the snapshot that is being sent */
    struct bucket base; /* the bucket in the last mirrored snapshot; its node is NULL if absent */
    bool may_be_lost;
};

/* Initializes *ret to decide whether S3 versions missing from bucket `now` of snapshot `cut` were
 * deleted or lost. `base` is the last snapshot shared with the mirror's receiver, or NULL. */
void surplus_judge_open(struct surplus_judge *ret, struct bucket *now, struct scanned_tree *cut,
                        struct scanned_tree *base);
void surplus_judge_close(struct surplus_judge *judge);
/* Answers a SURPLUS message, which lists versions that only the receiver has, with the ones to
 * delete. Prints the others, which the source has lost. */
void surplus_answer(struct surplus_judge *judge, struct link *link, struct slice bytes);
/* Adds to `digests` the readable S3 keys of judge->base, the bucket as it was last mirrored. */
void surplus_survey_base(struct surplus_judge *judge, struct key_digests *digests);

/* Returns true if a mirror's source cluster has recorded data loss, acknowledged or not. */
bool source_has_loss(const struct run *run);

#endif
