/* s3_bucket_xattr: the hidden extended attribute of a directory that may have S3 bucket settings
 * (vfs/bucket_settings.h). It is outside the namespaces that users can read or set, is not listed
 * or inherited, and is never removed. */
#ifndef TOYSTORE_FS_CORE_STORE_S3_BUCKET_XATTR_H
#define TOYSTORE_FS_CORE_STORE_S3_BUCKET_XATTR_H

#include "fs/core/store/fs_priv.h"
#include "fs/core/store/xattr_list.h"

#define XATTR_BUCKET_MARK "toystore.bucket"

/* Returns true if the entry is a directory that may have S3 bucket settings. `seen` must not come
 * from a listing alone, which lacks extended attributes. */
static inline bool seen_has_bucket_mark(const struct seen *seen)
{
    return seen->kind == TOYSTORE_DIRECTORY &&
           xattr_has(xattr_of_extra(blob_slice(seen->extra)), XATTR_BUCKET_MARK);
}

#endif
