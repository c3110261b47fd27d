/* Chunks whose bodies are missing: what a reader gets, what the node reports, and when a forced
 * removal is refused. */
#include "chunk_load.h"

#include "../../sim/body_model.h"
#include "../published.h"

enum { SETTLE_MS = 3000 };

static char key[PART_KEY_SIZE_MAX];

static void small_bodies(unsigned node, struct core_config *config)
{
    (void)node;
    config->body_min = 1;
}

/* Three nodes, each with the body of one chunk. */
static void start(void)
{
    cluster_configure(small_bodies);
    cluster_start(3);
    chunk_load_run(0, TOYSTORE_STORE, 1, 1);
    chunk_request(TOYSTORE_FETCH, 0, key);
    publish_chunk(0, key);
    cluster_run_ms(100);
    for (unsigned node = 0; node < 3; node++)
        cluster_report_bodies(node);
}

static void corrupt(unsigned node)
{
    cluster_body(node, key)->state = MODEL_BAD_UNNOTICED;
}

static enum toystore_status fetch(unsigned node)
{
    struct toystore_request request = chunk_request(TOYSTORE_FETCH, 0, key);
    request.deadline_ms = 2000;
    return cluster_call(node, &request)->status;
}

static void a_bad_sector_is_repaired_and_reported(void **state)
{
    (void)state;
    start();
    corrupt(0);
    assert_int_equal(fetch(0), TOYSTORE_OK);
    cluster_run_ms(SETTLE_MS);
    assert_true(cluster_says(0, "metrics", "\"copies_damaged\": 1, \"copies_mended\": 1"));
    assert_true(cluster_says(0, "disks", "\"chunks_missing\": 0"));
    cluster_stop();
}

static void a_chunk_that_no_node_can_read_is_an_error_at_once(void **state)
{
    (void)state;
    start();
    for (unsigned node = 0; node < 3; node++)
        corrupt(node);
    uint64_t begun_us = cluster_now_us();
    assert_int_equal(fetch(0), TOYSTORE_IO);
    assert_in_range(cluster_now_us() - begun_us, 0, 100000);
    cluster_run_ms(SETTLE_MS);
    assert_true(cluster_says(0, "disks", "\"chunks_to_fetch\": 0"));
    assert_true(cluster_says(0, "disks", "\"chunks_lost\": 1"));
    assert_true(cluster_says(0, "metrics", "\"copies_damaged\": 1, \"copies_mended\": 0"));
    cluster_stop();
}

static void the_last_body_on_a_dead_node_needs_accept_loss(void **state)
{
    (void)state;
    start();
    node_id dead = cluster_id(2);
    cluster_kill(2);
    corrupt(0);
    corrupt(1);
    assert_int_equal(fetch(0), TOYSTORE_UNAVAILABLE);
    cluster_run_ms(SETTLE_MS);
    assert_true(cluster_says(1, "status", "\"what\": \"chunks_missing\""));
    assert_int_equal(cluster_change(0, "remove", dead, true, false), TOYSTORE_CONFLICT);
    assert_int_equal(cluster_change(0, "remove", dead, true, true), TOYSTORE_OK);
    cluster_stop();
}

static void a_forced_removal_waits_for_bodies_that_are_on_their_way(void **state)
{
    (void)state;
    start();
    node_id dead = cluster_id(2);
    cluster_kill(2);
    cluster_run_ms(SETTLE_MS);
    cluster_slow(METHOD_BODY, 1, 0, 1000);
    corrupt(1);
    assert_int_equal(fetch(1), TOYSTORE_OK);
    assert_int_equal(cluster_change(0, "remove", dead, true, false), TOYSTORE_BUSY);
    cluster_run_ms(SETTLE_MS);
    assert_int_equal(cluster_change(0, "remove", dead, true, false), TOYSTORE_OK);
    cluster_stop();
}

static void a_forced_removal_is_refused_if_a_node_cannot_be_checked(void **state)
{
    (void)state;
    start();
    node_id dead = cluster_id(2);
    cluster_kill(2);
    cluster_run_ms(SETTLE_MS);
    cluster_lose(METHOD_MISSING, true);
    assert_int_equal(cluster_change(0, "remove", dead, true, false), TOYSTORE_BUSY);
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_bad_sector_is_repaired_and_reported),
        cmocka_unit_test(a_chunk_that_no_node_can_read_is_an_error_at_once),
        cmocka_unit_test(the_last_body_on_a_dead_node_needs_accept_loss),
        cmocka_unit_test(a_forced_removal_waits_for_bodies_that_are_on_their_way),
        cmocka_unit_test(a_forced_removal_is_refused_if_a_node_cannot_be_checked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
