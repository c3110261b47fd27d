/* file_pieces: reading a file record, bounded by what is there. Numbers are little-endian. */
#include "wire/file_pieces.h"

#include "base/byte_order.h"

enum { HEAD_SIZE = 36, NOTES_SIZE = 9, COUNTS_AT = 4 /* of extents and pages */ };

static struct slice split(struct slice *in, size_t size)
{
    struct slice first = slice_of(in->data, size);
    *in = slice_of(in->data + size, in->size - size);
    return first;
}

int file_name_take(struct slice *names, struct slice *ret)
{
    if (names->size < 2)
        return -EBADMSG;
    size_t size = take_le(names, 2);
    if (size > names->size || size > TOYSTORE_KEY_SIZE_MAX)
        return -EBADMSG;
    *ret = split(names, size);
    return 0;
}

/* The flag says nothing of names that are not there: then all are in doubt. */
static uint32_t sure_count(unsigned flags, uint32_t name_count)
{
    uint32_t doubted = flags >> FILE_DOUBT_SHIFT;
    return (flags & FILE_FLAG_SURE) && doubted <= name_count ? name_count - doubted : 0;
}

/* The last bytes of `patches` say how large the tail is. */
static int take_tail(struct file_pieces *pieces)
{
    struct slice in = pieces->patches;
    if (in.size < FILE_TAIL_SIZE)
        return -EBADMSG;
    struct slice last = slice_of(in.data + in.size - 4, 4);
    size_t size = take_le(&last, 4);
    if (size < FILE_TAIL_SIZE || size > in.size || size - FILE_TAIL_SIZE > FILE_XATTRS_MAX)
        return -EBADMSG;
    pieces->patches = split(&in, in.size - size);
    pieces->stored = take_le(&in, 8);
    pieces->xattrs = split(&in, size - FILE_TAIL_SIZE);
    return 0;
}

static size_t page_row_size(const struct file_pieces *pieces)
{
    return pieces->is_indexed ? FILE_INDEX_SIZE : FILE_PAGE_SIZE;
}

/* Checks the rows of the pages, and counts those of the usage tree. */
static int check_pages(struct file_pieces *pieces)
{
    struct file_page page;
    for (uint32_t i = 0; i < pieces->page_count; i++) {
        file_page_at(pieces, i, &page);
        if (page.rows > FILE_PAGE_EXTENTS_MAX)
            return -EBADMSG;
        pieces->usage_page_count += page.tree != FILE_TREE_EXTENTS;
    }
    if (!pieces->is_indexed || pieces->page_count == 0)
        return 0;
    struct slice usage = pieces->pages;
    struct slice extents =
        split(&usage, (size_t)(pieces->page_count - pieces->usage_page_count) * FILE_INDEX_SIZE);
    bool is_valid = file_index_row(pieces->pages, 0).tree == FILE_TREE_EXTENTS &&
                    file_index_is_valid(extents) && file_index_is_valid(usage);
    return is_valid ? 0 : -EBADMSG;
}

uint8_t file_record_format(bool is_indexed, bool has_buckets)
{
    if (is_indexed)
        return has_buckets ? FILE_RECORD_INDEXED_BUCKETS : FILE_RECORD_INDEXED;
    return has_buckets ? FILE_RECORD_BUCKETS : FILE_RECORD_FORMAT;
}

