/* Encodes and validates the extent pages of large files; see extent_page_format.h. A publication
 * may pass millions of rows through this file, so rows are read and written at fixed positions. */
#include "wire/extent_page_format.h"

#include "base/byte_order.h"

enum {
    OFFSET_BITS = 62,
    OP_SIZE = SESSION_SIZE + 8,
    HEADER_SIZE = 8,
    HEADER_MARK = 0xff, /* last byte of a page's header */
    JOINTS_MIN = 32     /* a leaf with fewer adjoining extents has the score 0 */
};

struct op_id file_op_at(const uint8_t *bytes)
{
    struct op_id op = {.sequence = load_le(bytes + SESSION_SIZE, 8)};
    memcpy(op.session.bytes, bytes, SESSION_SIZE);
    return op;
}

static void set_op(uint8_t *bytes, const struct op_id *op)
{
    memcpy(bytes, op->session.bytes, SESSION_SIZE);
    store_le(bytes + SESSION_SIZE, op->sequence, 8);
}

/* ---- rows ---- */

struct file_extent file_extent_row(struct slice rows, size_t index)
{
    const uint8_t *row = rows.data + index * FILE_EXTENT_SIZE;
    return (struct file_extent){.offset = load_le(row, 8),
                                .size = (uint32_t)load_le(row + 8, 4),
                                .start = (uint32_t)load_le(row + 12, 4),
                                .chunk = file_op_at(row + 16),
                                .chunk_size = (uint32_t)load_le(row + 36, 4),
                                .checksum = load_le(row + 40, 8)};
}

void file_extent_put(struct buf *out, const struct file_extent *extent)
{
    uint8_t row[FILE_EXTENT_SIZE];
    store_le(row, extent->offset, 8);
    store_le(row + 8, extent->size, 4);
    store_le(row + 12, extent->start, 4);
    set_op(row + 16, &extent->chunk);
    store_le(row + 36, extent->chunk_size, 4);
    store_le(row + 40, extent->checksum, 8);
    buf_append(out, row, sizeof row);
}

static bool extent_is_valid(const struct file_extent *extent, size_t patch_size)
{
    size_t limit = extent->chunk.sequence != 0 ? extent->chunk_size : patch_size;
    return extent->size > 0 && limit <= TOYSTORE_VALUE_SIZE_MAX && extent->start <= limit &&
           extent->size <= limit - extent->start && extent->offset >> OFFSET_BITS == 0;
}

int file_extent_take(struct slice *extents, size_t patch_size, struct file_extent *ret)
{
    if (extents->size < FILE_EXTENT_SIZE)
        return -EBADMSG;
    struct file_extent extent = file_extent_row(*extents, 0);
    *extents = slice_of(extents->data + FILE_EXTENT_SIZE, extents->size - FILE_EXTENT_SIZE);
    if (!extent_is_valid(&extent, patch_size))
        return -EBADMSG;
    *ret = extent;
    return 0;
}

struct chunk_usage file_usage_row(struct slice rows, size_t index)
{
    const uint8_t *row = rows.data + index * FILE_USAGE_SIZE;
    return (struct chunk_usage){file_op_at(row), (uint32_t)load_le(row + OP_SIZE, 4),
                                load_le(row + 24, 8)};
}

void file_usage_put(struct buf *out, const struct chunk_usage *usage)
{
    uint8_t row[FILE_USAGE_SIZE];
    set_op(row, &usage->chunk);
    store_le(row + OP_SIZE, usage->size, 4);
    store_le(row + 24, usage->referenced, 8);
    buf_append(out, row, sizeof row);
}

struct file_page file_index_row(struct slice rows, size_t index)
{
    const uint8_t *row = rows.data + index * FILE_INDEX_SIZE;
    return (struct file_page){.page = file_op_at(row),
                              .rows = (uint32_t)load_le(row + OP_SIZE, 4),
                              .checksum = load_le(row + 24, 8),
                              .tree = (enum file_tree)row[32],
                              .height = row[33],
                              .summary = {file_op_at(row + 36), load_le(row + 56, 8),
                                          load_le(row + 64, 8), load_le(row + 72, 8),
                                          load_le(row + 80, 8)}};
}

