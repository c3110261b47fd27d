/* Decides whether the receiver's directory may be updated by a sender. */
#ifndef TOYSTORE_FS_MIRROR_RECEIVE_SENDER_ADMISSION_H
#define TOYSTORE_FS_MIRROR_RECEIVE_SENDER_ADMISSION_H

#include "mirror/format/sender_receiver_messages.h"
#include "mirror/receive/receiver.h"

/* Accepts a mirror's sender, and loads the mirror's id and last confirmed snapshot into `receiver`.
 * Exits unless the target directory is empty, is this sender's mirror, or is its former source and
 * --demote was given. For overwriting another mirror, see overwrite_guard.h. */
void admit_sender(struct receiver *receiver, const struct hello *hello);

#endif
