/* A replica that serves before it learns of its rollback forks the history of its partitions, and
 * the writes of both histories survive (protocol/forks.md#merging-registers).
 *
 * ROLLED and KNOWING make the first history while IGNORANT is down. ROLLED is then restored, and
 * makes the second with IGNORANT while KNOWING is down. */
#include "../rule.h"
#include "../warning.h"

#include "core/losses/losses.h"
#include "core/move/move.h"
#include "core/view/view.h"
#include "rules/key.h"

#include <stdio.h>

enum { ROLLED, KNOWING, IGNORANT, SETTLE_MS = 20000, NAMES = 12 };

#define FILE_RECORD KEY_FILES "0102030405060708090a0b0c0000000000000001"

static unsigned protocol; /* of all nodes; 0: the newest */

static void configure(unsigned node, struct core_config *config)
{
    (void)node;
    if (protocol != 0)
        config->protocol = protocol;
}

static const char *name_of(const char *prefix, unsigned i)
{
    static char name[32];
    snprintf(name, sizeof name, "%s%u", prefix, i);
    return name;
}

static void submit(unsigned node, struct toystore_request request)
{
    request.durable = true;
    request.strict = 1;
    assert_int_equal(cluster_call(node, &request)->status, TOYSTORE_OK);
}

/* Writes one name of each prefix for most partitions. A NULL value deletes them. */
static void write_names(unsigned node, const char *prefix, const char *value)
{
    for (unsigned i = 0; i < NAMES; i++) {
        struct toystore_request request = put_request_of(name_of(prefix, i), value ? value : "");
        request.change = value != NULL ? TOYSTORE_SET : TOYSTORE_DELETE;
        submit(node, request);
    }
}

static bool has_text(const struct toystore_version *version, const char *text)
{
    return version->value.size == strlen(text) &&
           memcmp(version->value.data, text, strlen(text)) == 0;
}

/* Returns true if each name shows `first`, and has the sibling `second` or, if that is NULL, none.
 */
static bool names_show(unsigned node, const char *prefix, const char *first, const char *second)
{
    bool all = true;
    for (unsigned i = 0; i < NAMES; i++) {
        const struct toystore_result *result = cluster_get(node, name_of(prefix, i));
        all = all && shows(result, first) && result->version_count == (second != NULL ? 2U : 1U) &&
              (second == NULL || has_text(&result->versions[1], second));
    }
    return all;
}

static bool names_are_absent(unsigned node, const char *prefix)
{
    bool all = true;
    for (unsigned i = 0; i < NAMES; i++)
        all = all && cluster_get(node, name_of(prefix, i))->status == TOYSTORE_NOT_FOUND;
    return all;
}

static bool reports_loss(unsigned node)
{
    return losses_pending(cluster_core(node))->count > 0 ||
           cluster_get(node, KEY_LOSSES)->status != TOYSTORE_NOT_FOUND;
}

static void restart(unsigned node, unsigned run_ms)
{
    cluster_restart(node);
    cluster_run_ms(run_ms);
}

static void write_common_history(unsigned version)
{
    static const char *const common[] = {"both", "early", "late", "gone", "revived"};
    protocol = version;
    cluster_configure(configure);
    cluster_start(3);
    for (size_t i = 0; i < ARRAY_COUNT(common); i++)
        write_names(ROLLED, common[i], "common");
    cluster_run_ms(4000);
}

static void write_first_history(void)
{
    for (unsigned i = 0; i < 3; i++) /* so that some of its ballots are the higher ones */
        write_names(KNOWING, "both", "first");
    write_names(KNOWING, "early", "first");
    write_names(KNOWING, "gone", NULL);
    write_names(KNOWING, "revived", "first");
}

static void begin_first_history(unsigned version)
{
    write_common_history(version);
    cluster_end(IGNORANT);
    cluster_end(ROLLED);
    cluster_take_image(ROLLED);
    restart(ROLLED, 3000);
    write_first_history();
}

static void begin_second_history(void)
{
    cluster_run_ms(1000);
    cluster_end(KNOWING);
    cluster_kill(ROLLED);
    cluster_restore_image(ROLLED);
    cluster_restart(ROLLED);
    restart(IGNORANT, 5000);
    write_names(IGNORANT, "both", "second");
    write_names(IGNORANT, "late", "second");
    write_names(IGNORANT, "new", "second");
    write_names(IGNORANT, "revived", NULL);
}

static bool has_both_histories(unsigned node)
{
    return names_show(node, "both", "second", "first") &&
           names_show(node, "early", "first", NULL) && names_show(node, "late", "second", NULL) &&
           names_show(node, "new", "second", NULL) && names_show(node, "revived", "first", NULL) &&
           names_are_absent(node, "gone");
}

static bool is_merged_without_loss(unsigned node)
{
    return has_both_histories(node) && !reports_loss(node);
}

static bool both_histories_survive(void)
{
    begin_first_history(0);
    begin_second_history();
    restart(KNOWING, SETTLE_MS);
    return is_merged_without_loss(ROLLED) && is_merged_without_loss(KNOWING);
}

