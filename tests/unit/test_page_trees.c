/* Trees of pages as bytes: their decoders, the cursor, and the comparison of two versions. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "../page_tree.h"
#include "rules/content_version.h"
#include "rules/diverged_file_compare.h"
#include "wire/page_cursor.h"

#define EXTENT_BYTES UINT64_C(5)

enum { PAGES_MAX = 20000 };

static struct arena arena;
static struct slice values[PAGES_MAX]; /* by the sequence of the name */
static uint64_t page_count;

static int clean_up(void **state)
{
    (void)state;
    arena_free(&arena);
    page_count = 0;
    return 0;
}

static struct slice keep(struct buf *buf)
{
    struct slice kept = arena_copy(&arena, buf_slice(buf));
    buf_free(buf);
    return kept;
}

/* Equal pages get one name, so two trees share what they can. */
static struct op_id store(const struct file_page *page, struct slice value)
{
    (void)page;
    for (uint64_t i = 1; i <= page_count; i++)
        if (slice_equal(values[i], value))
            return (struct op_id){.sequence = i};
    assert_in_range(++page_count, 1, PAGES_MAX - 1);
    values[page_count] = arena_copy(&arena, value);
    return (struct op_id){.sequence = page_count};
}

/* Returns the leaf rows from `first` to before `end`. Extent i is all of chunk i + 1. */
static struct slice leaf_rows(enum file_tree tree, uint64_t first, uint64_t end)
{
    struct buf rows = {0};
    for (uint64_t i = first; i < end; i++) {
        struct op_id chunk = {.sequence = i + 1};
        if (tree == FILE_TREE_EXTENTS)
            file_put_extent(&rows, i * EXTENT_BYTES, &chunk, slice_str("bytes"));
        else
            file_usage_put(&rows, &(struct chunk_usage){chunk, EXTENT_BYTES, EXTENT_BYTES});
    }
    return keep(&rows);
}

static struct slice roots_of(struct tree_shape shape, uint64_t count)
{
    struct buf roots = {0};
    tree_build(&roots, shape, leaf_rows(shape.tree, 0, count), store);
    return keep(&roots);
}

static struct slice binary(enum file_tree tree, unsigned height, uint64_t count)
{
    return roots_of((struct tree_shape){tree, height, 2, 2}, count);
}

static struct slice join(struct slice first, struct slice second)
{
    struct buf both = {0};
    buf_append(&both, first.data, first.size);
    buf_append(&both, second.data, second.size);
    return keep(&both);
}

static struct slice record_of(struct tree_record record)
{
    struct buf bytes = {0};
    tree_put_record(&bytes, record);
    return keep(&bytes);
}

static int open_roots(struct slice roots, struct file_pieces *ret)
{
    return file_pieces_open(record_of((struct tree_record){.roots = roots}), ret);
}

static struct slice with_byte(struct slice bytes, size_t at, uint8_t byte)
{
    uint8_t *copy = arena_alloc(&arena, bytes.size);
    memcpy(copy, bytes.data, bytes.size);
    copy[at] = byte;
    return slice_of(copy, bytes.size);
}

/* ---- decoders ---- */

static void a_page_fits_only_its_own_row(void **state)
{
    (void)state;
    for (unsigned kind = 0; kind < 6; kind++) {
        struct file_page row = file_index_row(binary((enum file_tree)(kind % 2), kind / 2, 8), 0);
        struct slice value = values[row.page.sequence];
        struct file_page found, wrong[7] = {row, row, row, row, row, row, row};
        assert_int_equal(file_page_describe(value, &found), 0);
        assert_int_equal(found.summary.count, 2U << row.height);
        assert_int_equal(found.summary.bytes, EXTENT_BYTES * found.summary.count);
        wrong[0].tree = row.tree == FILE_TREE_USAGE ? FILE_TREE_EXTENTS : FILE_TREE_USAGE;
        wrong[1].height++;
        wrong[2].rows++;
        wrong[3].summary.first.sequence++;
        wrong[4].summary.end++;
        wrong[5].summary.bytes++;
        wrong[6].summary.count++;
        for (size_t i = 0; i < ARRAY_COUNT(wrong); i++)
            assert_false(file_page_fits(&wrong[i], value));
        for (size_t size = 0; size < value.size; size++)
            assert_false(file_page_fits(&row, slice_of(value.data, size)));
        row.summary.score++;
        assert_true(page_is_intact(&row, value));
        row.checksum++;
        assert_false(page_is_intact(&row, value));
    }
}

static int describe(enum file_tree tree, unsigned height, struct slice rows)
{
    struct buf value = {0};
    struct file_page page;
    file_page_encode(&value, tree, height, rows);
    return file_page_describe(keep(&value), &page);
}

