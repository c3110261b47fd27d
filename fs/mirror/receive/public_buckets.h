/* Warns of the S3 buckets that a mirror update makes public on the receiver. */
#ifndef TOYSTORE_FS_MIRROR_RECEIVE_PUBLIC_BUCKETS_H
#define TOYSTORE_FS_MIRROR_RECEIVE_PUBLIC_BUCKETS_H

#include "mirror/receive/local_change_check.h"

/* Prints the S3 buckets that a mirror update will make publicly readable. Call it before applying
 * goal->plan, so that the warning appears even if the process is killed. */
void public_buckets_announce(const struct goal *goal);

#endif