/* KNOWING forgets its evidence once ROLLED has confirmed it, and ROLLED has restarted since it
 * wrote. */
static bool fork_is_found_while_the_third_is_down(void)
{
    begin_first_history(0);
    begin_second_history();
    cluster_kill(IGNORANT);
    cluster_end(ROLLED);
    restart(KNOWING, 3000);
    restart(ROLLED, SETTLE_MS);
    cluster_kill(ROLLED);
    restart(IGNORANT, SETTLE_MS);
    return is_merged_without_loss(KNOWING);
}

static bool fork_is_found_without_the_culprit(void)
{
    begin_first_history(0);
    begin_second_history();
    cluster_kill(ROLLED);
    restart(KNOWING, SETTLE_MS);
    if (!is_merged_without_loss(KNOWING))
        return false;
    write_names(KNOWING, "after", "merged");
    restart(ROLLED, SETTLE_MS);
    return is_merged_without_loss(ROLLED) && names_show(ROLLED, "after", "merged", NULL);
}

static bool displaced_file_record_is_a_loss(void)
{
    begin_first_history(0);
    submit(KNOWING, put_request_of(FILE_RECORD, "first"));
    begin_second_history();
    submit(IGNORANT, put_request_of(FILE_RECORD, "second"));
    restart(KNOWING, SETTLE_MS);
    const struct toystore_result *record = cluster_get(KNOWING, FILE_RECORD);
    assert_true(shows(record, "second"));
    assert_int_equal(record->version_count, 1);
    const struct toystore_result *result = cluster_get(KNOWING, KEY_LOSSES);
    static struct loss_list losses;
    if (result->status != TOYSTORE_OK)
        return false;
    assert_true(loss_list_decode(slice_public(result->versions[0].value), &losses));
    assert_string_equal(losses.items[0].cause, "outdated");
    assert_null(loss_next_path(&losses.items[0], NULL)); /* it has no path, and a key is none */
    loss_list_clear(&losses);
    return true;
}

static void a_merge_goes_on_after_power_cuts(void **state)
{
    (void)state;
    for (unsigned delay_ms = 0; delay_ms < 600; delay_ms += 37) {
        begin_first_history(0);
        begin_second_history();
        restart(KNOWING, delay_ms);
        for (unsigned node = 0; node < 3; node++)
            cluster_power_cut(node);
        for (unsigned node = 0; node < 3; node++)
            restart((node + delay_ms) % 3, delay_ms);
        cluster_run_ms(SETTLE_MS);
        assert_true(is_merged_without_loss(KNOWING));
        cluster_stop();
    }
}

static void a_merge_before_protocol_8_records_a_loss(void **state)
{
    (void)state;
    begin_first_history(7);
    begin_second_history();
    restart(KNOWING, SETTLE_MS);
    assert_true(has_both_histories(KNOWING));
    assert_true(reports_loss(KNOWING));
    cluster_stop();
}

static void a_rollback_that_is_noticed_at_once_stops_no_other_node(void **state)
{
    (void)state;
    begin_first_history(0);
    restart(IGNORANT, 5000);
    cluster_kill(ROLLED);
    cluster_restore_image(ROLLED);
    restart(ROLLED, SETTLE_MS);
    for (unsigned node = 0; node < 3; node++)
        assert_int_equal(move_merges_ended(cluster_core(node)), 0);
    assert_true(names_show(ROLLED, "both", "first", NULL));
    assert_false(reports_loss(ROLLED));
    cluster_stop();
}

static void an_earlier_rollback_hides_no_fork(void **state)
{
    (void)state;
    write_common_history(0);
    cluster_take_image(ROLLED);
    cluster_run_ms(8000);
    cluster_kill(ROLLED);
    cluster_restore_image(ROLLED);
    restart(ROLLED, SETTLE_MS);
    cluster_end(IGNORANT);
    cluster_run_ms(4000);
    cluster_take_image(ROLLED);
    cluster_run_ms(4000);
    write_first_history();
    begin_second_history();
    cluster_kill(ROLLED);
    restart(KNOWING, SETTLE_MS);
    assert_true(is_merged_without_loss(KNOWING));
    cluster_stop();
}

/* After its restart, the ancestry of ROLLED has the lost state, and shows no fork any more. */
static void a_fork_that_a_mount_reveals_outlasts_the_culprit(void **state)
{
    (void)state;
    write_common_history(0);
    unsigned mount = cluster_join_client();
    cluster_end(IGNORANT);
    cluster_run_ms(4000);
    cluster_take_image(ROLLED);
    write_first_history();
    cluster_run_ms(8000);
    cluster_cut(mount, ROLLED);
    cluster_cut(mount, IGNORANT);
    begin_second_history();
    cluster_heal();
    cluster_run_ms(SETTLE_MS);
    cluster_end(ROLLED);
    restart(ROLLED, 5000);
    cluster_kill(ROLLED);
    restart(KNOWING, SETTLE_MS);
    assert_true(is_merged_without_loss(KNOWING));
    cluster_stop();
}