static void malformed_pages_are_refused(void **state)
{
    (void)state;
    for (enum file_tree tree = FILE_TREE_EXTENTS; tree <= FILE_TREE_USAGE; tree++) {
        struct slice child = binary(tree, 0, 2), row = leaf_rows(tree, 0, 1);
        assert_int_equal(describe(tree, 0, leaf_rows(tree, 0, 2048)), 0);
        assert_int_equal(describe(tree, 0, leaf_rows(tree, 0, 2049)), -EBADMSG);
        assert_int_equal(describe(tree, 0, join(row, row)), -EBADMSG);
        assert_int_equal(describe(tree, 1, child), 0);
        assert_int_equal(describe(tree, 1, slice_of(NULL, 0)), -EBADMSG);
        assert_int_equal(describe(tree, 1, join(child, child)), -EBADMSG);
        assert_int_equal(describe(tree, 2, child), -EBADMSG);
        assert_int_equal(describe(tree, FILE_HEIGHT_MAX, binary(tree, FILE_HEIGHT_MAX - 1, 1)),
                         -EBADMSG);
    }
    assert_int_equal(describe(FILE_TREE_USAGE, 1, binary(FILE_TREE_EXTENTS, 0, 2)), -EBADMSG);
}

static void a_record_has_extent_roots_and_then_usage_roots(void **state)
{
    (void)state;
    struct slice extents = binary(FILE_TREE_EXTENTS, 2, 20), usage = binary(FILE_TREE_USAGE, 3, 20);
    struct file_pieces pieces;
    assert_int_equal(open_roots(join(extents, usage), &pieces), 0);
    assert_true(pieces.is_indexed && pieces.page_count == 5 && pieces.usage_page_count == 2);
    assert_int_equal(open_roots(extents, &pieces), 0);
    assert_int_equal(pieces.usage_page_count, 0);
    assert_int_equal(open_roots(usage, &pieces), -EBADMSG);
    assert_int_equal(open_roots(join(usage, extents), &pieces), -EBADMSG);
    assert_int_equal(open_roots(join(extents, extents), &pieces), -EBADMSG);
    assert_int_equal(open_roots(with_byte(extents, FILE_PAGE_SIZE + 1, 1), &pieces), -EBADMSG);
    struct slice record = record_of((struct tree_record){.roots = extents});
    for (size_t size = 0; size < record.size; size++)
        assert_int_equal(file_pieces_open(slice_of(record.data, size), &pieces), -EBADMSG);
}

/* ---- the cursor ---- */

/* Returns the number of pages, and asserts that their extents are the first `count`, in order. */
static uint64_t walk(struct page_cursor *cursor, struct slice record, enum page_walk trees,
                     uint64_t count)
{
    struct file_pieces pieces;
    struct buf all = {0};
    uint64_t pages = 0;
    assert_int_equal(file_pieces_open(record, &pieces), 0);
    page_cursor_start(cursor, &arena, &pieces, trees);
    for (struct slice extents; page_cursor_next(cursor); pages++) {
        struct blob *value = blob_copy(values[cursor->page.page.sequence]);
        assert_int_equal(page_cursor_enter(cursor, blob_slice(value), &extents), 0);
        buf_append(&all, extents.data, extents.size);
        memset(value->data, 0, value->size); /* the cursor must have its own copy */
        blob_unref(&value);
    }
    assert_false(page_cursor_next(cursor));
    assert_true(slice_equal(keep(&all), leaf_rows(FILE_TREE_EXTENTS, 0, count)));
    return pages;
}

static void the_cursor_visits_every_page_in_order(void **state)
{
    enum { COUNT = FILE_PAGES_MAX - 3 };
    static const struct tree_shape shapes[] = {{FILE_TREE_EXTENTS, 3, 3, 5},
                                               {FILE_TREE_EXTENTS, 0, 1, 0},
                                               {FILE_TREE_EXTENTS, 1, 1, 2048},
                                               {FILE_TREE_EXTENTS, FILE_HEIGHT_MAX - 1, 2048, 1}};
    struct page_cursor cursor = {0};
    (void)state;
    assert_false(page_cursor_next(&cursor));
    for (size_t i = 0; i < ARRAY_COUNT(shapes); i++) {
        page_count = 0;
        struct slice extents = roots_of(shapes[i], COUNT);
        uint64_t extent_pages = page_count;
        struct slice usage = roots_of((struct tree_shape){FILE_TREE_USAGE, 2, 64, 5}, COUNT);
        struct slice record = record_of((struct tree_record){.roots = join(extents, usage)});
        assert_int_equal(walk(&cursor, record, WALK_BOTH_TREES, COUNT), page_count);
        assert_int_equal(walk(&cursor, record, WALK_EXTENT_TREE, COUNT), extent_pages);
    }
    struct tree_record flat = {.roots = binary(FILE_TREE_EXTENTS, 0, 9), .is_flat = true};
    assert_int_equal(walk(&cursor, record_of(flat), WALK_BOTH_TREES, 9), 5);
}

