/* Sends the settings and versions of the S3 buckets in a cut (format/buckets.h). */
#ifndef TOYSTORE_CLI_MIRROR_SEND_SEND_BUCKETS_H
#define TOYSTORE_CLI_MIRROR_SEND_SEND_BUCKETS_H

#include "cli/mirror/link.h"
#include "cli/mirror/scanned_tree.h"

/* Appends the bytes of BUCKETS, which are none if the cut has no bucket with settings. */
void send_buckets_list(struct scanned_tree *cut, struct buf *out);
/* Answers a HOLDINGS. Returns the number of versions that could not be read; each was printed. */
unsigned send_bucket(struct link *link, struct scanned_tree *cut, struct message holdings);

#endif
