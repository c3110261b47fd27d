/* checksum: the digests that S3 clients send with a body. */
#ifndef TOYSTORE_FS_S3_CHECKSUM_H
#define TOYSTORE_FS_S3_CHECKSUM_H

#include "s3/md5.h"

enum s3_checksum_kind {
    S3_CHECKSUM_NONE,
    S3_CHECKSUM_CRC32,
    S3_CHECKSUM_CRC32C,
    S3_CHECKSUM_CRC64NVME,
    S3_CHECKSUM_SHA1,
    S3_CHECKSUM_SHA256,
    S3_CHECKSUM_MD5, /* MD5, for ETags and Content-MD5 */
    S3_CHECKSUM_KINDS
};

enum { S3_MD5_SIZE = MD5_SIZE, S3_SHA256_SIZE = 32, S3_CHECKSUM_TEXT_SIZE = 45 };

struct s3_checksum {
    enum s3_checksum_kind kind;
    /* The checksum's value; a CRC is big-endian, and unused bytes are zero. */
    uint8_t bytes[S3_SHA256_SIZE];
};

struct s3_checksum_info {
    const char *name;    /* the algorithm's name, such as CRC32 */
    const char *header;  /* the algorithm's HTTP header, such as x-amz-checksum-crc32 */
    const char *element; /* the algorithm's XML element, such as ChecksumCRC32 */
    size_t size;
};
/* Returns the names and size of a checksum kind, which must not be S3_CHECKSUM_NONE. */
const struct s3_checksum_info *s3_checksum_info(enum s3_checksum_kind kind);
/* Returns the checksum kind with this name, such as "CRC32", ignoring case; S3_CHECKSUM_NONE for an
 * unknown name. */
enum s3_checksum_kind s3_checksum_named(const char *name);
/* Returns the checksum kind of an x-amz-checksum-* header name; S3_CHECKSUM_NONE if unknown. */
enum s3_checksum_kind s3_checksum_of_header(const char *name);
/* Returns the name of a required digest that OpenSSL lacks, or NULL if it has them all. */
const char *s3_checksum_missing(void);

/* Decodes a checksum of this kind from base64. Returns false if the text is malformed or has the
 * wrong length. */
bool s3_checksum_parse(enum s3_checksum_kind kind, struct slice text, struct s3_checksum *ret);
void s3_checksum_format(const struct s3_checksum *checksum, char ret[S3_CHECKSUM_TEXT_SIZE]);
bool s3_checksum_equal(const struct s3_checksum *a, const struct s3_checksum *b);

/* A running checksum. The zero value has kind NONE, ignores its input and needs no freeing. */
struct s3_hasher {
    enum s3_checksum_kind kind;
    uint64_t crc;
    struct md5 md5;
    void *digest;
};
void s3_hasher_begin(struct s3_hasher *hasher, enum s3_checksum_kind kind);
void s3_hasher_add(struct s3_hasher *hasher, struct slice data);
/* Returns the finished checksum, and frees the hasher. */
struct s3_checksum s3_hasher_end(struct s3_hasher *hasher);
/* Frees the hasher. Calling it again is harmless. */
void s3_hasher_free(struct s3_hasher *hasher);

struct s3_checksum s3_checksum_of(enum s3_checksum_kind kind, struct slice data);
/* Makes *first, a CRC, the CRC of its data followed by the `second_size` bytes of `second`. */
void s3_crc_append(struct s3_checksum *first, const struct s3_checksum *second,
                   uint64_t second_size);

#endif
