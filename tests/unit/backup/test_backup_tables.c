/* The containers that backup and restore keep in a scratch space. */
#include "small_space.h"

#include "backup/restore/deferred_bucket_members.h"
#include "backup/restore/hard_link_targets.h"
#include "backup/scratch_path_map.h"
#include "backup/write/path_table_join.h"
#include "base/prng.h"
#include "tree/paths.h"

#include <stdio.h>

/* In the order of path_compare(), which is not that of strcmp(). */
static const char *const paths[] = {"",      "a",   "a/b",   "a/b/c", "a/b/d", "a/b-", "a/bb",
                                    "a\001", "a-b", "a-b/c", "ab",    "ab/c",  "\377"};
enum { PATHS = ARRAY_COUNT(paths) };

/* The inode of each row is its number. */
static struct row_table table_of_paths(void)
{
    struct row_table rows = {.scratch = &space};
    for (size_t i = 0; i < PATHS; i++)
        row_table_append(&rows, paths[i], &(struct row){.seen.inode = i});
    return rows;
}

static void a_cursor_holds_and_stores_the_ancestors(void **state)
{
    (void)state;
    struct row_table rows = table_of_paths();
    size_t count = 0;
    for (struct row_cursor at = {.rows = &rows}; row_cursor_next(&at); count++) {
        assert_string_equal(at.path, paths[count]);
        for (size_t steps = 0; steps < at.depth; steps++)
            row_cursor_above(&at, steps)->seen.size++;
        assert_null(row_cursor_above(&at, at.depth));
    }
    assert_int_equal(count, PATHS);
    for (struct row_cursor at = {.rows = &rows}; row_cursor_next(&at);) {
        size_t within = 0;
        for (size_t i = 0; i < PATHS; i++)
            within += path_is_within(paths[i], at.path);
        assert_int_equal(at.row->seen.size, within);
    }
    assert_true(file.transfers > 0);
    row_table_free(&rows);
}

static void a_cursor_seeks_only_forward(void **state)
{
    (void)state;
    struct row_table rows = table_of_paths();
    struct row_cursor at = {.rows = &rows};
    assert_int_equal(row_cursor_seek(&at, "a/b")->seen.inode, 2);
    struct row_cursor second = row_cursor_fork(&at);
    assert_int_equal(row_cursor_seek(&second, "a/b/d")->seen.inode, 4);
    assert_null(row_cursor_seek(&second, "a/b/c"));
    assert_null(row_cursor_seek(&at, "a/c"));
    assert_int_equal(row_cursor_seek(&at, "a\001")->seen.inode, 7);
    assert_null(row_cursor_seek(&at, "\377/x"));
    assert_false(row_cursor_next(&at));
    row_cursor_end(&second);
    row_table_free(&rows);
}

static const struct stamp *known_stamp(const struct row *row)
{
    return row->is_known ? &row->known : NULL;
}

static const struct stamp *seen_stamp(const struct row *row)
{
    return &row->seen;
}

static void note_match(void *arg, struct row_cursor *at)
{
    (void)arg;
    at->row->seen.links++;
}

/* The inodes below 300 are known: the odd ones only in rows that do not count. */
static void a_join_finds_each_seeker_once(void **state)
{
    (void)state;
    struct row_table rows = {.scratch = &space};
    struct row_join join = {.offers = known_stamp, .seeks = seen_stamp, .on_match = note_match};
    for (unsigned i = 0; i < 1000; i++) {
        char path[8];
        snprintf(path, sizeof path, "%04u", i);
        row_table_append(&rows, path,
                         &(struct row){.known.inode = i % 300,
                                       .is_known = i % 2 == 0,
                                       .seen = {.inode = i * 7 % 500, .size = i % 3}});
    }
    row_table_join(&rows, &join);
    join.compares_content = true;
    row_table_join(&rows, &join);
    for (struct row_cursor at = {.rows = &rows}; row_cursor_next(&at);) {
        const struct stamp *seen = &at.row->seen;
        bool is_offered = seen->inode < 300 && seen->inode % 2 == 0;
        assert_int_equal(seen->links, is_offered + (is_offered && seen->size == 0));
    }
    row_table_free(&rows);
}

/* `values` has 0 for a missing path. */
static void expect_sorted(struct path_map *map, enum path_order order, const uint64_t *values)
{
    struct path_sorter sorted;
    const char *previous = NULL;
    size_t count = 0;
    path_map_sort(map, order, &sorted);
    for (; path_sorter_next(&sorted); count++) {
        size_t i = 0;
        while (i + 1 < PATHS && strcmp(paths[i], sorted.path) != 0)
            i++;
        assert_string_equal(sorted.path, paths[i]);
        assert_true(slice_equal(sorted.value, BYTES_OF(values[i])));
        if (previous != NULL)
            assert_true(order == PATHS_PARENTS_FIRST ? path_compare(previous, paths[i]) < 0
                                                     : strcmp(previous, paths[i]) > 0);
        previous = paths[i];
    }
    path_sorter_clear(&sorted);
    assert_int_equal(path_map_count(map), count);
    for (size_t i = 0; i < PATHS; i++)
        count -= values[i] != 0;
    assert_int_equal(count, 0);
}

