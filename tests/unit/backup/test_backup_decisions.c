/* What an incremental backup copies and deletes, given its index and a scan. */
#include "small_space.h"

#include "backup/write/bucket_index_entries.h"
#include "backup/write/change_detection.h"
#include "backup/write/incremental_index.h"

#include <stdio.h>

enum { TEXT_SIZE = 200 };

/* `known` and `seen` are a file each, or 0 for none. A capital is a directory, and 'h' to 'k' have
 * several names. */
struct line {
    const char *path;
    char known, seen;
};

static struct row_table rows;
static struct tree_scan scan;

static struct stamp stamp_named(char name)
{
    bool is_directory = name >= 'A' && name <= 'Z';
    return (struct stamp){.inode = (uint64_t)name,
                          .links = 1 + (name >= 'h' && name <= 'k'),
                          .mode = is_directory ? S_IFDIR : S_IFREG};
}

static void scan_lines(const struct line *line)
{
    row_table_free(&rows);
    rows.scratch = &space;
    scan = (struct tree_scan){
        .rows = &rows, .detail = VFS_LIST_BRIEF, .known_count = 1, .replaced_count = 1};
    for (; line->path != NULL; line++) {
        struct row row = {.known = stamp_named(line->known),
                          .seen = stamp_named(line->seen),
                          .is_known = line->known != 0,
                          .mark = line->seen != 0 ? ROW_UNCHANGED : ROW_UNLISTED};
        row.is_directory = S_ISDIR(row.seen.mode);
        row_table_append(&rows, line->path, &row);
    }
}
#define SCAN(...) scan_lines((const struct line[]){{"", 'T', 'T'}, __VA_ARGS__, {0}})

static void add_word(char *text, const char *path)
{
    snprintf(text + strlen(text), TEXT_SIZE - strlen(text), "%s ", *path != '\0' ? path : ".");
}

static void expect_deleted(struct path_sorter *list, const char *expected)
{
    char text[TEXT_SIZE] = "";
    while (path_sorter_next(list))
        add_word(text, list->path);
    path_sorter_clear(list);
    assert_string_equal(text, expected);
}

/* Runs the steps of a pass, and frees the table. */
static void expect_pass(enum changes_scope scope, const char *deleted, const char *copied)
{
    struct path_sorter list;
    char text[TEXT_SIZE] = "";
    path_sorter_init(&list, &space, PATHS_PARENTS_LAST);
    changes_select_deleted(&scan, scope, &list);
    expect_deleted(&list, deleted);
    changes_mark(&scan);
    for (struct row_cursor at = {.rows = &rows}; row_cursor_next(&at);)
        if (at.row->mark == ROW_CHANGED)
            add_word(text, at.path);
    assert_string_equal(text, copied);
    row_table_free(&rows);
}

static void a_change_is_copied_with_its_directories_and_links(void **state)
{
    (void)state;
    SCAN({"d", 'D', 'D'}, {"d/same", 'a', 'a'});
    expect_pass(CHANGES_MISSING, "", "");
    SCAN({"d", 'D', 'D'}, {"d/link", 'h', 'h'}, {"d/same", 'i', 'i'}, {"e", 'E', 'E'},
         {"e/new", 0, 'h'}, {"e-", 'F', 'F'}, {"f", 'a', 'b'});
    expect_pass(CHANGES_MISSING, "", ". d d/link e e/new f ");
}

static void entries_are_deleted_before_their_directory(void **state)
{
    (void)state;
    const struct line lines[] = {{"", 'T', 'T'},
                                 {"d", 'D', 'D'},
                                 {"d/gone", 'a', 0},
                                 {"e", 'E', 'b'},
                                 {"e/f", 'F', 0},
                                 {"e/f/g", 'c', 0},
                                 {0}};
    scan_lines(lines);
    expect_pass(CHANGES_MISSING, "e/f/g e/f e d/gone ", ". d e ");
    scan_lines(lines);
    expect_pass(CHANGES_IN_THE_WAY, "e/f/g e/f e ", ". e ");
}

static void nothing_is_deleted_after_an_error_or_a_loss(void **state)
{
    (void)state;
    SCAN({"gone", 'a', 0});
    scan.errors = 1;
    expect_pass(CHANGES_MISSING, "", "");
    SCAN({"kept", 'a', 0}, {"lost", 'D', 'D'}, {"lost/f", 'b', 0});
    struct row_cursor at = {.rows = &rows};
    row_cursor_seek(&at, "kept")->known.is_kept = true;
    row_cursor_seek(&at, "lost")->mark = ROW_LOST;
    row_cursor_end(&at);
    expect_pass(CHANGES_MISSING, "", "");
}

