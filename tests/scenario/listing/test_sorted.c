/* Listings in name order, and the job that builds their index
 * (protocol/listings.md#building-the-index). */
#include "names.h"

#include "core/replica/listing_index.h"

enum { FILES = 100, SLOW_MS = 100, PATIENCE_MS = 60000 };

static uint32_t page_interval_ms;

static void configure(unsigned node, struct core_config *config)
{
    (void)node;
    config->collect_min = UINT32_MAX;
    config->slow_recount_ms = page_interval_ms;
}

static void start(unsigned nodes, unsigned version)
{
    page_interval_ms = 0;
    cluster_configure(configure);
    cluster_speak(version);
    cluster_start(nodes);
    cluster_speak(0);
}

static void put_directory(const char *key, uint32_t flags)
{
    const struct toystore_request request = {.type = TOYSTORE_PUT,
                                             .key = bytes_text(key),
                                             .kind = TOYSTORE_DIRECTORY,
                                             .attributes.flags = flags | TOYSTORE_FLAG_KNOWS};
    assert_int_equal(cluster_call(0, &request)->status, TOYSTORE_OK);
}

/* ---- order and cost ---- */

static void names_come_in_the_order_of_s3_keys(void **state)
{
    /* The last two are the version lists of "vw" and "v". */
    static const char *const files[] = {"d/a0", "d/a.b", "d/b", "d/\xff", "d/v\xf7", "d/\xf6"};
    (void)state;
    start(5, 0);
    put_directory("d/a", 0);
    for (size_t i = 0; i < ARRAY_COUNT(files); i++)
        assert_int_equal(cluster_put(0, files[i], "value"), TOYSTORE_OK);
    for (unsigned limit = 0; limit < 4; limit++)
        assert_string_equal(list_sorted(limit, "", "", limit), "a.b a/ a0 b \xf6 v\xf7 \xff ");
    assert_string_equal(list_sorted(1, "a/", "", 0), "a/ a0 b \xf6 v\xf7 \xff ");
    assert_string_equal(list_sorted(1, "", "a", 1), "a.b a/ a0 ");
    assert_string_equal(list_sorted(1, "a/\x01", "a", 0), "a0 ");
    assert_string_equal(list_sorted(1, "b", "a", 0), "");
    assert_string_equal(list_sorted(1, "", "\xff", 0), "");
    delete_key(0, "d/b");
    put_directory("d/b", 0);
    assert_string_equal(list_sorted(2, "", "b", 0), "b/ ");
    put_directory("d/a", TOYSTORE_FLAG_MOVING);
    assert_string_equal(list_sorted(3, "", "a", 1), "a a.b a/ a0 ");
    cluster_stop();
}

static size_t rows_of_page(unsigned files)
{
    const struct toystore_request page = {
        .type = TOYSTORE_LIST_SORTED, .key = bytes_text("d"), .value = bytes_text("5"), .limit = 9};
    start(3, 0);
    put_numbered(0, "d/", files);
    cluster_run_ms(3000);
    rows_watch(1);
    assert_int_equal(cluster_call(1, &page)->entry_count, 9);
    size_t count = rows.count;
    cluster_stop();
    return count;
}

static void a_page_reads_as_much_in_a_larger_directory(void **state)
{
    (void)state;
    assert_int_equal(rows_of_page(20 * FILES), rows_of_page(FILES));
}

/* ---- the build ---- */

/* Upgrades a cluster with FILES files and as many tombstones, and runs until the build has begun.
 */
static void upgrade_with_files(unsigned nodes)
{
    start(nodes, PROTOCOL_SORTED_LISTINGS - 1);
    put_numbered(0, "d/file", FILES);
    put_numbered(0, "d/gone", FILES);
    delete_numbered(0, "d/gone", FILES);
    assert_string_equal(list_sorted(0, "", "", 0), "NO-METHOD");
    page_interval_ms = SLOW_MS;
    for (unsigned node = 0; node < nodes; node++) {
        cluster_end(node);
        cluster_restart(node);
        cluster_run_ms(1000);
    }
    for (unsigned ms = 0; core_protocol(cluster_core(0)) < PROTOCOL_SORTED_LISTINGS; ms += 10) {
        assert_in_range(ms, 0, PATIENCE_MS);
        cluster_run_ms(10);
    }
    cluster_run_ms(1500);
    assert_false(listing_is_built(cluster_core(0)));
}

/* Returns the time that it took. */
static unsigned finish_build(unsigned node)
{
    unsigned ms = 0;
    for (; !listing_is_built(cluster_core(node)); ms += 10) {
        assert_in_range(ms, 0, PATIENCE_MS);
        cluster_run_ms(10);
    }
    return ms;
}

static bool no_page_comes_from_an_incomplete_index(void)
{
    upgrade_with_files(3);
    assert_int_equal(count_names(list_by_cookie(0)), FILES);
    uint64_t began_us = cluster_now_us();
    bool is_refused = strcmp(list_sorted(0, "", "", 0), "NO-METHOD") == 0;
    return is_refused && cluster_now_us() - began_us < 100000;
}

static void the_build_has_old_names_and_later_changes(void **state)
{
    (void)state;
    upgrade_with_files(3);
    delete_numbered(1, "d/file", FILES / 2); /* on both sides of the build's position */
    put_numbered(1, "d/gone", 3);
    put_numbered(1, "d/early", 2);
    for (unsigned node = 0; node < 3; node++)
        finish_build(node);
    assert_string_equal(list_sorted(0, "", "g", 0), "gone0 gone1 gone2 ");
    assert_int_equal(count_names(list_sorted(0, "", "", 0)), FILES / 2 + 5);
    cluster_stop();
}

static void the_build_moves_old_tombstones_away(void **state)
{
    const struct toystore_request any = {.type = TOYSTORE_LIST, .key = bytes_text("d"), .limit = 1};
    (void)state;
    upgrade_with_files(1);
    finish_build(0);
    delete_numbered(0, "d/file", FILES);
    rows_watch(0);
    assert_int_equal(cluster_call(0, &any)->entry_count, 0);
    assert_in_range(rows.count, 1, FILES - 1);
    cluster_stop();
}

static void the_build_goes_on_after_a_crash(void **state)
{
    (void)state;
    upgrade_with_files(1);
    unsigned whole_ms = finish_build(0);
    cluster_stop();
    upgrade_with_files(1);
    cluster_run_ms(whole_ms * 3 / 4);
    cluster_kill(0);
    cluster_restart(0);
    assert_in_range(finish_build(0), 1, whole_ms / 2);
    assert_int_equal(count_names(list_sorted(0, "", "", 0)), FILES);
    cluster_kill(0);
    cluster_restart(0);
    assert_in_range(finish_build(0), 0, SLOW_MS);
    cluster_stop();
}

static void the_build_hides_no_corrupt_file(void **state)
{
    (void)state;
    upgrade_with_files(1);
    cluster_corrupt(0, "d/file99");
    finish_build(0);
    assert_string_equal(list_sorted(0, "", "file99", 0), "file99 ");
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_come_in_the_order_of_s3_keys),
        cmocka_unit_test(a_page_reads_as_much_in_a_larger_directory),
        RULE_TEST(no_page_comes_from_an_incomplete_index, index_unbuilt),
        cmocka_unit_test(the_build_has_old_names_and_later_changes),
        cmocka_unit_test(the_build_moves_old_tombstones_away),
        cmocka_unit_test(the_build_goes_on_after_a_crash),
        cmocka_unit_test(the_build_hides_no_corrupt_file),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
