/* Decides whether the receiver's directory may be updated by a sender. */
#ifndef TOYSTORE_FS_MIRROR_RECEIVE_ADMIT_H
#define TOYSTORE_FS_MIRROR_RECEIVE_ADMIT_H

#include "mirror/format/stream.h"
#include "mirror/receive/receiver.h"

/* Sets the receiver's mirror and last confirmed snapshot. Stops the run unless the directory is
 * empty, is this sender's mirror, or is its former source and --demote was given; overwrite.h says
 * when a sender may replace the files of a mirror that it does not continue. */
void admit_sender(struct receiver *receiver, const struct hello *hello);

#endif
