/* Sends the contents of the files that the receiver still needs. */
#ifndef TOYSTORE_FS_MIRROR_SEND_SEND_FILES_H
#define TOYSTORE_FS_MIRROR_SEND_SEND_FILES_H

#include "mirror/peer_connection.h"
#include "mirror/send/diff.h"

/* Waits for the receiver's NEEDS, and sends those files of `new`. Draws the progress bar. */
void send_files(struct link *link, struct scanned_tree *old, struct scanned_tree *new,
                const struct diff *diff);

#endif
