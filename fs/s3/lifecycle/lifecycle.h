/* lifecycle: the response headers and the daily run of lifecycle rules
 * (protocol/buckets.md#lifecycle-runs). */
#ifndef TOYSTORE_FS_S3_LIFECYCLE_LIFECYCLE_H
#define TOYSTORE_FS_S3_LIFECYCLE_LIFECYCLE_H

#include "s3/object/object.h"

/* Returns the seconds in a day for S3 lifecycle expiry. Tests link their own definition. */
int64_t s3_lifecycle_day_s(void);

/* Adds the header x-amz-expiration if a rule will delete the request's object, which has these
 * attributes and stored tags. `tags` may be NULL. */
void s3_lifecycle_reply(struct s3_request *request, const struct stat *attr,
                        const struct slice *tags);

/* Adds the header x-amz-expiration if a rule will delete the object that the request has just
 * stored. */
void s3_lifecycle_reply_stored(struct s3_request *request, uint64_t size,
                               const struct s3_metadata *metadata);

/* Adds x-amz-abort-date and x-amz-abort-rule-id if a rule will abort the request's upload. */
void s3_lifecycle_reply_upload(struct s3_request *request, int64_t initiated_s);

/* Takes part in the cluster's daily run of the rules, for as long as the node runs. Call on the
 * node's thread. */
struct s3_lifecycle *s3_lifecycle_start(struct toystore *node, const struct vfs_config *config);
/* Pauses or resumes the daily run. A paused run begins no further deletion. Accepts NULL. */
void s3_lifecycle_pause(struct s3_lifecycle *daily, bool is_paused);
/* Frees the state of the daily run, after the node has stopped. Accepts NULL. */
void s3_lifecycle_free(struct s3_lifecycle *daily);

#endif