void file_page_put(struct buf *out, const struct file_page *page)
{
    uint8_t row[FILE_PAGE_SIZE];
    set_op(row, &page->page);
    store_le(row + OP_SIZE, page->rows, 4);
    store_le(row + 24, page->checksum, 8);
    buf_append(out, row, sizeof row);
}

void file_index_put(struct buf *out, const struct file_page *page)
{
    uint8_t rest[FILE_INDEX_SIZE - FILE_PAGE_SIZE] = {(uint8_t)page->tree, (uint8_t)page->height};
    set_op(rest + 4, &page->summary.first);
    store_le(rest + 24, page->summary.end, 8);
    store_le(rest + 32, page->summary.bytes, 8);
    store_le(rest + 40, page->summary.count, 8);
    store_le(rest + 48, page->summary.score, 8);
    file_page_put(out, page);
    buf_append(out, rest, sizeof rest);
}

/* ---- checks ---- */

static bool page_is_valid(const struct file_page *page)
{
    const struct page_summary *summary = &page->summary;
    static const struct session no_session;
    if (page->page.sequence == 0 || page->rows == 0 || page->rows > FILE_PAGE_EXTENTS_MAX ||
        page->height >= FILE_HEIGHT_MAX || summary->count < page->rows)
        return false;
    if (page->tree != FILE_TREE_EXTENTS)
        return page->tree == FILE_TREE_USAGE && summary->first.sequence != 0;
    return session_compare(&summary->first.session, &no_session) == 0 &&
           summary->first.sequence < summary->end && summary->end >> (OFFSET_BITS + 1) == 0 &&
           summary->bytes <= summary->end - summary->first.sequence;
}

static bool page_follows(const struct file_page *page, const struct file_page *before)
{
    return page->tree == before->tree && page->height == before->height &&
           op_id_compare(&before->summary.first, &page->summary.first) < 0 &&
           (page->tree == FILE_TREE_USAGE || before->summary.end <= page->summary.first.sequence);
}

bool file_index_is_valid(struct slice rows)
{
    struct file_page before = {0};
    for (size_t i = 0; i < rows.size / FILE_INDEX_SIZE; i++) {
        struct file_page page = file_index_row(rows, i);
        if (!page_is_valid(&page) || (i > 0 && !page_follows(&page, &before)))
            return false;
        before = page;
    }
    return rows.size % FILE_INDEX_SIZE == 0;
}

static bool extents_are_valid(struct slice rows)
{
    uint64_t end = 0;
    for (size_t i = 0; i < rows.size / FILE_EXTENT_SIZE; i++) {
        struct file_extent extent = file_extent_row(rows, i);
        if (!extent_is_valid(&extent, 0) || extent.offset < end)
            return false;
        end = extent.offset + extent.size;
    }
    return true;
}

static bool usage_is_valid(struct slice rows)
{
    struct op_id before = {0};
    for (size_t i = 0; i < rows.size / FILE_USAGE_SIZE; i++) {
        struct chunk_usage usage = file_usage_row(rows, i);
        if (usage.chunk.sequence == 0 || usage.referenced == 0 ||
            usage.size > TOYSTORE_VALUE_SIZE_MAX || op_id_compare(&before, &usage.chunk) >= 0)
            return false;
        before = usage.chunk;
    }
    return true;
}

/* ---- summaries ---- */

static struct page_summary summary_of_extents(struct slice rows)
{
    struct page_summary summary = {.first.sequence = load_le(rows.data, 8),
                                   .count = rows.size / FILE_EXTENT_SIZE};
    uint64_t joints = 0;
    for (size_t i = 0; i < summary.count; i++) {
        struct file_extent extent = file_extent_row(rows, i);
        joints += i > 0 && extent.offset == summary.end;
        summary.end = extent.offset + extent.size;
        summary.bytes += extent.size;
    }
    summary.score = joints < JOINTS_MIN || summary.bytes == 0 ? 0 : (joints << 20) / summary.bytes;
    return summary;
}

static struct page_summary summary_of_usage(struct slice rows)
{
    struct page_summary summary = {.first = file_op_at(rows.data),
                                   .count = rows.size / FILE_USAGE_SIZE};
    for (size_t i = 0; i < summary.count; i++) {
        struct chunk_usage usage = file_usage_row(rows, i);
        summary.bytes += usage.size;
        if (chunk_is_sparse(usage.size, usage.referenced))
            summary.score += usage.size - usage.referenced;
    }
    return summary;
}

