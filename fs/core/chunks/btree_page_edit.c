/* btree_page_edit: see btree_page_edit.h.
 *
 * A child has the keys from its first one up to the first one of the next child. The rows of
 * neighbouring pages that change are joined and divided anew, so pages that shrink become fewer. */
#include "fs/core/chunks/btree_page_edit.h"

#include "base/bulk_buffer.h"

/* A first read fetches one page of each level, so pages are small: about 3 KiB, compressed. */
enum { LEAF_ROWS = 256, INDEX_ROWS = 128, ROOT_ROWS = 8, FLAT_LEAF_ROWS_MIN = 128 };
enum { ROUND_PAGES = 256, ROUND_ROWS = 65536 };

struct op_id key_after_all(void)
{
    struct op_id key = {.sequence = UINT64_MAX};
    memset(key.session.bytes, 0xff, sizeof key.session.bytes);
    return key;
}

static bool is_before(struct op_id a, struct op_id b)
{
    return op_id_compare(&a, &b) < 0;
}

/* Returns the part of its parent's `range` that belongs to a child. It may be empty. */
static struct key_range range_of_child(struct slice rows, size_t index, struct key_range range)
{
    if (index > 0 && is_before(range.from, file_index_row(rows, index).summary.first))
        range.from = file_index_row(rows, index).summary.first;
    if (index + 1 < rows.size / FILE_INDEX_SIZE &&
        is_before(file_index_row(rows, index + 1).summary.first, range.until))
        range.until = file_index_row(rows, index + 1).summary.first;
    return range;
}

static bool is_touched(const struct tree_edits *edits, struct key_range range)
{
    return is_before(range.from, range.until) && edits->touches(edits->arg, range);
}

/* ---- planning ---- */

struct plan {
    struct page_cache *cache;
    const struct tree_edits *edits;
    struct page_hold *hold;
    size_t pages, rows; /* leaves and missing pages planned for this round so far, and their rows */
    struct op_id until;
};

/* Counts the pages below the index `rows` that the edits touch. At the limit of one batch, sets
 * plan->until and returns false. The recursion depth is at most FILE_HEIGHT_MAX. */
static bool plan_children(struct plan *plan, struct slice rows, struct key_range range)
{
    for (size_t i = 0; i < rows.size / FILE_INDEX_SIZE; i++) {
        struct key_range keys = range_of_child(rows, i, range);
        if (!is_touched(plan->edits, keys))
            continue;
        if (plan->pages >= ROUND_PAGES || plan->rows >= ROUND_ROWS) {
            plan->until = keys.from;
            return false;
        }
        struct file_page child = file_index_row(rows, i);
        struct slice below;
        if (!page_cache_rows(plan->cache, &child, plan->hold, &below) || child.height == 0) {
            plan->pages++;
            plan->rows += child.rows;
        } else if (!plan_children(plan, below, keys)) {
            return false;
        }
    }
    return true;
}

void page_edit_plan(const struct page_tree *tree, struct page_cache *cache,
                    const struct tree_edits *edits, struct key_range *range, struct page_hold *hold)
{
    struct plan plan = {.cache = cache, .edits = edits, .hold = hold, .until = range->until};
    if (tree->height > 0)
        plan_children(&plan, blob_slice(tree->root), *range);
    range->until = plan.until;
}

/* ---- new pages ---- */

struct round {
    const struct page_writer *writer;
    const struct tree_edits *edits;
    size_t leaf_rows, index_rows;
};

static void add_page(const struct round *round, unsigned height, struct slice rows, struct buf *out)
{
    const struct page_writer *writer = round->writer;
    enum file_tree kind = round->edits->kind;
    struct buf value = {0};
    file_page_encode(&value, kind, height, rows);
    struct blob *bytes = is_bulk(value.size) ? bulk_copy(buf_slice(&value)) : buf_take(&value);
    struct segment *upload = segment_new(0);
    segment_set_buffer(upload, blob_ref(bytes));
    upload->size = (uint32_t)bytes->size;
    upload->page = true;
    upload->durable = writer->created->count < writer->durable_max;
    segments_add(writer->created, upload);
    segment_send(writer->fs, writer->outbox, page_cache_file(writer->cache), upload);
    struct file_page page = {.page = op_from_public(upload->chunk),
                             .rows = (uint32_t)(rows.size / file_row_size(kind, height)),
                             .checksum = segment_checksum(upload),
                             .tree = kind,
                             .height = height,
                             .summary = file_rows_summary(kind, height, rows)};
    page_cache_add(writer->cache, &page, bytes, writer->fresh);
    file_index_put(out, &page);
    segment_unref(upload);
    blob_unref(&bytes);
    buf_free(&value);
}

/* Stores `rows` as pages, empties it, and appends the pages' rows to `out`. The pages are equally
 * full, except at the end of the tree, where a file that grows will continue. */
