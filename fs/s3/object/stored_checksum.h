/* The checksum that is stored with an object. Pure functions.
 *
 * S3_XATTR_CHECKSUM holds "ALGORITHM VALUE ETAG", and counts only while the object has that ETag.
 * No writer can therefore leave a checksum that describes other contents, not even a mount of an
 * older version. S3_XATTR_PART_CHECKSUMS holds the bytes of each part's checksum, in order. */
#ifndef TOYSTORE_FS_S3_OBJECT_STORED_CHECKSUM_H
#define TOYSTORE_FS_S3_OBJECT_STORED_CHECKSUM_H

#include "s3/checksum.h"

#define S3_XATTR_CHECKSUM       "user.s3.checksum"
#define S3_XATTR_PART_CHECKSUMS "user.s3.part-checksums"

enum { S3_OBJECT_CHECKSUM_SIZE = S3_CHECKSUM_TEXT_SIZE + 8, S3_CHECKSUM_XATTR_SIZE = 128 };

struct s3_object_checksum {
    struct s3_checksum sum; /* the checksum's algorithm and value; kind NONE: the object has none */
    /* Number of parts if the checksum is composite (over the parts' checksums); else 0. */
    unsigned parts;
};

/* Formats the checksum as in S3: base64, and "-PARTS" if it is composite. */
void s3_object_checksum_format(const struct s3_object_checksum *checksum,
                               char ret[S3_OBJECT_CHECKSUM_SIZE]);
/* Returns "COMPOSITE" or "FULL_OBJECT". */
const char *s3_object_checksum_type(const struct s3_object_checksum *checksum);

/* Formats the value of S3_XATTR_CHECKSUM for an object with this ETag. */
struct slice s3_checksum_xattr(const struct s3_object_checksum *checksum, const char *etag,
                               char buffer[S3_CHECKSUM_XATTR_SIZE]);
/* Parses S3_XATTR_CHECKSUM. Gives the kind NONE if `value` is malformed or is for another ETag. */
struct s3_object_checksum s3_checksum_xattr_parse(struct slice value, const char *etag);

#endif
