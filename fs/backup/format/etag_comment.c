/* Encodes the id behind a large file's ETag; see etag_comment.h. The comment is PREFIX and 16
 * hexadecimal digits. */
#include "backup/format/etag_comment.h"

#include "vfs/tar_pax_header.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define PREFIX "toystore origin "

enum { PREFIX_SIZE = sizeof PREFIX - 1, DIGITS = 16, HEXADECIMAL = 16 };

void origin_record(uint64_t origin, struct buf *records)
{
    char text[PREFIX_SIZE + DIGITS + 1];
    snprintf(text, sizeof text, PREFIX "%016" PRIx64, origin);
    if (origin != 0)
        pax_comment(records, slice_str(text));
}

uint64_t origin_decode(struct slice comment)
{
    char digits[DIGITS + 1] = "";
    if (comment.size == PREFIX_SIZE + DIGITS && memcmp(comment.data, PREFIX, PREFIX_SIZE) == 0)
        memcpy(digits, comment.data + PREFIX_SIZE, DIGITS);
    return strspn(digits, "0123456789abcdef") == DIGITS ? strtoull(digits, NULL, HEXADECIMAL) : 0;
}
