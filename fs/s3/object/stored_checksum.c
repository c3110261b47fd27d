/* Formats and parses the checksum that is stored with an object; see stored_checksum.h. */
#include "s3/object/stored_checksum.h"

#include "http/headers.h"
#include "s3/object/multipart_parts.h"

#include <stdio.h>

void s3_object_checksum_format(const struct s3_object_checksum *checksum,
                               char ret[S3_OBJECT_CHECKSUM_SIZE])
{
    s3_checksum_format(&checksum->sum, ret);
    if (checksum->parts > 0)
        snprintf(ret + strlen(ret), sizeof "-10000", "-%zu",
                 min_size(checksum->parts, S3_PARTS_MAX));
}

const char *s3_object_checksum_type(const struct s3_object_checksum *checksum)
{
    return checksum->parts > 0 ? "COMPOSITE" : "FULL_OBJECT";
}

struct slice s3_checksum_xattr(const struct s3_object_checksum *checksum, const char *etag,
                               char buffer[S3_CHECKSUM_XATTR_SIZE])
{
    char text[S3_OBJECT_CHECKSUM_SIZE];
    s3_object_checksum_format(checksum, text);
    snprintf(buffer, S3_CHECKSUM_XATTR_SIZE, "%.16s %s %.40s",
             s3_checksum_info(checksum->sum.kind)->name, text, etag);
    return slice_str(buffer);
}

struct s3_object_checksum s3_checksum_xattr_parse(struct slice value, const char *etag)
{
    const struct s3_object_checksum none = {0};
    struct s3_object_checksum checksum = none;
    char text[S3_CHECKSUM_XATTR_SIZE] = "", expected[S3_CHECKSUM_XATTR_SIZE];
    uint64_t parts = 0;
    if (value.size == 0 || value.size >= sizeof text)
        return none;
    memcpy(text, value.data, value.size);
    char *rest = text;
    enum s3_checksum_kind kind = s3_checksum_named(strsep(&rest, " "));
    if (kind == S3_CHECKSUM_NONE || rest == NULL)
        return none;
    char *count = strsep(&rest, " ");
    const char *base64 = strsep(&count, "-");
    if (!s3_checksum_parse(kind, slice_str(base64), &checksum.sum) ||
        (count && !number_read(slice_str(count), &parts)) || parts > S3_PARTS_MAX)
        return none;
    checksum.parts = (unsigned)parts;
    return slice_equal(value, s3_checksum_xattr(&checksum, etag, expected)) ? checksum : none;
}
