/* The policy of a browser's upload: a signed JSON document that says until when the form may be
 * used, and which values its fields may have. A field that no condition mentions is refused,
 * except the signature and checksums. */
#ifndef TOYSTORE_FS_S3_BUCKET_FORM_POLICY_H
#define TOYSTORE_FS_S3_BUCKET_FORM_POLICY_H

#include "s3/request.h"

struct s3_form_verdict {
    enum s3_error error; /* S3_OK, S3_INVALID_POLICY_DOCUMENT or S3_ACCESS_DENIED */
    char why[160];
    uint64_t size_min, size_max; /* the range of file sizes, in bytes, that the policy allows */
};

/* Checks a form's fields against its policy's conditions and expiration, and returns the verdict
 * with the allowed range of file sizes. `policy` is in base64. `fields` has lowercase names, and
 * includes "bucket". */
struct s3_form_verdict s3_form_policy_check(struct slice policy, const struct s3_field *fields,
                                            size_t count, int64_t now_seconds);

#endif