static void the_cursor_skips_what_is_not_entered(void **state)
{
    struct page_cursor cursor = {0};
    struct file_pieces pieces;
    struct slice roots = binary(FILE_TREE_EXTENTS, 2, 16), extents;
    (void)state;
    assert_int_equal(open_roots(roots, &pieces), 0);
    page_cursor_start(&cursor, &arena, &pieces, WALK_BOTH_TREES);
    assert_true(page_cursor_next(&cursor));
    assert_int_equal(page_cursor_enter(&cursor, values[page_count], &extents), -EBADMSG);
    assert_true(page_cursor_next(&cursor));
    assert_int_equal(cursor.page.page.sequence, page_count);
    assert_int_equal(page_cursor_enter(&cursor, values[page_count], &extents), 0);
    /* A new walk forgets the children of that page. */
    walk(&cursor, record_of((struct tree_record){.roots = roots}), WALK_BOTH_TREES, 16);
}

/* ---- forks ---- */

/* The version of a file of `count` extents, which has had as many writes. */
static struct version version_of(struct tree_record record, uint32_t count)
{
    return (struct version){
        .kind = TOYSTORE_INTERNAL,
        .attributes = {.size = count * EXTENT_BYTES, .flags = count << CONTENT_VERSION_SHIFT},
        .value = record_of(record)};
}

static bool includes(struct tree_record one, uint32_t count, struct tree_record other,
                     uint32_t other_count)
{
    struct version a = version_of(one, count), b = version_of(other, other_count);
    return fork_file_includes(&a, &b);
}

static struct tree_record both_trees(uint64_t paged, uint64_t count)
{
    return (struct tree_record){
        .extents = leaf_rows(FILE_TREE_EXTENTS, paged, count),
        .roots = join(binary(FILE_TREE_EXTENTS, 2, paged), binary(FILE_TREE_USAGE, 1, paged))};
}

static void an_append_is_recognized_in_the_extent_tree(void **state)
{
    struct tree_record base = both_trees(16, 16);
    struct tree_record no_usage = {.roots = binary(FILE_TREE_EXTENTS, 2, 16)};
    (void)state;
    assert_true(includes(base, 16, no_usage, 16) && includes(no_usage, 16, base, 16));
    assert_true(includes(both_trees(16, 18), 18, base, 16));
    assert_true(includes(both_trees(20, 21), 21, base, 16));
    assert_false(includes(base, 16, both_trees(16, 18), 18));
    assert_false(includes(base, 16, both_trees(20, 20), 20));
    struct tree_record flat = {.roots = binary(FILE_TREE_EXTENTS, 0, 4), .is_flat = true};
    struct tree_record longer = {.roots = binary(FILE_TREE_EXTENTS, 0, 6)};
    assert_true(includes(longer, 6, flat, 4));
    longer.is_flat = true;
    assert_true(includes(longer, 6, flat, 4));
}

static void other_changes_of_a_tree_are_no_append(void **state)
{
    struct buf roots = {0};
    struct slice extents = with_byte(leaf_rows(FILE_TREE_EXTENTS, 0, 24), FILE_EXTENT_SIZE - 1, 7);
    (void)state;
    tree_build(&roots, (struct tree_shape){FILE_TREE_EXTENTS, 2, 2, 2}, extents, store);
    assert_false(includes((struct tree_record){.roots = keep(&roots)}, 24, both_trees(16, 16), 16));
    /* The other version has punched a hole over its last root. */
    assert_false(includes(both_trees(24, 24), 24, both_trees(16, 16), 24));
    /* Its last root has changed, and no page is read to find out how. */
    assert_false(includes(both_trees(16, 16), 16, both_trees(15, 15), 15));
}

#define TEST(name) cmocka_unit_test_teardown(name, clean_up)

int main(void)
{
    const struct CMUnitTest tests[] = {TEST(a_page_fits_only_its_own_row),
                                       TEST(malformed_pages_are_refused),
                                       TEST(a_record_has_extent_roots_and_then_usage_roots),
                                       TEST(the_cursor_visits_every_page_in_order),
                                       TEST(the_cursor_skips_what_is_not_entered),
                                       TEST(an_append_is_recognized_in_the_extent_tree),
                                       TEST(other_changes_of_a_tree_are_no_append)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
