/* The plan that returns the receiver's directory to its last confirmed cut.
 *
 * A file that must be restored, but that the cut has lost (lost_file_check.h), is left out. The cut
 * then differs from the sender's, so the sender sends that file again. A promotion has no sender,
 * and keeps a file that has been put in the place of a lost one: that may be the only good copy. */
#ifndef TOYSTORE_FS_MIRROR_RECEIVE_ROLLBACK_PLAN_H
#define TOYSTORE_FS_MIRROR_RECEIVE_ROLLBACK_PLAN_H

#include "mirror/receive/local_change_check.h"

/* Encodes a plan that rolls the live directory back to the last confirmed snapshot; `comparison`
 * compares the two. A regular file that the plan creates is copied from the snapshot's file
 * plan_item.basis; if that is TREE_NONE, the live file at the same path is kept. */
void repairs_encode(const struct comparison *comparison, struct scratch_buf *out);

#endif
