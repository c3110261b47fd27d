/* Trees as tables in a scratch space (tree/directory_tree_table.h), and the pairing of two
 * (tree/tree_entry_matching.h). */
#include "tree_fixture.h"

#include "tree/tree_entry_matching.h"

static void append_path(struct buf *out, const struct tree *tree, uint32_t entry, const char *end)
{
    char *path = tree_path(tree, entry, "");
    buf_append(out, path, strlen(path));
    buf_append(out, end, strlen(end));
    free(path);
}

static void expect_text(struct buf *text, const char *expected)
{
    buf_append(text, "", 1);
    assert_string_equal((const char *)buf_slice(text).data, expected);
    buf_free(text);
}

/* ---- one tree ---- */

static void a_walk_is_numbered_breadth_first(void **state)
{
    (void)state;
    struct tree tree;
    struct buf paths = {0};
    tree_parse(&tree, "a=d1 a/x=d2 a/x/deep=f3 a/y=f4 b=f5 c=d6 d=b7 d/x=b8 d/x/deep=f9");
    for (uint32_t i = 1; i < tree.count; i++)
        append_path(&paths, &tree, i, " ");
    expect_text(&paths, "a b c d a/x a/y d/x a/x/deep d/x/deep ");
    assert_int_equal(tree_lookup(&tree, ""), TREE_TOP);
    assert_int_equal(tree_lookup(&tree, "d/x/deep"), 9);
    assert_int_equal(tree_lookup(&tree, "c/x/deep"), TREE_NONE);
    assert_int_equal(entry_list_count(&tree.buckets), 2);
    assert_int_equal(entry_list_at(&tree.buckets, 1), 7);
    tree_free(&tree);
}

static void names_of_one_record_in_one_part_are_hard_links(void **state)
{
    (void)state;
    struct tree tree;
    tree_parse(&tree, "a=d1 a/link=r2 a/other=p2 first=r2 inline=f3 twin=f3");
    assert_int_equal(tree_get(&tree, tree_lookup(&tree, "a/link")).primary,
                     tree_lookup(&tree, "first"));
    for (uint32_t i = 0; i < tree.count; i++)
        assert_int_equal(tree_get(&tree, i).primary == i, i != tree_lookup(&tree, "a/link"));
    tree_free(&tree);
}

static void a_name_is_found_after_any_other_search(void **state)
{
    (void)state;
    for (unsigned count = 0; count < 20; count++) {
        struct tree tree;
        tree_of_numbers(&tree, 1, 2, count);
        for (unsigned pair = 0; pair < 2 * 41 * 41; pair++) {
            unsigned number = pair % 2 == 0 ? pair / 2 / 41 : pair / 2 % 41;
            char name[16];
            snprintf(name, sizeof name, "%06u", number);
            assert_int_equal(tree_child(&tree, TREE_TOP, name),
                             number % 2 == 1 && number < 2 * count ? number / 2 + 1 : TREE_NONE);
        }
        tree_free(&tree);
    }
}

/* State files and peers have these digests from release 0.2.0. */
static void the_digests_never_change(void **state)
{
    (void)state;
    struct tree tree;
    tree_parse(&tree, "a=d1 a/link=r2 b=r2 c=f3");
    tree_set_attributes(&tree, 3, (struct tree_attributes){S_IFREG | 0600, 1, 2, 3, 4, 5, 6});
    assert_int_equal(tree_shape_digest(&tree), 0xfd502625f8dcb942);
    assert_int_equal(tree_version_digest(&tree), 0x6e0b95b6c9abf4da);
    tree_free(&tree);
}

/* ---- two trees ---- */

