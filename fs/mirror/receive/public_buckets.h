/* Says which S3 buckets a plan makes public on the receiver. */
#ifndef TOYSTORE_FS_MIRROR_RECEIVE_PUBLIC_BUCKETS_H
#define TOYSTORE_FS_MIRROR_RECEIVE_PUBLIC_BUCKETS_H

#include "mirror/receive/comparison.h"

/* Prints the S3 buckets that the plan makes public. Call it before applying the plan, in case the
 * run is killed. */
void public_buckets_announce(const struct goal *goal);

#endif
