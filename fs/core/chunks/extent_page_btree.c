/* extent_page_btree: lookups in the trees of a file's pages; see extent_page_btree.h. */
#include "fs/core/chunks/extent_page_btree.h"

void page_tree_free(struct page_tree *tree)
{
    blob_unref(&tree->root);
    *tree = (struct page_tree){0};
}

void page_tree_copy(struct page_tree *to, const struct page_tree *from)
{
    assert(to->root == NULL);
    *to = *from;
    blob_ref(to->root);
}

void page_tree_set(struct page_tree *tree, enum file_tree kind, unsigned height, struct slice rows)
{
    struct page_tree next = {0};
    if (rows.size > 0)
        next = (struct page_tree){blob_copy(rows), height, file_rows_summary(kind, height, rows)};
    page_tree_free(tree);
    *tree = next;
}

size_t page_tree_page_count(const struct page_tree *tree)
{
    return tree->height > 0 ? tree->root->size / FILE_INDEX_SIZE : 0;
}

struct file_page page_tree_page(const struct page_tree *tree, size_t index)
{
    assert(index < page_tree_page_count(tree));
    return file_index_row(blob_slice(tree->root), index);
}

/* ---- the extent tree ---- */

static struct file_range span_of(const struct file_page *page)
{
    return (struct file_range){page->summary.first.sequence, page->summary.end};
}

static bool has_no_holes(const struct file_page *page)
{
    return page->summary.bytes == page->summary.end - page->summary.first.sequence;
}

