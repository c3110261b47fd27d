/* errors: the error codes of S3. */
#ifndef TOYSTORE_FS_S3_ERRORS_H
#define TOYSTORE_FS_S3_ERRORS_H

enum s3_error {
    S3_OK,
#define S3_ERROR(id, code, status, message) S3_##id,
#include "s3/errors.def"
#undef S3_ERROR
};

struct s3_error_info {
    const char *code;
    unsigned status;
    const char *message;
};
/* Returns the code, HTTP status and default message of an error other than S3_OK. */
const struct s3_error_info *s3_error_info(enum s3_error error);
/* Maps a negative errno from the vfs to an S3 error. An unknown errno becomes
 * S3_SERVICE_UNAVAILABLE, which clients retry. */
enum s3_error s3_error_from_errno(int error);

#endif
