/* name_validation: which texts can be bucket names and object keys, and how S3 encodes texts. */
#ifndef TOYSTORE_FS_S3_NAME_VALIDATION_H
#define TOYSTORE_FS_S3_NAME_VALIDATION_H

#include "base/buf.h"
#include "base/utf8.h"
#include "s3/errors.h"

enum { S3_KEY_MAX = 1024 }; /* most bytes in an object key */

/* Whether a top-level directory with this name is a bucket: any file name in UTF-8 that does not
 * start with ".", except lost+found. CreateBucket has stricter rules. */
bool s3_is_bucket_name(const char *name);
/* The name that is appended to a directory object's key to form the hidden key that holds its
 * object lock (versions/directory_object_lock.c). */
#define S3_STAND_IN_NAME ".toystore-directory-lock"
/* Returns true if object keys may not contain `name`: it is the hidden name that holds a
 * directory's object lock (S3_STAND_IN_NAME), or names a directory with files that a mirror is
 * still receiving. */
bool s3_is_reserved_name(struct slice name);
/* Drops the leading slashes of *key, and checks that the rest is a relative path, which may end
 * with one "/". Returns S3_OK, S3_INVALID_URI (not UTF-8), S3_INVALID_KEY, S3_RESERVED_KEY or
 * S3_KEY_TOO_LONG. */
enum s3_error s3_key_check(const char **key);

/* Appends `text` with everything but letters, digits and "-._~" percent-encoded. */
void s3_url_encode(struct slice text, bool keep_slashes, struct buf *out);
/* Encodes `bytes` in hexadecimal: writes 2 * bytes.size lowercase digits and a NUL to `ret`. */
void s3_hex_encode(struct slice bytes, char *ret);
/* Decodes hexadecimal `text` into `size` bytes at `ret`. Returns false unless `text` is exactly 2 *
 * size hexadecimal digits. */
bool s3_hex_decode(struct slice text, uint8_t *ret, size_t size);
/* Appends `bytes` to `out` in base64. */
void s3_base64_encode(struct slice bytes, struct buf *out);
/* Decodes base64, and appends the result to `out`. Requires the padding; accepts no whitespace. */
bool s3_base64_decode(struct slice text, struct buf *out);
/* Parses 2026-01-02T03:04:05Z, with an optional fraction, or 20260102T030405Z. */
bool s3_time_parse(struct slice text, int64_t *ret_seconds);

#endif
