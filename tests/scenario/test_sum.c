/* Sums of what stands below a directory: TOYSTORE_SUM. */
#include <stdio.h>
#include <stdlib.h>

#include "mounted.h"

struct total {
    enum toystore_status status;
    uint64_t bytes, files, directories, more;
    unsigned lines;
    char first[100]; /* the largest directory in it, */
    uint64_t first_bytes;
};

static struct total total_of(const struct toystore_result *result)
{
    struct total total = {.status = result->status};
    struct sums sums;
    if (result->status != TOYSTORE_OK)
        return total;
    assert_true(sums_decode(slice_public(result->versions[0].value), &sums));
    total.bytes = sums.bytes;
    total.files = sums.files;
    total.directories = sums.directories;
    total.lines = sums.lines.count;
    total.more = sums.more;
    struct cursor cursor = cursor_of(sums.lines.items);
    struct sums_line line;
    if (sums.lines.count > 0) {
        assert_true(sums_line_read(&cursor, &line));
        snprintf(total.first, sizeof total.first, "%.*s", (int)line.name.size,
                 (const char *)line.name.data);
        total.first_bytes = line.bytes;
    }
    return total;
}

static struct total sum(unsigned node, const char *prefix)
{
    struct toystore_request request = {
        .type = TOYSTORE_SUM, .key = bytes_text(prefix), .limit = 2, .deadline_ms = 20000};
    return total_of(cluster_call(node, &request));
}

static void is(struct total total, uint64_t bytes, uint64_t files, uint64_t directories)
{
    assert_int_equal(total.status, TOYSTORE_OK);
    assert_int_equal(total.bytes, bytes);
    assert_int_equal(total.files, files);
    assert_int_equal(total.directories, directories);
}

static void write_file(struct mounted *mounted, const char *path, size_t size)
{
    uint64_t handle;
    char *text = base_alloc(size + 1);
    memset(text, 'x', size);
    assert_int_equal(mounted_open(mounted, path, O_WRONLY | O_CREAT, &handle), 0);
    assert_int_equal(mounted_write(mounted, handle, text), 0);
    assert_int_equal(mounted_close(mounted, handle), 0);
    free(text);
}

/* What stands in the tree that all stories begin with: 512 bytes count for each small file. */
static struct mounted *make_tree(unsigned node)
{
    struct mounted *mounted = mounted_new(node);
    assert_int_equal(mounted_mkdir(mounted, "/d"), 0);
    assert_int_equal(mounted_mkdir(mounted, "/d/few"), 0);
    assert_int_equal(mounted_mkdir(mounted, "/d/many"), 0);
    assert_int_equal(mounted_mkdir(mounted, "/d/many/more"), 0);
    write_file(mounted, "/d/a", 10);
    write_file(mounted, "/d/few/b", 1000);
    write_file(mounted, "/d/many/more/large", 100000);
    return mounted;
}
enum { TREE_BYTES = 512 + 1024 + 100352 };

static void all_below_counts(void **state)
{
    (void)state;
    cluster_start(3);
    struct mounted *mounted = make_tree(0);
    cluster_run_ms(1000);
    struct total total = sum(1, "");
    is(total, TREE_BYTES, 3, 4);
    assert_string_equal(total.first, "d");
    is(sum(0, "nothing/there"), 0, 0, 0);
    mounted_free(mounted);
    cluster_stop();
}

/* With more nodes than copies nobody has all of it. */
static void several_members_count_together(void **state)
{
    (void)state;
    cluster_start(8);
    unsigned client = cluster_join_client();
    struct mounted *mounted = make_tree(client);
    cluster_run_ms(1000);
    is(sum(3, ""), TREE_BYTES, 3, 4);
    is(sum(client, ""), TREE_BYTES, 3, 4);
    cluster_kill(2);
    is(sum(3, ""), TREE_BYTES, 3, 4);
    mounted_free(mounted);
    cluster_stop();
}

/* Each prefix is read once, wherever the directory stands by now. */
static void a_renamed_directory_counts_where_it_is(void **state)
{
    (void)state;
    cluster_start(3);
    struct mounted *mounted = make_tree(0);
    assert_int_equal(mounted_rename(mounted, "/d/many", "/elsewhere"), 0);
    cluster_run_ms(3000);
    struct total total = sum(0, "");
    is(total, TREE_BYTES, 3, 4);
    assert_string_equal(total.first, "elsewhere");
    assert_int_equal(total.first_bytes, 100352);
    mounted_free(mounted);
    cluster_stop();
}

/* ---- directories that move during a count ---- */

enum { LEVEL_MS = 400, LEVELS = 6 };

struct count {
    bool has_ended;
    struct total total;
};

static void count_on_result(void *arg, const struct toystore_result *result)
{
    *(struct count *)arg = (struct count){true, total_of(result)};
}

static void count_begin(unsigned node, struct count *count)
{
    struct toystore_request request = {.type = TOYSTORE_SUM, .key = bytes_text(""), .limit = 2};
    *count = (struct count){0};
    cluster_submit(node, &request, count_on_result, count);
}

