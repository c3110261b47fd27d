/* Used while bucket/ is not built: no bucket is public or has CORS rules. */
#include "s3/request.h"

bool s3_public_allows(const struct s3_request *request)
{
    (void)request;
    return false;
}

enum s3_error s3_object_acl_check(const struct s3_request *request)
{
    return strcmp(s3_header(request, "x-amz-acl"), "public-read") == 0 ? S3_NOT_IMPLEMENTED : S3_OK;
}

void s3_cors_add_headers(struct s3_request *request)
{
    (void)request;
}
