/* The log of administrative changes (protocol/admin-log.md#rules): each change is listed once and
 * in order, whatever fails meanwhile. */
#include "rule.h"

#include "core/admin_log/admin_log_priv.h"

#include <stdio.h>

enum { SETTLE_MS = 20000, HOUR_MS = 3600 * 1000 };

static struct admin_list list;

static int stop(void **state)
{
    (void)state;
    admin_list_free(&list);
    cluster_stop();
    return 0;
}

/* Returns the number of entries. They are in `list` until the next request. */
static size_t read_log(unsigned node)
{
    const struct toystore_result *result = cluster_get(node, KEY_ADMIN_LOG);
    admin_list_free(&list);
    if (result->status == TOYSTORE_NOT_FOUND)
        return 0;
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_true(admin_list_decode(slice_public(result->versions[0].value), &list));
    return list.count;
}

static bool entry_has(size_t index, const char *words)
{
    char text[ADMIN_TEXT_MAX + 1];
    admin_text_shorten(list.entries[index].text, text);
    return strstr(text, words) != NULL;
}

static void add(unsigned node, const char *text)
{
    struct core *core = cluster_core(node);
    admin_log_add(core,
                  (struct admin_entry){.id = admin_log_new_id(core), .text = slice_str(text)});
}

static void start_recording(unsigned count)
{
    cluster_start(count);
    for (unsigned node = 0; node < count; node++)
        admin_log_record_own_changes(cluster_core(node));
}

static bool concurrent_changes_are_all_listed(void)
{
    cluster_start(3);
    for (unsigned node = 0; node < 3; node++)
        add(node, "a change");
    cluster_run_ms(SETTLE_MS);
    return read_log(0) == 3;
}

static bool a_layout_that_all_nodes_report_is_listed_once(void)
{
    start_recording(3);
    cluster_join();
    cluster_run_ms(SETTLE_MS);
    assert_true(read_log(0) > 0 && entry_has(0, "joined the ring"));
    return list.count == 1;
}

static void a_change_without_a_quorum_outlasts_the_restart_of_its_node(void **state)
{
    (void)state;
    cluster_start(3);
    cluster_kill(1);
    cluster_kill(2);
    add(0, "late");
    cluster_run_ms(SETTLE_MS);
    cluster_power_cut(0);
    cluster_restart(0);
    cluster_restart(1);
    cluster_restart(2);
    cluster_run_ms(3 * SETTLE_MS);
    assert_int_equal(read_log(1), 1);
    assert_true(entry_has(0, "late"));
}

static void clocks_do_not_decide_the_order(void **state)
{
    (void)state;
    cluster_start(1);
    cluster_clock(0, HOUR_MS * INT64_C(1000));
    cluster_run_ms(SETTLE_MS);
    add(0, "first");
    cluster_run_ms(1000);
    cluster_clock(0, 0);
    cluster_run_ms(SETTLE_MS);
    add(0, "second");
    cluster_run_ms(1000);
    assert_int_equal(read_log(0), 2);
    assert_true(entry_has(0, "first") && entry_has(1, "second"));
    assert_true(list.entries[0].time_us > list.entries[1].time_us);
}

static void a_full_log_drops_the_oldest_and_fits_one_value(void **state)
{
    char text[ADMIN_TEXT_MAX + 1];
    struct slice word = slice_of(text, ADMIN_WORD_MAX);
    (void)state;
    start_recording(2);
    cluster_join();
    cluster_run_ms(SETTLE_MS);
    assert_int_equal(read_log(0), 1);
    struct admin_entry late = {.id = list.entries[0].id, .layout = list.entries[0].layout};
    for (unsigned i = 0; i < ADMIN_ENTRIES_MAX; i++) {
        struct core *core = cluster_core(0);
        snprintf(text, sizeof text, "%0*u", ADMIN_TEXT_MAX, i);
        admin_log_add(core, (struct admin_entry){.id = admin_log_new_id(core),
                                                 .topic = word,
                                                 .text = slice_str(text),
                                                 .user = word,
                                                 .machine = word,
                                                 .address = word,
                                                 .node = word});
    }
    cluster_run_ms(SETTLE_MS);
    admin_log_add(cluster_core(1), late); /* as a node does that was down for long */
    cluster_run_ms(SETTLE_MS);
    assert_int_equal(read_log(2), ADMIN_ENTRIES_MAX);
    assert_int_equal(list.entries[0].number, 2);
    assert_true(entry_has(ADMIN_ENTRIES_MAX - 1, "0999"));
}

static void repeated_expiry_has_one_entry(void **state)
{
    (void)state;
    start_recording(1);
    for (unsigned i = 0; i < 5; i++) {
        admin_log_on_expiry(cluster_core(0), EXPIRY_FOR_LIMIT, 2);
        cluster_run_ms(i % 2 * 60000);
    }
    add(0, "another change");
    cluster_run_ms(1000);
    assert_int_equal(read_log(0), 2);
    assert_true(entry_has(0, "expired 10 snapshots early"));
}

static void a_lost_log_begins_again(void **state)
{
    (void)state;
    cluster_start(1);
    add(0, "lost");
    cluster_run_ms(1000);
    cluster_corrupt(0, KEY_ADMIN_LOG);
    cluster_kill(0);
    cluster_restart(0);
    add(0, "later");
    cluster_run_ms(SETTLE_MS);
    assert_int_equal(read_log(0), 1);
    assert_true(entry_has(0, "later"));
}

static void a_long_text_keeps_both_ends_and_whole_characters(void **state)
{
    char text[1001] = "<", shortened[ADMIN_TEXT_MAX + 1];
    (void)state;
    for (size_t i = 1; i < 999; i += 2)
        snprintf(text + i, 4, "\xc3\xa4>");
    admin_text_shorten(slice_str(text), shortened);
    assert_int_equal(shortened[0], '<');
    assert_non_null(strstr(shortened, "\xc3\xa4...\xc3\xa4"));
    assert_int_equal(shortened[strlen(shortened) - 1], '>');
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(concurrent_changes_are_all_listed, log_unconditional),
        RULE_TEST(a_layout_that_all_nodes_report_is_listed_once, log_repeated),
        cmocka_unit_test_teardown(a_change_without_a_quorum_outlasts_the_restart_of_its_node, stop),
        cmocka_unit_test_teardown(clocks_do_not_decide_the_order, stop),
        cmocka_unit_test_teardown(a_full_log_drops_the_oldest_and_fits_one_value, stop),
        cmocka_unit_test_teardown(repeated_expiry_has_one_entry, stop),
        cmocka_unit_test_teardown(a_lost_log_begins_again, stop),
        cmocka_unit_test(a_long_text_keeps_both_ends_and_whole_characters),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