static void an_old_name_goes_only_if_all_below_it_has_a_new_one(void **state)
{
    (void)state;
    struct path_sorter list;
    path_sorter_init(&list, &space, PATHS_PARENTS_LAST);
    SCAN({"a", 'D', 0}, {"a/f", 'a', 0}, {"b", 'E', 0}, {"b/f", 'b', 0}, {"b/unseen", 'c', 0},
         {"x", 'D', 'D'}, {"x/f", 'a', 'a'}, {"y", 'E', 'E'}, {"y/f", 'b', 'b'});
    changes_select_renamed(&scan, &list);
    expect_deleted(&list, "b/f a/f a ");
    changes_select_renamed(&scan, &list);
    expect_deleted(&list, "");
    row_table_free(&rows);
}

static void merged_indexes_match_only_where_they_agree(void **state)
{
    (void)state;
    struct index mine = index_new(&space), theirs = index_new(&space);
    struct path_sorter list;
    SCAN({"both", 'a', 0}, {"differs", 'b', 0}, {"mine", 'c', 0});
    mine.files = rows;
    rows = (struct row_table){0};
    SCAN({"both", 'a', 0}, {"differs", 'd', 0}, {"theirs", 'e', 0});
    theirs.files = rows;
    rows = (struct row_table){0};
    index_merge(&mine, &theirs);
    path_sorter_init(&list, &space, PATHS_PARENTS_FIRST);
    for (struct row_cursor at = {.rows = &mine.files}; row_cursor_next(&at);)
        if (at.row->is_known && at.row->known.inode == 0)
            path_sorter_add(&list, at.path);
    expect_deleted(&list, "differs mine theirs ");
    assert_int_equal(mine.files.count, 5);
    index_free(&mine);
    index_free(&theirs);
}

/* A backup visits these in this order. A NULL key stands for the settings. */
static const struct {
    const char *bucket, *key;
} keys[] = {{"", NULL},   {"", "k"},    {"b", NULL},   {"b", "c/k"}, {"b", "k"},
            {"b", "k/l"}, {"b", "k-l"}, {"b/c", NULL}, {"b/c", "k"}, {"b-c", "k"}};

static void each_version_finds_its_stamp_of_the_last_backup(void **state)
{
    (void)state;
    const struct version_id ids[] = {{{7}}, {{0}}};
    struct row_table old = {.scratch = &space};
    struct bucket_stamps stamps;
    for (uint64_t run = 1; run <= 3; run++) { /* the second one lacks the odd keys */
        bucket_stamps_begin(&stamps, &old);
        for (size_t i = 0; i < ARRAY_COUNT(keys); i += run == 2 ? 2 : 1) {
            bucket_stamps_seek(&stamps, keys[i].bucket, keys[i].key);
            for (size_t v = 0; v < (keys[i].key != NULL ? ARRAY_COUNT(ids) : 1); v++) {
                const struct version_id *id = keys[i].key != NULL ? &ids[v] : NULL;
                struct stamp stamp = {.inode = 1 + 2 * i + v};
                bool is_known = run > 1 && i % 2 == 0;
                assert_int_equal(bucket_stamps_get(&stamps, id) != NULL, is_known);
                assert_int_equal(bucket_stamps_renew(&stamps, id, stamp).inode,
                                 is_known ? stamp.inode : 0);
            }
        }
        for (struct row_cursor at = {.rows = &old}; row_cursor_next(&at);) {
            struct bucket_stamp_name name;
            assert_true(bucket_stamp_parse(at.path, &name));
            if (!at.row->is_known)
                continue;
            size_t i = (size_t)(at.row->known.inode - 1) / 2;
            assert_true(run == 2 && i % 2 == 1);
            assert_true(slice_equal(name.bucket, slice_str(keys[i].bucket)));
            assert_true(slice_equal(name.key, slice_str(keys[i].key != NULL ? keys[i].key : "")));
        }
        bucket_stamps_finish(&stamps);
    }
    assert_int_equal(old.count, 2 * ARRAY_COUNT(keys) - 3);
    row_table_free(&old);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SPACE_TEST(a_change_is_copied_with_its_directories_and_links),
        SPACE_TEST(entries_are_deleted_before_their_directory),
        SPACE_TEST(nothing_is_deleted_after_an_error_or_a_loss),
        SPACE_TEST(an_old_name_goes_only_if_all_below_it_has_a_new_one),
        SPACE_TEST(merged_indexes_match_only_where_they_agree),
        SPACE_TEST(each_version_finds_its_stamp_of_the_last_backup),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