/* Returns the number of the first row that ends after `offset`, or the number of rows. */
static size_t first_row_after(struct slice rows, unsigned height, uint64_t offset)
{
    size_t low = 0, high = rows.size / file_row_size(FILE_TREE_EXTENTS, height);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (file_row_end(rows, height, middle) <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Finds the first child in index rows that ends after `offset`. */
static bool child_after(struct slice rows, uint64_t offset, struct file_page *ret)
{
    size_t at = first_row_after(rows, 1, offset);
    if (at == rows.size / FILE_INDEX_SIZE)
        return false;
    *ret = file_index_row(rows, at);
    return true;
}

/* Finds a leaf's first extent that ends after `offset`, joined with the rows that continue it. */
static bool extent_after(struct slice rows, uint64_t offset, struct file_extent *ret)
{
    size_t at = first_row_after(rows, 0, offset), count = rows.size / FILE_EXTENT_SIZE;
    if (at == count)
        return false;
    *ret = file_extent_row(rows, at);
    while (++at < count) {
        struct file_extent next = file_extent_row(rows, at);
        if (!file_extent_continues(ret, &next))
            break;
        ret->size += next.size;
    }
    return true;
}

enum find_result page_tree_extent(struct tree_reader reader, struct file_range range,
                                  struct file_extent *ret, struct file_range *ret_span)
{
    struct slice rows = blob_slice(reader.tree->root);
    struct file_page page;
    for (unsigned height = reader.tree->height; height > 0; height--) {
        if (!child_after(rows, range.offset, &page) || span_of(&page).offset >= range.end)
            return FIND_NOTHING;
        *ret_span = span_of(&page);
        if (!page_cache_rows(reader.cache, &page, reader.hold, &rows))
            return FIND_UNKNOWN;
    }
    bool overlaps = extent_after(rows, range.offset, ret) && ret->offset < range.end;
    return overlaps ? FIND_FOUND : FIND_NOTHING;
}

bool page_tree_cover(struct tree_reader reader, struct file_range range)
{
    bool is_covered = true;
    while (reader.tree->height > 0 && range.offset < range.end) {
        struct slice rows = blob_slice(reader.tree->root);
        struct file_page page;
        bool is_there;
        do {
            if (!child_after(rows, range.offset, &page) || span_of(&page).offset >= range.end)
                return is_covered;
            is_there = page_cache_rows(reader.cache, &page, reader.hold, &rows);
        } while (is_there && page.height > 0);
        is_covered = is_covered && is_there;
        range.offset = page.summary.end;
    }
    return is_covered;
}

enum find_result page_tree_data_end(struct tree_reader reader, uint64_t offset, uint64_t *ret_end)
{
    struct slice rows = blob_slice(reader.tree->root);
    struct file_page page;
    struct file_extent extent;
    for (unsigned height = reader.tree->height; height > 0; height--) {
        if (!child_after(rows, offset, &page) || span_of(&page).offset > offset)
            return FIND_NOTHING;
        *ret_end = page.summary.end;
        if (has_no_holes(&page))
            return FIND_FOUND;
        if (!page_cache_rows(reader.cache, &page, reader.hold, &rows))
            return FIND_UNKNOWN;
    }
    if (!extent_after(rows, offset, &extent) || extent.offset > offset)
        return FIND_NOTHING;
    *ret_end = extent.offset + extent.size;
    return FIND_FOUND;
}

static uint64_t overlap(struct file_range a, struct file_range b)
{
    uint64_t offset = max_u64(a.offset, b.offset), end = min_u64(a.end, b.end);
    return end > offset ? end - offset : 0;
}

static uint64_t bytes_in_leaf(struct slice rows, struct file_range range)
{
    uint64_t sum = 0;
    for (size_t i = first_row_after(rows, 0, range.offset); i < rows.size / FILE_EXTENT_SIZE; i++) {
        struct file_extent extent = file_extent_row(rows, i);
        if (extent.offset >= range.end)
            break;
        sum += overlap(range, (struct file_range){extent.offset, extent.offset + extent.size});
    }
    return sum;
}

/* Returns the data bytes of *range in its first overlapping page, and advances *range past it. */
static uint64_t bytes_at_start(struct tree_reader reader, struct file_range *range)
{
    struct slice rows = blob_slice(reader.tree->root);
    struct file_range whole = *range;
    struct file_page page;
    for (unsigned height = reader.tree->height; height > 0; height--) {
        if (!child_after(rows, whole.offset, &page) || span_of(&page).offset >= whole.end) {
            range->offset = range->end;
            return 0;
        }
        struct file_range span = span_of(&page);
        uint64_t common = overlap(whole, span);
        range->offset = span.end;
        if (common == span.end - span.offset || has_no_holes(&page) ||
            !page_cache_rows(reader.cache, &page, reader.hold, &rows))
            return min_u64(common, page.summary.bytes);
    }
    return bytes_in_leaf(rows, whole);
}

uint64_t page_tree_bytes(struct tree_reader reader, struct file_range range)
{
    uint64_t sum = 0;
    while (reader.tree->root != NULL && range.offset < range.end)
        sum += bytes_at_start(reader, &range);
    return sum;
}

/* Lists the pages at or after `offset` from the top down, as far as they are in memory. */
static size_t path_to(struct tree_reader reader, uint64_t offset,
                      struct file_page path[FILE_HEIGHT_MAX])
{
    struct slice rows = blob_slice(reader.tree->root);
    size_t count = 0;
    while (count < reader.tree->height && child_after(rows, offset, &path[count]) &&
           page_cache_rows(reader.cache, &path[count++], NULL, &rows))
        continue;
    return count;
}

uint64_t page_tree_shared_end(struct tree_reader one, struct tree_reader other, uint64_t offset)
{
    struct file_page ones[FILE_HEIGHT_MAX], others[FILE_HEIGHT_MAX];
    size_t one_count = path_to(one, offset, ones), other_count = path_to(other, offset, others);
    for (size_t i = 0; i < one_count; i++)
        for (size_t j = 0; j < other_count; j++)
            if (op_id_equal(&ones[i].page, &others[j].page))
                return ones[i].summary.end;
    return offset;
}

static bool scored_child(struct slice rows, uint64_t offset, uint64_t score, struct file_page *ret)
{
    for (size_t i = first_row_after(rows, 1, offset); i < rows.size / FILE_INDEX_SIZE; i++) {
        *ret = file_index_row(rows, i);
        if (ret->summary.score >= score)
            return true;
    }
    return false;
}

enum find_result page_tree_scored_leaf(struct tree_reader reader, uint64_t offset, uint64_t score,
                                       struct file_page *ret)
{
    while (offset < reader.tree->summary.end) {
        struct slice rows = blob_slice(reader.tree->root);
        uint64_t end = reader.tree->summary.end; /* of the page that has `rows` */
        while (scored_child(rows, offset, score, ret)) {
            if (ret->height == 0)
                return FIND_FOUND;
            if (!page_cache_rows(reader.cache, ret, reader.hold, &rows))
                return FIND_UNKNOWN;
            end = ret->summary.end;
        }
        offset = end;
    }
    return FIND_NOTHING;
}

/* ---- the usage tree ---- */

/* Returns the number of rows whose key is at most `chunk`. */
static size_t rows_up_to(struct slice rows, unsigned height, const struct op_id *chunk)
{
    size_t low = 0, high = rows.size / file_row_size(FILE_TREE_USAGE, height);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        struct op_id key = height > 0 ? file_index_row(rows, middle).summary.first
                                      : file_usage_row(rows, middle).chunk;
        if (op_id_compare(&key, chunk) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

enum find_result page_tree_usage(struct tree_reader reader, const struct op_id *chunk,
                                 struct chunk_usage *ret)
{
    struct slice rows = blob_slice(reader.tree->root);
    for (unsigned height = reader.tree->height;; height--) {
        size_t count = rows_up_to(rows, height, chunk);
        if (count == 0)
            return FIND_NOTHING;
        if (height == 0) {
            *ret = file_usage_row(rows, count - 1);
            return op_id_equal(&ret->chunk, chunk) ? FIND_FOUND : FIND_NOTHING;
        }
        struct file_page page = file_index_row(rows, count - 1);
        if (!page_cache_rows(reader.cache, &page, reader.hold, &rows))
            return FIND_UNKNOWN;
    }
}
