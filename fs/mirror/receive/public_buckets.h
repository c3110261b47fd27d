/* Says which S3 buckets a plan makes public on the receiver. */
#ifndef TOYSTORE_FS_MIRROR_RECEIVE_PUBLIC_BUCKETS_H
#define TOYSTORE_FS_MIRROR_RECEIVE_PUBLIC_BUCKETS_H

#include "mirror/receive/comparison.h"

/* Call before the plan is applied, so that a run that is killed has said it too. */
void public_buckets_announce(const struct goal *goal);

#endif
