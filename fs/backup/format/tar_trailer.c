/* The headers around the members of a backup; see tar_trailer.h. */
#include "backup/format/tar_trailer.h"

#include "backup/format/pax_records.h"
#include "backup/format/tar_output.h"
#include "vfs/tar_pax_header.h"

struct slice trailer_skip_zeros(struct slice bytes)
{
    size_t at = 0;
    while (at < bytes.size && bytes.data[at] == 0)
        at++;
    return at < bytes.size ? slice_of(bytes.data + at, bytes.size - at) : slice_of(NULL, 0);
}

static bool has_name(struct slice blocks, const char *name)
{
    return blocks.size >= PAX_BLOCK && memcmp(blocks.data, name, strlen(name) + 1) == 0;
}

bool trailer_is_global_header(struct slice blocks)
{
    return has_name(blocks, PAX_GLOBAL_NAME);
}

bool trailer_is_backup(struct slice blocks)
{
    return has_name(blocks, PAX_GLOBAL_NAME) || has_name(blocks, PAX_HEADER_NAME);
}

static bool begins_like(struct slice bytes, size_t offset, const char *text)
{
    return bytes.size > offset &&
           memcmp(bytes.data + offset, text, min_size(bytes.size - offset, strlen(text))) == 0;
}

bool trailer_is_cut_header(struct slice bytes)
{
    enum { MAGIC_OFFSET = 257 };
    return begins_like(bytes, 0, PAX_GLOBAL_NAME) || begins_like(bytes, 0, PAX_HEADER_NAME) ||
           begins_like(bytes, MAGIC_OFFSET, "ustar");
}

/* Takes the comment of a global header from *rest. No checksum covers that header, so it is
 * verified by encoding the comment again. */
struct slice trailer_take_comment(struct slice *rest)
{
    struct slice comment = pax_records_first_comment(*rest);
    struct buf written = {0};
    if (comment.size == 0)
        return comment;
    pax_global_comment(&written, comment);
    size_t size = written.size;
    bool intact = size <= rest->size && memcmp(rest->data, buf_slice(&written).data, size) == 0;
    buf_free(&written);
    if (!intact)
        return slice_of(NULL, 0);
    *rest = trailer_skip_zeros(slice_of(rest->data + size, rest->size - size));
    return comment;
}

/* bsdtar and Go write an empty archive as an end marker. GNU tar, Python and our first releases pad
 * that marker to a full block. */
bool trailer_is_size_of_empty_archive(uint64_t size)
{
    return size == TAR_END_MARKER_SIZE || size == TAR_OUTPUT_BLOCK;
}
