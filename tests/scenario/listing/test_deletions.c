/* Listings of a directory with many deleted names (protocol/listings.md#omitted-tombstones). */
#include "names.h"

#include "core/coord/coord.h"
#include "core/lease/dir_cache.h"

enum { MANY = 200 /* tombstones, so that a replica omits them */ };

static void never_collect(unsigned node, struct core_config *config)
{
    (void)node;
    config->collect_min = UINT32_MAX;
}

static void start_with_tombstones(unsigned nodes, unsigned count)
{
    cluster_configure(never_collect);
    cluster_start(nodes);
    put_numbered(0, "d/gone", count);
    delete_numbered(0, "d/gone", count);
}

static size_t rows_of_listing(unsigned tombstones)
{
    start_with_tombstones(3, tombstones);
    put_numbered(0, "d/live", 10);
    cluster_run_ms(3000); /* until the leases have expired */
    rows_watch(1);
    assert_int_equal(count_names(list_by_cookie(1)), 10);
    assert_int_equal(count_names(list_sorted(1, "", "", 0)), 10);
    size_t count = rows.count;
    cluster_stop();
    return count;
}

static void a_listing_reads_as_much_behind_more_deletions(void **state)
{
    (void)state;
    assert_int_equal(rows_of_listing(10 * MANY), rows_of_listing(MANY));
}

/* Node 2 is down while `count` names are deleted and one is created, and then node 0 is. */
static void miss_deletions(unsigned count)
{
    start_with_tombstones(3, MANY);
    put_numbered(0, "d/late", count);
    cluster_run_ms(100);
    cluster_kill(2);
    delete_numbered(0, "d/late", count);
    assert_int_equal(cluster_put(0, "d/new", "value"), TOYSTORE_OK);
    lose_repairs();
    cluster_restart(2);
    cluster_run_ms(3000);
    cluster_kill(0);
    cluster_run_ms(3000);
}

static bool a_missed_deletion_brings_no_name_back(void)
{
    miss_deletions(3);
    return strcmp(list_by_cookie(2), "new ") == 0;
}

static bool nor_does_it_in_name_order(void)
{
    miss_deletions(3);
    return strcmp(list_sorted(2, "", "", 1), "new ") == 0;
}

/* The gets of one page run together, and each full page renews the deadline. */
static void many_missed_deletions_exceed_no_deadline(void **state)
{
    (void)state;
    miss_deletions(6000);
    cluster_delay(20000);
    uint64_t began_us = cluster_now_us();
    assert_string_equal(list_by_cookie(2), "new ");
    assert_true(cluster_now_us() - began_us > 5000000);
    cluster_stop();
}

static bool a_get_finds_the_tombstone_that_a_listing_has_omitted(void)
{
    const struct toystore_request forward = {.type = TOYSTORE_PUT,
                                             .key = bytes_text("d/renamed"),
                                             .change = TOYSTORE_DELETE,
                                             .extra = bytes_text("d/target")};
    start_with_tombstones(3, MANY);
    assert_int_equal(cluster_put(0, "d/renamed", "value"), TOYSTORE_OK);
    assert_int_equal(cluster_call(0, &forward)->status, TOYSTORE_OK);
    cluster_run_ms(3000);
    assert_string_equal(list_by_cookie(1), "");
    assert_true(dir_cache_has_lease(cluster_core(1), slice_str("d/renamed")));
    const struct toystore_result *result = cluster_get(1, "d/renamed");
    assert_int_equal(result->status, TOYSTORE_NOT_FOUND);
    return result->version_count == 1;
}

static void a_few_tombstones_leave_absent_names_cached(void **state)
{
    (void)state;
    start_with_tombstones(3, 20);
    cluster_run_ms(3000);
    assert_string_equal(list_by_cookie(1), "");
    assert_true(dir_cache_is_absent(cluster_core(1), slice_str("d/never")));
    cluster_stop();
}

/* ---- the names that a snapshot may have ---- */

static struct {
    uint64_t after;
    size_t count;
    bool has_more, is_done;
} candidates;

static void candidates_on_page(struct core *core, uint64_t handle,
                               const struct toystore_result *result)
{
    (void)core, (void)handle;
    assert_int_equal(result->status, TOYSTORE_OK);
    for (size_t i = 0; i < result->entry_count; i++) {
        assert_true(result->entries[i].cookie > candidates.after);
        candidates.after = result->entries[i].cookie;
    }
    candidates.count += result->entry_count;
    candidates.has_more = result->more;
    candidates.is_done = true;
}

static void candidates_ask(struct core *core, const struct core_event *event, struct resume resume)
{
    const struct toystore_request request = {
        .type = TOYSTORE_LIST_AT, .key = bytes_text("d"), .after = candidates.after, .limit = 7};
    (void)event, (void)resume;
    candidates.is_done = false;
    coord_list(core, &request, candidates_on_page, 0);
}

static void a_snapshot_considers_every_name_once(void **state)
{
    (void)state;
    start_with_tombstones(3, MANY);
    put_numbered(0, "d/gone", MANY / 4);
    put_numbered(0, "d/live", MANY / 2);
    memset(&candidates, 0, sizeof candidates);
    do {
        cluster_resume(1, resume_to(candidates_ask, 0, 0));
        cluster_run_until(&candidates.is_done, 1000);
    } while (candidates.has_more);
    assert_int_equal(candidates.count, MANY + MANY / 2);
    cluster_stop();
}

static bool a_snapshot_considers_a_name_that_is_created_between_the_scans(void)
{
    start_with_tombstones(1, 1);
    memset(&candidates, 0, sizeof candidates);
    cluster_slow_reads(0, 0, 100);
    cluster_resume(0, resume_to(candidates_ask, 0, 0));
    cluster_run_ms(150);
    put_numbered(0, "d/gone", 1);
    assert_false(candidates.is_done);
    cluster_run_until(&candidates.is_done, 1000);
    return candidates.count == 1;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_listing_reads_as_much_behind_more_deletions),
        RULE_TEST(a_missed_deletion_brings_no_name_back, deletion_omitted),
        RULE_TEST(nor_does_it_in_name_order, deletion_omitted),
        cmocka_unit_test(many_missed_deletions_exceed_no_deadline),
        RULE_TEST(a_get_finds_the_tombstone_that_a_listing_has_omitted, omission_cached),
        cmocka_unit_test(a_few_tombstones_leave_absent_names_cached),
        cmocka_unit_test(a_snapshot_considers_every_name_once),
        RULE_TEST(a_snapshot_considers_a_name_that_is_created_between_the_scans, revival_unnoted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