static struct page_summary summary_of_index(enum file_tree tree, struct slice rows)
{
    struct page_summary summary = file_index_row(rows, 0).summary;
    for (size_t i = 1; i < rows.size / FILE_INDEX_SIZE; i++) {
        struct page_summary next = file_index_row(rows, i).summary;
        summary.end = next.end;
        summary.bytes += next.bytes;
        summary.count += next.count;
        summary.score = tree == FILE_TREE_USAGE ? summary.score + next.score
                                                : max_u64(summary.score, next.score);
    }
    return summary;
}

struct page_summary file_rows_summary(enum file_tree tree, unsigned height, struct slice rows)
{
    if (rows.size == 0)
        return (struct page_summary){0};
    if (height > 0)
        return summary_of_index(tree, rows);
    return tree == FILE_TREE_USAGE ? summary_of_usage(rows) : summary_of_extents(rows);
}

/* ---- pages ---- */

static size_t header_size(enum file_tree tree, unsigned height)
{
    return tree == FILE_TREE_EXTENTS && height == 0 ? 0 : HEADER_SIZE;
}

size_t file_row_size(enum file_tree tree, unsigned height)
{
    if (height > 0)
        return FILE_INDEX_SIZE;
    return tree == FILE_TREE_USAGE ? FILE_USAGE_SIZE : FILE_EXTENT_SIZE;
}

size_t file_page_size(const struct file_page *page)
{
    return header_size(page->tree, page->height) +
           page->rows * file_row_size(page->tree, page->height);
}

void file_page_encode(struct buf *out, enum file_tree tree, unsigned height, struct slice rows)
{
    const uint8_t header[HEADER_SIZE] = {(uint8_t)tree, (uint8_t)height, [7] = HEADER_MARK};
    buf_reserve(out, header_size(tree, height) + rows.size);
    buf_append(out, header, header_size(tree, height));
    buf_append(out, rows.data, rows.size);
}

struct slice file_page_rows(const struct file_page *page, struct slice value)
{
    size_t header = header_size(page->tree, page->height);
    return slice_of(value.data + header, value.size - header);
}

static bool rows_are_valid(const struct file_page *page, struct slice rows)
{
    if (page->height == 0)
        return page->tree == FILE_TREE_USAGE ? usage_is_valid(rows) : extents_are_valid(rows);
    struct file_page child = file_index_row(rows, 0);
    return child.tree == page->tree && child.height + 1 == page->height &&
           file_index_is_valid(rows);
}

int file_page_describe(struct slice value, struct file_page *ret)
{
    struct file_page page = {.tree = FILE_TREE_EXTENTS};
    if (value.size < HEADER_SIZE)
        return -EBADMSG;
    if (value.data[HEADER_SIZE - 1] == HEADER_MARK) {
        if (value.data[0] > FILE_TREE_USAGE || value.data[1] >= FILE_HEIGHT_MAX)
            return -EBADMSG;
        page = (struct file_page){.tree = (enum file_tree)value.data[0], .height = value.data[1]};
    }
    struct slice rows = file_page_rows(&page, value);
    size_t count = rows.size / file_row_size(page.tree, page.height);
    page.rows = (uint32_t)min_size(count, FILE_PAGE_EXTENTS_MAX);
    if (count == 0 || value.size != file_page_size(&page) || !rows_are_valid(&page, rows))
        return -EBADMSG;
    page.summary = file_rows_summary(page.tree, page.height, rows);
    *ret = page;
    return 0;
}

/* The score only guides the choice of ranges to rewrite, so a later version may redefine it. */
bool file_page_fits(const struct file_page *page, struct slice value)
{
    const struct page_summary *said = &page->summary;
    struct file_page found;
    if (file_page_describe(value, &found) != 0 || found.tree != page->tree ||
        found.height != page->height || found.rows != page->rows)
        return false;
    return said->count == 0 ||
           (op_id_equal(&said->first, &found.summary.first) && said->end == found.summary.end &&
            said->bytes == found.summary.bytes && said->count == found.summary.count);
}