static void a_path_map_equals_an_array(void **state)
{
    (void)state;
    struct path_map map = {0};
    struct prng prng;
    prng_seed(&prng, 1);
    for (unsigned round = 0; round < 200; round++) {
        uint64_t values[PATHS] = {0};
        for (uint64_t step = 1; step <= round; step++) {
            size_t i = (size_t)prng_below(&prng, PATHS);
            uint64_t found = 0, action = prng_below(&prng, 3);
            if (action == 0) {
                values[i] = step;
                path_map_put(&map, slice_str(paths[i]), BYTES_OF(step));
            } else if (action == 1) {
                values[i] = 0;
                path_map_remove(&map, paths[i]);
            } else {
                path_map_read(&map, slice_str(paths[i]), &found, sizeof found);
                assert_int_equal(found, values[i]);
                assert_int_equal(path_map_has(&map, paths[i]), found != 0);
            }
        }
        expect_sorted(&map, PATHS_PARENTS_FIRST, values);
        expect_sorted(&map, PATHS_PARENTS_LAST, values);
        path_map_free(&map);
    }
}

static void paths_in_name_order_need_no_hash_table(void **state)
{
    (void)state;
    struct path_map map = {0};
    for (size_t i = 0; i < PATHS; i++) {
        assert_false(path_map_has(&map, paths[i]));
        path_map_remove(&map, paths[i]);
        path_map_add(&map, paths[i]);
    }
    assert_int_equal(map.table.count, 0);
    assert_true(path_map_has(&map, "a"));
    path_map_free(&map);
}

static void nothing_is_read_from_a_failed_file(void **state)
{
    (void)state;
    struct row_table rows = table_of_paths();
    struct row_cursor at = {.rows = &rows};
    struct path_map map = {0};
    for (size_t i = 0; i < 100; i++)
        path_map_add(&map, paths[i % PATHS]);
    file.is_cancelled = true;
    assert_false(row_cursor_next(&at));
    assert_int_equal(space.error, -ECANCELED);
    assert_false(path_map_has(&map, "a"));
    assert_int_equal(path_map_count(&map), 0);
    path_map_free(&map);
    row_table_free(&rows);
}

static void a_link_has_the_data_of_the_last_member_before_it(void **state)
{
    (void)state;
    enum { NONE = 99 };
    struct {
        char path[2], target[2];
        uint64_t origin;
    } members[] = {{"l", "f", NONE}, {"f", "", NONE}, {"a", "f", 1},   {"f", "", NONE},
                   {"b", "a", 1},    {"c", "f", 3},   {"f", "f", 3},   {"d", "f", 3},
                   {"e", "l", NONE}, {"f", "", NONE}, {"g", "x", NONE}};
    struct link_origins links;
    link_origins_init(&links);
    link_origins_note(&links, &(struct member){.kind = MEMBER_FILE, .path = members[1].path});
    link_origins_end_archive(&links, 0);
    for (size_t i = 0; i < ARRAY_COUNT(members); i++)
        link_origins_note(
            &links, &(struct member){.kind = *members[i].target ? MEMBER_HARD_LINK : MEMBER_FILE,
                                     .path = members[i].path,
                                     .target = members[i].target,
                                     .number = i});
    link_origins_end_archive(&links, 1);
    for (size_t i = 0; i < ARRAY_COUNT(members); i++) {
        uint64_t number = i;
        assert_false(link_origins_find(&links, 0, &number));
        assert_int_equal(link_origins_find(&links, 1, &number) ? number : NONE, members[i].origin);
    }
    link_origins_free(&links);
}

static void a_backlog_returns_the_lists_below_a_path_until_dropped(void **state)
{
    (void)state;
    struct bucket_backlog backlog = {0};
    struct backlog_cursor at = {0};
    size_t count = 0;
    for (size_t i = 0; i < PATHS; i++)
        bucket_backlog_add(
            &backlog,
            &(struct bucket_member){.kind = BUCKET_MEMBER_REMOVED,
                                    .path = paths[i],
                                    .removed = &(struct removed_version){"key", {{(uint8_t)i}}},
                                    .removed_count = 1});
    for (; bucket_backlog_next(&backlog, "a/b", &at); count++) {
        assert_string_equal(at.member.path, paths[2 + count]);
        assert_int_equal(at.member.removed[0].id.bytes[0], 2 + count);
        bucket_backlog_drop(&backlog, &at);
    }
    assert_int_equal(count, 3);
    for (at = (struct backlog_cursor){0}; bucket_backlog_next(&backlog, "", &at); count++)
        assert_false(path_is_within(at.member.path, "a/b"));
    assert_int_equal(count, PATHS);
    bucket_backlog_free(&backlog);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SPACE_TEST(a_cursor_holds_and_stores_the_ancestors),
        SPACE_TEST(a_cursor_seeks_only_forward),
        SPACE_TEST(a_join_finds_each_seeker_once),
        SPACE_TEST(a_path_map_equals_an_array),
        SPACE_TEST(paths_in_name_order_need_no_hash_table),
        SPACE_TEST(nothing_is_read_from_a_failed_file),
        SPACE_TEST(a_link_has_the_data_of_the_last_member_before_it),
        SPACE_TEST(a_backlog_returns_the_lists_below_a_path_until_dropped),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
