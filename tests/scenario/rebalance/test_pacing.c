/* Local background jobs take their turns from the pacer (protocol/pacing.md#the-pacer). Each story
 * holds the pacer, sees the job stand still, and sees it end afterwards. unit/test_pace.c has the
 * shares. */
#include "../../sim/body_model.h"
#include "../snapshots/take.h"

#include "rules/key.h"

enum { HOLD_MS = 10 * MINUTE_MS };

static void configure(unsigned node, struct core_config *config)
{
    (void)node;
    config->body_min = 8;
}

static int begin(void **state)
{
    (void)state;
    cluster_configure(configure);
    cluster_start(1);
    cluster_run_ms(MINUTE_MS);
    return 0;
}

static int end(void **state)
{
    (void)state;
    cluster_stop();
    return 0;
}

/* Acts like a burst of requests that lasts HOLD_MS, and runs until shortly before its end. */
static void hold_pacer(void (*start_job)(void))
{
    struct core *core = cluster_core(0);
    core->pacer.clients_until_us = core->pacer.hold_until_us = core->now_us + HOLD_MS * 1000ULL;
    start_job();
    cluster_run_ms(HOLD_MS - 1000);
}

static void keep_three_minutes(struct history_settings *settings)
{
    assert_null(schedule_parse("1m:3m", &settings->schedule));
}

static void start_collection(void)
{
    cluster_core(0)->config.collect_min = 1;
}

static void the_deletion_of_tombstones_waits(void **state)
{
    struct toystore_request deletion = {
        .type = TOYSTORE_PUT, .key = bytes_text("k"), .change = TOYSTORE_DELETE};
    struct entry entry;
    struct record record;
    (void)state;
    put_settings(keep_three_minutes);
    assert_int_equal(cluster_put(0, "k", "v"), TOYSTORE_OK);
    assert_int_equal(cluster_call(0, &deletion)->status, TOYSTORE_OK);
    cluster_run_ms(6 * MINUTE_MS); /* no snapshot needs the key any more */
    hold_pacer(start_collection);
    assert_true(cluster_stored(0, "k", &entry, &record));
    cluster_run_ms(MINUTE_MS);
    assert_false(cluster_stored(0, "k", &entry, &record));
}

static void let_time_pass(void)
{
}

static void expiry_waits(void **state)
{
    char key[PART_KEY_SIZE_MAX + 1];
    struct op_id id = {.sequence = 1};
    (void)state;
    key[key_part(key, KEY_CHUNKS, &id, &id).size] = '\0';
    struct toystore_request store = {
        .type = TOYSTORE_STORE, .key = bytes_text(key), .value = bytes_text("a chunk with a body")};
    struct toystore_request deletion = {
        .type = TOYSTORE_STORE, .key = bytes_text(key), .change = TOYSTORE_DELETE};
    put_settings(keep_three_minutes);
    assert_int_equal(cluster_call(0, &store)->status, TOYSTORE_OK);
    cluster_run_ms(2 * MINUTE_MS);
    assert_int_equal(cluster_call(0, &deletion)->status, TOYSTORE_OK);
    cluster_run_ms(1000);
    hold_pacer(let_time_pass);
    assert_non_null(cluster_body(0, key));
    cluster_run_ms(MINUTE_MS);
    assert_null(cluster_body(0, key));
}

static void start_drain(void)
{
    cluster_bodies(0)->disks[1] = DISK_DRAINING;
    cluster_report_bodies(0);
}

static void a_drain_waits(void **state)
{
    (void)state;
    hold_pacer(start_drain);
    assert_int_equal(cluster_bodies(0)->drain_steps, 0);
    cluster_run_ms(MINUTE_MS);
    assert_true(cluster_bodies(0)->drain_steps > 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(the_deletion_of_tombstones_waits),
        TEST(expiry_waits),
        TEST(a_drain_waits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