int file_pieces_open(struct slice bytes, struct file_pieces *ret)
{
    if (bytes.size < 1)
        return -EBADMSG;
    if (bytes.data[0] > FILE_RECORD_INDEXED_BUCKETS)
        return -EPROTO;
    bool is_indexed = bytes.data[0] >= FILE_RECORD_INDEXED;
    if (bytes.data[0] < FILE_RECORD_FORMAT ||
        bytes.size < HEAD_SIZE + (is_indexed ? NOTES_SIZE : 0))
        return -EBADMSG;
    struct slice in = bytes;
    bool buckets = take_le(&in, 1) == file_record_format(is_indexed, true);
    unsigned flags = (unsigned)take_le(&in, 1);
    struct file_pieces pieces = {
        .name_count = (uint32_t)take_le(&in, 2), .is_indexed = is_indexed, .buckets = buckets};
    pieces.sure_count = sure_count(flags, pieces.name_count);
    size_t extents = take_le(&in, 4);
    pieces.page_count = (uint32_t)take_le(&in, 4);
    size_t patch_size = take_le(&in, 4);
    pieces.made_from = file_op_at(split(&in, SESSION_SIZE + 8).data);
    if (is_indexed) {
        pieces.notes = (unsigned)take_le(&in, 1);
        pieces.compaction_offset = take_le(&in, 8);
    }
    if (pieces.name_count > FILE_NAMES_MAX + (buckets ? FILE_BUCKETS_MAX : 0) ||
        pieces.page_count > FILE_PAGES_MAX)
        return -EBADMSG;
    struct slice rest = in, name;
    for (uint32_t i = 0; i < pieces.name_count; i++)
        if (file_name_take(&rest, &name) != 0)
            return -EBADMSG;
    pieces.names = split(&in, in.size - rest.size);
    if (extents > in.size / FILE_EXTENT_SIZE)
        return -EBADMSG;
    pieces.extents = split(&in, extents * FILE_EXTENT_SIZE);
    if (pieces.page_count > in.size / page_row_size(&pieces))
        return -EBADMSG;
    pieces.pages = split(&in, pieces.page_count * page_row_size(&pieces));
    if (in.size != patch_size)
        return -EBADMSG;
    pieces.patches = in;
    if ((flags & FILE_FLAG_TAIL) && take_tail(&pieces) != 0)
        return -EBADMSG;
    if (check_pages(&pieces) != 0)
        return -EBADMSG;
    *ret = pieces;
    return 0;
}

void file_page_at(const struct file_pieces *pieces, uint32_t index, struct file_page *ret)
{
    assert(index < pieces->page_count);
    if (pieces->is_indexed) {
        *ret = file_index_row(pieces->pages, index);
        return;
    }
    const uint8_t *row = pieces->pages.data + (size_t)index * FILE_PAGE_SIZE;
    *ret = (struct file_page){.page = file_op_at(row),
                              .rows = (uint32_t)load_le(row + 20, 4),
                              .checksum = load_le(row + 24, 8)};
}

bool file_extent_is_hidden(const struct file_pieces *pieces, struct slice *rows,
                           const struct file_extent *extent)
{
    uint64_t covered = extent->offset;
    struct file_extent top;
    for (struct slice rest = *rows; file_extent_take(&rest, pieces->patches.size, &top) == 0;) {
        if (top.offset + top.size <= extent->offset)
            *rows = rest;
        if (top.offset > covered)
            break;
        covered = max_u64(covered, top.offset + top.size);
    }
    return covered >= extent->offset + extent->size;
}

void file_pieces_replace(struct buf *out, struct slice record, struct slice extents,
                         struct slice pages)
{
    struct file_pieces old;
    int error = file_pieces_open(record, &old);
    assert(error == 0);
    const uint8_t *counts_end = record.data + COUNTS_AT + 8,
                  *rest = old.pages.data + old.pages.size;
    buf_append(out, record.data, COUNTS_AT);
    append_le(out, extents.size / FILE_EXTENT_SIZE, 4);
    append_le(out, pages.size / page_row_size(&old), 4);
    buf_append(out, counts_end, (size_t)(old.extents.data - counts_end));
    buf_append(out, extents.data, extents.size);
    buf_append(out, pages.data, pages.size);
    buf_append(out, rest, (size_t)(record.data + record.size - rest));
}

void file_pieces_clear_notes(struct buf *record)
{
    if (record->blob->data[0] >= FILE_RECORD_INDEXED)
        record->blob->data[HEAD_SIZE] = 0;
}
