/* Reports the data that a mount has lost (protocol/losses.md#recording-a-loss). Each loss of the
 * file layer or of a delegation is logged, and passed to the node for delivery to the cluster. A
 * copy stays on this machine until it is delivered. The copies that earlier mounts have left there
 * are delivered too. */
#ifndef TOYSTORE_FS_MOUNT_DATA_LOSS_REPORT_H
#define TOYSTORE_FS_MOUNT_DATA_LOSS_REPORT_H

#include "rules/loss_list.h"

#include <toystore/toystore.h>

struct mount_losses;
struct session;

/* Creates the mount's reporter of lost data. The node must have joined its cluster. */
struct mount_losses *mount_losses_new(struct toystore *node);
void mount_losses_free(struct mount_losses *losses);

/* Reports the loss of `path`. Call it on the node's thread. */
void mount_losses_add(struct mount_losses *losses, enum loss_cause cause, struct slice path,
                      const char *reason);

/* The rest is for the main thread, because it may wait for a disk. */

/* Updates the local file of undelivered loss reports, and takes over the files of mounts that have
 * ended. */
void mount_losses_update(struct mount_losses *losses);
/* Updates the local file of undelivered loss reports, which the mount's next process takes over.
 * Returns false if it cannot be written. Sets `*ret_has_lost` if this mount has ever lost data. */
bool mount_losses_save(struct mount_losses *losses, bool *ret_has_lost);
/* Records that an earlier process of this mount has lost data. */
void mount_losses_inherit(struct mount_losses *losses);
/* Reports all file changes that are still not stored in the cluster as lost, and waits a few
 * seconds for the reports' delivery. The node may have stopped. Returns true if this mount has ever
 * lost data. */
bool mount_losses_end(struct mount_losses *losses, struct session *session);

#endif
