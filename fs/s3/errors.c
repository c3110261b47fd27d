/* The table of S3 errors, and the mapping from errno values to them; see errors.h. */
#include "s3/errors.h"

#include "base/base.h"

static const struct s3_error_info infos[] = {
#define S3_ERROR(id, code, status, message) [S3_##id] = {code, status, message},
#include "s3/errors.def"
#undef S3_ERROR
};

const struct s3_error_info *s3_error_info(enum s3_error error)
{
    assert(error != S3_OK && (size_t)error < ARRAY_COUNT(infos));
    return &infos[error];
}

enum s3_error s3_error_from_errno(int error)
{
    switch (-error) {
    case ENOENT:
        return S3_NO_SUCH_KEY;
    case ENOTDIR:
    case EISDIR:
    case ENOTEMPTY:
    case ELOOP:
    case ENXIO:
        return S3_PATH_CONFLICT;
    case EEXIST:
    case ECANCELED:
        return S3_PRECONDITION_FAILED;
    case EPERM:
    case EACCES:
    case EXDEV:
        return S3_ACCESS_DENIED;
    case EINVAL:
        return S3_INVALID_ARGUMENT;
    case ENAMETOOLONG:
        return S3_KEY_TOO_LONG;
    case EFBIG:
        return S3_ENTITY_TOO_LARGE;
    case E2BIG:
        return S3_METADATA_TOO_LARGE;
    case EDQUOT:
        return S3_QUOTA_EXCEEDED;
    case ENOSPC:
        return S3_STORAGE_FULL;
    case EOPNOTSUPP:
        return S3_NOT_IMPLEMENTED;
    case EBUSY:
        return S3_SLOW_DOWN;
    default:
        return S3_SERVICE_UNAVAILABLE;
    }
}