/* KNOWING is no longer a replica of some partitions, and only IGNORANT can show it the fork. */
static void a_fork_before_a_join_is_merged_or_a_loss(void **state)
{
    (void)state;
    begin_first_history(0);
    begin_second_history();
    unsigned joined = cluster_begin();
    cluster_run_ms(3 * SETTLE_MS);
    cluster_kill(ROLLED);
    cluster_cut(KNOWING, joined);
    restart(KNOWING, SETTLE_MS);
    cluster_heal();
    cluster_run_ms(2 * SETTLE_MS);
    assert_true(has_both_histories(KNOWING) || reports_loss(KNOWING));
    cluster_stop();
}

static void a_merge_during_a_rebalance_records_no_loss(void **state)
{
    (void)state;
    begin_first_history(0);
    begin_second_history();
    cluster_lose_comparing(true);
    cluster_begin();
    cluster_run_ms(10000);
    restart(KNOWING, 3000);
    cluster_lose_comparing(false);
    cluster_run_ms(3 * SETTLE_MS);
    assert_true(is_merged_without_loss(KNOWING));
    cluster_stop();
}

static void a_culprit_that_cannot_merge_is_named(void **state)
{
    (void)state;
    begin_first_history(0);
    begin_second_history();
    cluster_fill_disk(ROLLED, true);
    restart(KNOWING, 3 * SETTLE_MS);
    warning_raised(KNOWING, "recovery_waits");
    cluster_kill(ROLLED);
    cluster_run_ms(SETTLE_MS);
    warning_ended(KNOWING, "recovery_waits");
    assert_true(is_merged_without_loss(KNOWING));
    cluster_stop();
}

static void collect_tombstones(void)
{
    struct entry entry;
    struct record record;
    for (unsigned i = 0; i < 60 * NAMES; i++) {
        struct toystore_request request = put_request_of(name_of("filler", i), "");
        request.change = TOYSTORE_DELETE;
        submit(0, request);
    }
    cluster_run_ms(4 * SETTLE_MS);
    assert_false(cluster_stored(1, "gone0", &entry, &record));
}

/* The image is from the time when the node was alone, so it needs no other node to serve. */
static void serve_from_sole_image(void)
{
    protocol = 0;
    cluster_configure(configure);
    cluster_start(1);
    write_names(0, "both", "common");
    write_names(0, "gone", "common");
    cluster_take_image(0);
    cluster_join();
    cluster_join();
    write_names(1, "both", "first");
    write_names(1, "gone", NULL);
    collect_tombstones();
    for (unsigned node = 0; node < 3; node++)
        cluster_kill(node);
    cluster_restore_image(0);
    restart(0, 3000);
    write_names(0, "both", "second");
    write_names(0, "new", "second");
    cluster_restart(1);
    cluster_restart(2);
}

static bool has_merged_sole_image(void)
{
    cluster_run_ms(2 * SETTLE_MS);
    return names_show(1, "both", "second", "first") && names_show(1, "new", "second", NULL) &&
           names_are_absent(1, "gone") && !reports_loss(1);
}

static bool sole_image_brings_only_its_new_writes(void)
{
    serve_from_sole_image();
    return has_merged_sole_image();
}

static void a_sole_image_merges_again_after_the_others_have(void **state)
{
    (void)state;
    serve_from_sole_image();
    const struct partition *partition = view_partition(cluster_core(0), 0);
    for (unsigned ms = 0; partition->fork.epoch == 0 || partition->fork.epoch == FORK_UNJOINED;
         ms++) {
        assert_true(ms < 2 * SETTLE_MS);
        cluster_run_ms(1);
    }
    cluster_lose_comparing(true);
    cluster_run_ms(5000);
    cluster_kill(0);
    cluster_lose_comparing(false);
    cluster_run_ms(SETTLE_MS);
    cluster_restart(0);
    assert_true(has_merged_sole_image());
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(both_histories_survive, fork_by_ballot),
        RULE_TEST(fork_is_found_while_the_third_is_down, fork_self_unnoticed),
        RULE_TEST(fork_is_found_without_the_culprit, fork_third_unnoticed),
        RULE_TEST(displaced_file_record_is_a_loss, fork_unreported),
        RULE_TEST(sole_image_brings_only_its_new_writes, fork_revives),
        cmocka_unit_test(an_earlier_rollback_hides_no_fork),
        cmocka_unit_test(a_fork_that_a_mount_reveals_outlasts_the_culprit),
        cmocka_unit_test(a_fork_before_a_join_is_merged_or_a_loss),
        cmocka_unit_test(a_merge_during_a_rebalance_records_no_loss),
        cmocka_unit_test(a_culprit_that_cannot_merge_is_named),
        cmocka_unit_test(a_sole_image_merges_again_after_the_others_have),
        cmocka_unit_test(a_merge_goes_on_after_power_cuts),
        cmocka_unit_test(a_merge_before_protocol_8_records_a_loss),
        cmocka_unit_test(a_rollback_that_is_noticed_at_once_stops_no_other_node)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
