/* The size, time and ETag of an object. The ETag is, in this order:
 *
 *   1. the one stored at the upload, if the size and mtime stored with it still match. A write
 *      removes that attribute; the comparison covers mounts of older versions;
 *   2. the MD5 of a small file;
 *   3. vfs_content_stamp(), followed by "-1", so that clients do not take it for an MD5.
 */
#include "fs/core/store/xattr_list.h"
#include "s3/object/object_priv.h"
#include "s3/object/multipart_parts.h"
#include "vfs/vfs_content_fingerprint.h"

#include <inttypes.h>
#include <stdio.h>

enum { HEX_SIZE = 2 * S3_MD5_SIZE, PART_DIGITS_MAX = 5 };

struct slice s3_etag_xattr(const char *etag, uint64_t size, struct timespec modified,
                           char buffer[S3_ETAG_XATTR_SIZE])
{
    snprintf(buffer, S3_ETAG_XATTR_SIZE, "%.39s %" PRIu64 " %" PRId64 ".%09ld", etag, size,
             (int64_t)modified.tv_sec, modified.tv_nsec);
    return slice_str(buffer);
}

static bool take_stored_etag(struct slice value, struct s3_object_info *info)
{
    char etag[S3_ETAG_SIZE] = "", expected[S3_ETAG_XATTR_SIZE];
    for (size_t i = 0; i < value.size && i < sizeof etag - 1 && value.data[i] != ' '; i++)
        etag[i] = (char)value.data[i];
    const char *suffix = etag + HEX_SIZE;
    size_t digits = suffix[0] == '-' ? strspn(suffix + 1, "0123456789") : 0;
    if (strspn(etag, "0123456789abcdef") != HEX_SIZE || digits > PART_DIGITS_MAX ||
        strlen(suffix) != (digits > 0 ? digits + 1 : 0) ||
        !slice_equal(value, s3_etag_xattr(etag, info->size, info->modified, expected)))
        return false;
    memcpy(info->etag, etag, sizeof etag);
    return true;
}

static void stamp_etag(const struct vfs_result *found, char ret[S3_ETAG_SIZE])
{
    struct hash128 hash = vfs_content_stamp(found);
    s3_hex_encode(slice_of(hash.bytes, sizeof hash.bytes), ret);
    memcpy(ret + HEX_SIZE, "-1", sizeof "-1");
}

void s3_object_describe(const struct vfs_result *found, struct s3_object_info *ret_info)
{
    *ret_info =
        (struct s3_object_info){.modified = found->attr.st_mtim, .changed = found->attr.st_ctim};
    if (S_ISDIR(found->attr.st_mode)) {
        ret_info->kind =
            vfs_xattr_find(found, S3_XATTR_IMPLICIT) ? S3_OBJECT_IMPLICIT : S3_OBJECT_DIRECTORY;
    } else if (S_ISREG(found->attr.st_mode)) {
        const struct slice *stored = vfs_xattr_find(found, XATTR_ETAG);
        ret_info->kind = S3_OBJECT_FILE;
        ret_info->size = (uint64_t)found->attr.st_size;
        ret_info->etag_stored = stored && take_stored_etag(*stored, ret_info);
    }
    if (ret_info->etag_stored)
        return;
    if (ret_info->size > VFS_SMALL_MAX) {
        stamp_etag(found, ret_info->etag);
        return;
    }
    struct s3_checksum md5 = s3_checksum_of(S3_CHECKSUM_MD5, found->bytes);
    s3_hex_encode(slice_of(md5.bytes, S3_MD5_SIZE), ret_info->etag);
}

int s3_object_find(const struct vfs_result *found, const char *key, struct s3_object_info *ret_info)
{
    if (found->error < 0)
        return found->error == -ENOTDIR ? -ENOENT : found->error;
    s3_object_describe(found, ret_info);
    enum s3_object_kind wanted = s3_key_is_directory(key) ? S3_OBJECT_DIRECTORY : S3_OBJECT_FILE;
    return ret_info->kind == wanted ? 0 : -ENOENT;
}

bool s3_object_part(const struct vfs_result *found, const struct s3_object_info *object,
                    unsigned number, struct s3_part_place *ret)
{
    const struct slice *sizes = vfs_xattr_find(found, S3_XATTR_PARTS);
    if (object->etag_stored && strchr(object->etag, '-') && sizes &&
        s3_part_sizes_find(*sizes, object->size, number, ret))
        return true;
    *ret = (struct s3_part_place){.count = 1, .size = object->size};
    return false;
}