/* `expected` has "NEW<OLD " for each new entry that continues an old one. */
static void expect_pairs(const char *old_text, const char *new_text, const char *excluded_path,
                         const char *expected)
{
    struct tree old, new;
    struct buf pairs = {0};
    struct entry_map excluded = entry_map_new(space);
    tree_parse(&old, old_text);
    tree_parse(&new, new_text);
    if (excluded_path != NULL)
        entry_map_set(&excluded, tree_lookup(&new, excluded_path), TREE_TOP);
    struct entry_map earlier = pair_with_earlier(&new, &old, &excluded);
    assert_int_equal(entry_map_get(&earlier, TREE_TOP), TREE_TOP);
    for (uint32_t i = 1; i < new.count; i++) {
        if (!entry_map_has(&earlier, i))
            continue;
        append_path(&pairs, &new, i, "<");
        append_path(&pairs, &old, entry_map_get(&earlier, i), " ");
    }
    expect_text(&pairs, expected);
    entry_map_free(&earlier);
    entry_map_free(&excluded);
    tree_free(&old);
    tree_free(&new);
}

static void objects_are_paired_by_fileid(void **state)
{
    (void)state;
    expect_pairs("a=f1 b=f2", "a=f2 b=f1 c=f3", NULL, "a<b b<a ");
    expect_pairs("a=d1 a/x=f2 y=f3", "b=d1 b/x=f2 b/y=f3", NULL, "b<a b/x<a/x b/y<y ");
    expect_pairs("a=r1 b=r1", "b=r1 c=r1", NULL, "b<a ");
    expect_pairs("a=f1", "a=d1", NULL, "");
    expect_pairs("", "a=f1", NULL, "");
    expect_pairs("a=f1 b=f2", "a=f1 b=f2", "a", "b<b ");
}

/* An inline file keeps its FILEID under both names while it is being renamed. */
static void a_repeated_fileid_continues_once_and_in_its_place(void **state)
{
    (void)state;
    expect_pairs("a=f1", "a=f1 b=f1", NULL, "a<a ");
    expect_pairs("a=f1 b=f1", "b=f1", NULL, "b<b ");
    expect_pairs("a=f1 d=d2 d/x=f1", "e=d2 e/x=f1", NULL, "e<d e/x<d/x ");
}

static void a_new_directory_continues_the_one_that_it_replaces(void **state)
{
    (void)state;
    expect_pairs("a=d1 a/b=d2 a/f=f3", "a=d4 a/b=d5 a/f=f6", NULL, "a<a a/b<a/b ");
    expect_pairs("a=d1", "a=d2 z=d1", NULL, "z<a ");
    expect_pairs("a=b1 b=b2", "a=d3 b=b4", NULL, "b<b ");
}

static void large_directories_are_paired_in_one_pass(void **state)
{
    (void)state;
    enum { COUNT = 3000, READS_PER_ENTRY_MAX = 8 }; /* a row takes three pages */
    struct tree even, all;
    tree_of_numbers(&even, 2, 2, COUNT / 2);
    tree_of_numbers(&all, 1, 1, COUNT);
    memory.reads = 0;
    struct entry_map by_path = pair_by_path(&all, &even);
    assert_in_range(memory.reads, 1, COUNT * READS_PER_ENTRY_MAX);
    struct entry_map by_file = pair_by_file(&all, &even);
    for (uint32_t i = 0; i <= COUNT; i++) {
        assert_int_equal(entry_map_get(&by_path, i), i % 2 == 0 ? i / 2 : TREE_NONE);
        assert_int_equal(entry_map_get(&by_file, i), i % 2 == 0 ? i / 2 : TREE_NONE);
    }
    entry_map_free(&by_path);
    entry_map_free(&by_file);
    tree_free(&even);
    tree_free(&all);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SPACE_TEST(a_walk_is_numbered_breadth_first),
        SPACE_TEST(names_of_one_record_in_one_part_are_hard_links),
        SPACE_TEST(a_name_is_found_after_any_other_search),
        SPACE_TEST(the_digests_never_change),
        SPACE_TEST(objects_are_paired_by_fileid),
        SPACE_TEST(a_repeated_fileid_continues_once_and_in_its_place),
        SPACE_TEST(a_new_directory_continues_the_one_that_it_replaces),
        SPACE_TEST(large_directories_are_paired_in_one_pass),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
