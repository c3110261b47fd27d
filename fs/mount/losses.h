/* losses: a mount's part in reporting lost data (PROTOCOL 18). It logs what the file layer and the
 * delegations lose, hands that to the node for delivery, and keeps a copy on this machine while it
 * is not delivered. It also delivers what earlier mounts have left there. */
#ifndef TOYSTORE_FS_MOUNT_LOSSES_H
#define TOYSTORE_FS_MOUNT_LOSSES_H

#include "rules/loss_list.h"

#include <toystore/toystore.h>

struct mount_losses;
struct session;

/* The node must have joined its cluster. */
struct mount_losses *mount_losses_new(struct toystore *node);
void mount_losses_free(struct mount_losses *losses);

/* Reports the loss of `path`. Call it on the node's thread. */
void mount_losses_add(struct mount_losses *losses, enum loss_cause cause, struct slice path,
                      const char *reason);

/* The rest is for the main thread, because it may wait for a disk. */

/* Updates the copy on this machine, and takes over those of mounts that have ended. */
void mount_losses_update(struct mount_losses *losses);
/* For a handover: updates the copy on this machine, which the next worker takes over. Returns false
 * if it cannot be written. Sets `*ret_has_lost` if this mount has ever lost data. */
bool mount_losses_save(struct mount_losses *losses, bool *ret_has_lost);
void mount_losses_inherit(struct mount_losses *losses); /* an earlier worker has lost data */
/* Reports all that is still unpublished as lost, and waits a few seconds for the delivery. The node
 * may have stopped. Returns true if this mount has ever lost data. */
bool mount_losses_end(struct mount_losses *losses, struct session *session);

#endif