static void add_pages(const struct round *round, unsigned height, struct buf *rows, bool is_last,
                      struct buf *out)
{
    size_t row_size = file_row_size(round->edits->kind, height);
    size_t full = height > 0 ? round->index_rows : round->leaf_rows;
    struct slice rest = buf_slice(rows);
    for (size_t count = rest.size / row_size; count > 0;) {
        size_t pages = (count + full - 1) / full;
        size_t taken = is_last ? min_size(count, full) : (count + pages - 1) / pages;
        add_page(round, height, slice_of(rest.data, taken * row_size), out);
        rest = slice_of(rest.data + taken * row_size, rest.size - taken * row_size);
        count -= taken;
    }
    rows->size = 0;
}

static void note_replaced(const struct round *round, const struct file_page *page)
{
    piece_list_add(round->writer->replaced, op_to_public(page->page), true);
}

/* ---- a round ---- */

/* A page that is being edited. */
struct old_page {
    struct slice rows;
    unsigned height;
    struct key_range range;
    bool is_last; /* true if this is the last page of its B-tree level */
};

/* Appends the edited rows of the page to `out`. The depth is at most FILE_HEIGHT_MAX. */
static void edit_rows(const struct round *round, struct old_page page, struct buf *out)
{
    if (page.height == 0) {
        round->edits->apply(round->edits->arg, page.rows, page.range, out);
        return;
    }
    struct buf changed = {0}; /* the rows of the last children */
    size_t count = page.rows.size / FILE_INDEX_SIZE;
    for (size_t i = 0; i < count; i++) {
        struct file_page row = file_index_row(page.rows, i);
        struct old_page child = {.height = row.height,
                                 .range = range_of_child(page.rows, i, page.range),
                                 .is_last = page.is_last && i + 1 == count};
        if (is_touched(round->edits, child.range)) {
            size_t before = changed.size;
            bool is_there = page_cache_rows(round->writer->cache, &row, NULL, &child.rows);
            assert(is_there);
            edit_rows(round, child, &changed);
            if (changed.size - before != child.rows.size ||
                memcmp(buf_slice(&changed).data + before, child.rows.data, child.rows.size) != 0) {
                note_replaced(round, &row);
                continue;
            }
            changed.size = before;
        }
        add_pages(round, row.height, &changed, false, out);
        file_index_put(out, &row);
    }
    add_pages(round, page.height - 1, &changed, page.is_last, out);
    buf_free(&changed);
}

size_t page_edit_root_max(const struct fs *fs)
{
    return min_size(fs_threshold(fs->config.thresholds.page_rows, ROOT_ROWS), ROOT_ROWS);
}

static bool root_is_too_large(const struct round *round, unsigned height, size_t size)
{
    const struct page_writer *writer = round->writer;
    if (height == 0)
        return size > 0 && (writer->is_indexed || round->edits->kind == FILE_TREE_EXTENTS);
    return writer->is_indexed && size / FILE_INDEX_SIZE > page_edit_root_max(writer->fs);
}

/* Replaces a root that has a single, small index page by the rows of that page. */
static void lower_root(const struct round *round, struct page_tree *tree)
{
    struct slice rows;
    while (tree->height > 1 && page_tree_page_count(tree) == 1) {
        struct file_page only = page_tree_page(tree, 0);
        if (only.rows > page_edit_root_max(round->writer->fs) ||
            !page_cache_rows(round->writer->cache, &only, NULL, &rows))
            return;
        note_replaced(round, &only);
        page_tree_set(tree, only.tree, only.height, rows);
    }
}

/* Returns the number of rows per leaf. In the flat format a change rewrites one leaf and a root
 * that lists all leaves, so leaves grow with the root to balance the two costs. */
static size_t leaf_rows_of(const struct page_tree *tree, const struct page_writer *writer)
{
    if (writer->is_indexed)
        return LEAF_ROWS;
    return min_size(max_size(2 * page_tree_page_count(tree), FLAT_LEAF_ROWS_MIN),
                    FILE_PAGE_EXTENTS_MAX);
}

void page_edit_apply(struct page_tree *tree, const struct page_writer *writer,
                     const struct tree_edits *edits, struct key_range range)
{
    uint32_t configured = writer->fs->config.thresholds.page_rows;
    const struct round round = {writer, edits, fs_threshold(configured, leaf_rows_of(tree, writer)),
                                fs_threshold(configured, INDEX_ROWS)};
    struct buf rows = {0};
    unsigned height = tree->height;
    edit_rows(&round, (struct old_page){blob_slice(tree->root), height, range, true}, &rows);
    for (; root_is_too_large(&round, height, rows.size); height++) {
        struct buf above = {0};
        assert(height < FILE_HEIGHT_MAX);
        add_pages(&round, height, &rows, true, &above);
        buf_free(&rows);
        rows = above;
    }
    page_tree_set(tree, edits->kind, height, buf_slice(&rows));
    buf_free(&rows);
    lower_root(&round, tree);
}