/* Returns a client whose counts take LEVEL_MS for each level of the tree. */
static unsigned slow_counter(void)
{
    unsigned client = cluster_join_client();
    cluster_run_ms(1000);
    cluster_slow(METHOD_SUM, client, CLUSTER_ANY_NODE, LEVEL_MS);
    return client;
}

/* Moves a directory up and down again, during each level of a count. */
static void move_at_each_level(struct mounted *mounted, unsigned counter)
{
    static const char *const places[] = {"/d/many/more", "/up"};
    struct count count;
    for (unsigned i = 0; i < 2 * LEVELS; i++) {
        count_begin(counter, &count);
        cluster_run_ms(i / 2 * LEVEL_MS + LEVEL_MS / 2);
        assert_int_equal(mounted_rename(mounted, places[i % 2], places[1 - i % 2]), 0);
        cluster_run_until(&count.has_ended, 60000);
        is(count.total, TREE_BYTES, 3, 4);
    }
}

static void a_directory_that_moves_meanwhile_counts_once(void **state)
{
    (void)state;
    cluster_start(5);
    struct mounted *mounted = make_tree(0);
    move_at_each_level(mounted, slow_counter());
    mounted_free(mounted);
    cluster_stop();
}

static void moves_are_found_without_the_logs_of_names(void **state)
{
    (void)state;
    cluster_start(3);
    struct mounted *mounted = make_tree(0);
    unsigned counter = slow_counter();
    cluster_lose(METHOD_NAME_LOG, true);
    move_at_each_level(mounted, counter);
    mounted_free(mounted);
    cluster_stop();
}

/* The count has not seen the new parent either. */
static void a_directory_moves_into_a_new_one(void **state)
{
    (void)state;
    struct count count;
    cluster_start(3);
    struct mounted *mounted = make_tree(0);
    count_begin(slow_counter(), &count);
    cluster_run_ms(2 * LEVEL_MS + LEVEL_MS / 2);
    assert_int_equal(mounted_mkdir(mounted, "/new"), 0);
    assert_int_equal(mounted_mkdir(mounted, "/new/below"), 0);
    assert_int_equal(mounted_rename(mounted, "/d/many/more", "/new/below/more"), 0);
    cluster_run_until(&count.has_ended, 60000);
    is(count.total, TREE_BYTES, 3, 6);
    assert_string_equal(count.total.first, "new");
    mounted_free(mounted);
    cluster_stop();
}

static void a_directory_that_never_rests_counts_once(void **state)
{
    (void)state;
    static const char *const places[] = {"/d/many/more", "/up", "/d/few/x", "/d/y", "/d/z"};
    struct count count;
    size_t at = 0;
    cluster_start(5);
    struct mounted *mounted = make_tree(0);
    unsigned counter = cluster_join_client();
    for (unsigned i = 0; i < 200; i++) {
        cluster_slow(METHOD_SUM, counter, CLUSTER_ANY_NODE, 1 + i % 23);
        count_begin(counter, &count);
        for (unsigned moves = 0; !count.has_ended; moves++) {
            size_t next = (at + 1 + (i + moves / 3) % 4) % ARRAY_COUNT(places);
            assert_true(moves < 10000);
            assert_int_equal(mounted_rename(mounted, places[at], places[next]), 0);
            at = next;
        }
        is(count.total, TREE_BYTES, 3, 4);
    }
    mounted_free(mounted);
    cluster_stop();
}

/* One that was away lacks what was written meanwhile, until it has compared. */
static void who_was_away_does_not_count(void **state)
{
    (void)state;
    cluster_start(3);
    struct mounted *mounted = make_tree(0);
    cluster_run_ms(1000);
    cluster_kill(2);
    write_file(mounted, "/d/later", 5);
    cluster_restart(2);
    while (!cluster_says(2, "status", "\"ready\": true"))
        cluster_run_ms(1);
    is(sum(2, ""), TREE_BYTES + 512, 4, 4);
    mounted_free(mounted);
    cluster_stop();
}

static void older_members_refuse(void **state)
{
    (void)state;
    cluster_speak(3);
    cluster_start(2);
    cluster_speak(0);
    unsigned newer = cluster_join();
    assert_int_equal(sum(newer, "").status, TOYSTORE_NO_METHOD);
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_below_counts),
        cmocka_unit_test(several_members_count_together),
        cmocka_unit_test(a_renamed_directory_counts_where_it_is),
        cmocka_unit_test(a_directory_that_moves_meanwhile_counts_once),
        cmocka_unit_test(moves_are_found_without_the_logs_of_names),
        cmocka_unit_test(a_directory_moves_into_a_new_one),
        cmocka_unit_test(a_directory_that_never_rests_counts_once),
        cmocka_unit_test(who_was_away_does_not_count),
        cmocka_unit_test(older_members_refuse),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
