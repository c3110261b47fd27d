/* The decoders of multipart uploads: table entries, part lists, part sizes, copy ranges and
 * stored checksums. */
#include "fuzz.h"

#include "s3/object/multipart_parts.h"

#include <stdlib.h>

enum { OBJECT_SIZE = 3 * 500 + 7 };

static void check_entry(struct slice bytes)
{
    uint8_t entry[S3_PART_ENTRY_SIZE];
    struct s3_part part, again;
    if (bytes.size < S3_PART_ENTRY_SIZE || !s3_part_decode(bytes.data, &part))
        return;
    s3_part_encode(&part, entry);
    assert(s3_part_decode(entry, &again) && again.size == part.size && part.size <= S3_SLOT_SIZE);
    assert(memcmp(again.md5, part.md5, sizeof part.md5) == 0);
}

static void check_list(struct slice bytes)
{
    struct s3_element *document = s3_xml_parse(bytes);
    struct s3_part *parts = NULL;
    size_t count;
    if (document && s3_part_list_parse(document, &parts, &count) == S3_OK) {
        char text[S3_OBJECT_CHECKSUM_SIZE];
        struct s3_object_checksum checksum;
        unsigned number;
        assert(count > 0 && parts[0].number >= 1 && parts[count - 1].number <= S3_PARTS_MAX);
        s3_parts_etag(parts, count, text);
        assert(strtoul(strchr(text, '-') + 1, NULL, 10) == count);
        s3_parts_checksum(parts, count, parts[0].checksum.kind, S3_COMPOSITE, &checksum);
        assert(s3_part_list_match(parts, count, parts, count - 1, &number) == S3_INVALID_PART);
        assert(number == parts[count - 1].number);
    }
    free(parts);
    free(document);
}

void fuzz_one(struct slice bytes)
{
    struct s3_part_place place;
    uint64_t first, last;
    check_entry(bytes);
    check_list(bytes);
    struct s3_object_checksum stored = s3_checksum_xattr_parse(bytes, "etag-2");
    assert(stored.parts <= S3_PARTS_MAX);
    assert(!stored.sum.kind || !s3_checksum_xattr_parse(bytes, "another").sum.kind);
    if (s3_part_sizes_find(bytes, OBJECT_SIZE, 2, &place))
        assert(place.count <= S3_PARTS_MAX && place.offset + place.size <= OBJECT_SIZE);
    if (s3_copy_range_parse(bytes, &first, &last))
        assert(first <= last);
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    static const char *const texts[] = {
        "500x3,7x1", "bytes=5-1048575", "CRC32 JRTCyQ==-2 etag-2",
        "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber>"
        "<ETag>\"0123456789abcdef0123456789abcdef\"</ETag><ChecksumCRC32>JRTCyQ==</ChecksumCRC32>"
        "</Part><Part><ETag>x</ETag><PartNumber>9999</PartNumber></Part></"
        "CompleteMultipartUpload>"};
    uint64_t choice = prng_below(prng, ARRAY_COUNT(texts) + 1);
    uint8_t entry[S3_PART_ENTRY_SIZE];
    s3_part_encode(&(struct s3_part){.size = prng_below(prng, S3_SLOT_SIZE)}, entry);
    if (choice < ARRAY_COUNT(texts))
        buf_append(out, texts[choice], strlen(texts[choice]));
    else
        buf_append(out, entry, sizeof entry);
}
