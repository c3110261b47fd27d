/* The formats and checks of multipart uploads. Pure functions.
 *
 * An upload is one sparse file. Part N starts at offset N * S3_SLOT_SIZE, and the file begins with
 * a table in which entry N describes that part. A part and its entry are published together. */
#ifndef TOYSTORE_FS_S3_OBJECT_MULTIPART_PARTS_H
#define TOYSTORE_FS_S3_OBJECT_MULTIPART_PARTS_H

#include "s3/checksum.h"
#include "s3/errors.h"
#include "s3/object/stored_checksum.h"
#include "s3/xml.h"

#define S3_SLOT_SIZE (UINT64_C(8) << 30)

enum {
    S3_PARTS_MAX = 10000,
    S3_PART_SIZE_MIN = 5 << 20, /* least bytes in a part, except for the last part */
    S3_PART_ENTRY_SIZE = 80,
    S3_PART_SIZES_MAX = 16 * 1024, /* most bytes of encoded part sizes that an object stores */
    /* Most bytes of the encoded part sizes and part checksums together. */
    S3_PART_XATTRS_MAX = 40 * 1024
};

struct s3_part {
    unsigned number;
    uint64_t size;
    int64_t time; /* when the part was uploaded, in seconds since the epoch */
    uint8_t md5[S3_MD5_SIZE];
    struct s3_checksum checksum;
};

bool s3_part_number_parse(const char *text, unsigned *ret);
/* Parses bytes=FIRST-LAST, with FIRST <= LAST. */
bool s3_copy_range_parse(struct slice text, uint64_t *ret_first, uint64_t *ret_last);

/* ---- the table: u8 format (0: no part), u8 checksum kind, 6 zeroes, u64 size, i64 time, MD5,
 * 32 bytes of checksum, 8 zeroes. Numbers are little-endian. ---- */

void s3_part_encode(const struct s3_part *part, uint8_t ret[S3_PART_ENTRY_SIZE]);
/* Decodes an entry of the part table into *ret, except for the part's number. Returns false if the
 * entry describes no part. */
bool s3_part_decode(const uint8_t entry[S3_PART_ENTRY_SIZE], struct s3_part *ret);

/* ---- completion ---- */

/* Parses a CompleteMultipartUpload document into `*ret_parts`, which the caller frees. Each part
 * has its number, MD5 and perhaps a checksum. A malformed ETag or checksum gives zeroes, which
 * match no stored part. */
enum s3_error s3_part_list_parse(const struct s3_element *document, struct s3_part **ret_parts,
                                 size_t *ret_count);
/* Checks that each part listed by the client is stored with the same MD5 and checksum, and replaces
 * it by the stored one. All but the last must have S3_PART_SIZE_MIN bytes or more. Both lists are
 * in ascending order. After an error, `*ret_number` is the part at fault. */
enum s3_error s3_part_list_match(struct s3_part *listed, size_t count, const struct s3_part *stored,
                                 size_t stored_count, unsigned *ret_number);
/* Writes the multipart object's ETag, of at most 38 characters, to `ret`: the MD5 of the parts'
 * MD5s, "-" and the number of parts. */
void s3_parts_etag(const struct s3_part *parts, size_t count, char *ret);

enum s3_checksum_type { S3_COMPOSITE, S3_FULL_OBJECT };
static inline const char *s3_checksum_type_name(enum s3_checksum_type type)
{
    return type == S3_FULL_OBJECT ? "FULL_OBJECT" : "COMPOSITE";
}
/* Returns true for a CRC. Only CRCs can have the checksum type S3_FULL_OBJECT. */
bool s3_checksum_is_crc(enum s3_checksum_kind kind);
/* Derives the object's checksum from those of the parts. Returns false if that is impossible. */
bool s3_parts_checksum(const struct s3_part *parts, size_t count, enum s3_checksum_kind kind,
                       enum s3_checksum_type type, struct s3_object_checksum *ret);

/* ---- the sizes of a completed object's parts, as in "8388608x12,100x1" ---- */

void s3_part_sizes_encode(const struct s3_part *parts, size_t count, struct buf *out);

struct s3_part_place {
    unsigned count; /* number of parts in the object */
    /* The part's byte range in the object; zero if the part does not exist. */
    uint64_t offset, size;
};
/* Finds the offset and size of part `number`, and the number of parts, in a text from
 * s3_part_sizes_encode(). Returns false if the text is malformed, or does not add up to
 * `object_size`. */
bool s3_part_sizes_find(struct slice text, uint64_t object_size, unsigned number,
                        struct s3_part_place *ret);

#endif
