/* Bucket policies. The one supported shape lets anonymous clients read, and perhaps list, below a
 * prefix: statements with Effect "Allow", Principal "*", the actions below, and resources that are
 * a key or end with "*". s3:ListBucket may have a condition on s3:prefix. */
#ifndef TOYSTORE_FS_S3_BUCKET_POLICY_H
#define TOYSTORE_FS_S3_BUCKET_POLICY_H

#include "base/base.h"
#include "s3/errors.h"

enum { S3_POLICY_SIZE_MAX = 20 * 1024 };

enum s3_policy_action { S3_POLICY_GET_OBJECT, S3_POLICY_LIST_BUCKET, S3_POLICY_GET_LOCATION };

/* Checks that `policy` is a well-formed, supported policy for `bucket`. Returns S3_OK; or
 * S3_MALFORMED_POLICY or S3_NOT_IMPLEMENTED, with a static sentence in *ret_why. */
enum s3_error s3_policy_check(struct slice policy, const char *bucket, const char **ret_why);
/* Returns true if the policy lets anonymous clients perform `action` on `name`, the object's key or
 * the listing's prefix. A policy that fails s3_policy_check(), as it does after its bucket was
 * renamed, allows nothing. */
bool s3_policy_allows(struct slice policy, const char *bucket, enum s3_policy_action action,
                      const char *name);

#endif
