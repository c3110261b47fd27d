/* The guard against a run that would replace a mirror's files with those of another source.
 *
 * A run continues a mirror if it comes from the recorded source, and that source has the receiver's
 * cut. Any other run into a mirror that has files needs the user's confirmation, --overwrite CODE.
 * The receiver records the confirmation, so it covers the repetitions of an interrupted run. */
#ifndef TOYSTORE_FS_MIRROR_RECEIVE_OVERWRITE_GUARD_H
#define TOYSTORE_FS_MIRROR_RECEIVE_OVERWRITE_GUARD_H

#include "client/overlay/mirror_source_identity.h"
#include "mirror/format/sender_receiver_messages.h"
#include "mirror/receive/receiver.h"

/* Reads which source the directory is mirrored from. ret->mirror is 0 if none is recorded. */
void overwrite_read_record(const struct run *run, struct source_record *ret);

/* Exits unless the sender continues the mirror with the id run.name.mirror, or may overwrite it.
 * `known` is the stored record of the mirror's source; returns the record to store for this
 * sender. */
struct source_record overwrite_check(const struct receiver *receiver, const struct hello *hello,
                                     const struct source_record *known);
/* Stores `record` as the source of the run's mirror, unless it equals the stored record `known`. */
void overwrite_store_record(const struct run *run, struct source_record record,
                            const struct source_record *known);

#endif
