/* Any bytes as a file record and its pages: each is a u16 size and a value, and the last is the
 * record. The sequence of a page's name is its place among them, from 1. A mutated page has the
 * wrong checksum, so the walk corrects the row's, and thus reaches the checks behind it. */
#include "fuzz.h"

#include "page_tree.h"
#include "wire/page_cursor.h"

enum { VALUES_MAX = 128, STEPS_MAX = 1000 };

/* The row that describes a page is valid, and no row with another size fits the page. */
static void check_page(struct slice value)
{
    struct file_page page;
    struct buf row = {0};
    if (file_page_describe(value, &page) != 0)
        return;
    assert(file_page_size(&page) == value.size && page.height < FILE_HEIGHT_MAX);
    page.page.sequence = 1;
    file_index_put(&row, &page);
    page = file_index_row(buf_slice(&row), 0);
    assert(file_page_fits(&page, value));
    assert(page.height > 0 || file_index_is_valid(buf_slice(&row)));
    page.rows++;
    assert(!file_page_fits(&page, value));
    buf_free(&row);
}

static void walk(const struct file_pieces *pieces, const struct slice *values, size_t count)
{
    struct page_cursor cursor = {0};
    struct arena arena = {0};
    uint64_t end = 0;
    page_cursor_start(&cursor, &arena, pieces, WALK_BOTH_TREES);
    for (unsigned step = 0; step < STEPS_MAX && page_cursor_next(&cursor); step++) {
        uint64_t index = cursor.page.page.sequence - 1;
        struct slice extents;
        if (index >= count)
            continue;
        cursor.page.checksum = hash64(values[index]);
        if (page_cursor_enter(&cursor, values[index], &extents) != 0)
            continue;
        for (struct file_extent extent; extents.size > 0; end = extent.offset + extent.size) {
            int error = file_extent_take(&extents, 0, &extent);
            assert(error == 0 && extent.chunk.sequence != 0);
            assert(!pieces->is_indexed || extent.offset >= end);
        }
    }
    arena_free(&arena);
}

void fuzz_one(struct slice bytes)
{
    struct slice values[VALUES_MAX];
    struct file_pieces pieces;
    size_t count = 0;
    check_page(bytes);
    while (bytes.size >= 2 && count < VALUES_MAX) {
        size_t size = min_size(bytes.data[0] | (size_t)bytes.data[1] << 8, bytes.size - 2);
        values[count] = slice_of(bytes.data + 2, size);
        check_page(values[count++]);
        bytes = slice_of(bytes.data + 2 + size, bytes.size - 2 - size);
    }
    if (count > 0 && file_pieces_open(values[count - 1], &pieces) == 0)
        walk(&pieces, values, count - 1);
}

static struct buf *example;
static uint64_t example_values;

static struct op_id append_value(const struct file_page *page, struct slice value)
{
    (void)page;
    file_put_number(example, value.size, 2);
    buf_append(example, value.data, value.size);
    return (struct op_id){.sequence = ++example_values};
}

void fuzz_example(struct prng *prng, struct buf *out)
{
    struct buf extents = {0}, usage = {0}, roots = {0}, record = {0};
    example = out;
    example_values = 0;
    for (uint64_t i = 1, count = 1 + prng_below(prng, 6); i <= count; i++) {
        struct op_id chunk = {.sequence = i};
        file_put_extent(&extents, 8 * i, &chunk, slice_str("bytes"));
        file_usage_put(&usage, &(struct chunk_usage){chunk, 5, 5});
    }
    struct tree_shape shape = {FILE_TREE_EXTENTS, (unsigned)prng_below(prng, 3), 2, 2};
    bool is_flat = shape.height == 0 && prng_below(prng, 2) == 0;
    tree_build(&roots, shape, buf_slice(&extents), append_value);
    shape.tree = FILE_TREE_USAGE;
    if (!is_flat && prng_below(prng, 2) == 0)
        tree_build(&roots, shape, buf_slice(&usage), append_value);
    tree_put_record(&record, (struct tree_record){.roots = buf_slice(&roots), .is_flat = is_flat});
    append_value(NULL, buf_slice(&record));
    buf_free(&extents);
    buf_free(&usage);
    buf_free(&roots);
    buf_free(&record);
}
