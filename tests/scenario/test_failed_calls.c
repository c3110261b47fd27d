/* A call that fails at its deadline logs the members that kept it from succeeding. */
#include "cluster.h"
#include "base/log_rate_limit.h"

#include <stdio.h>

enum { CLIENT = 3, DEADLINE_MS = 4000 };

#define CHUNK                                                                                      \
    ".toystore/chunks/000000000000000000000000000000000000000000000001/"                           \
    "000000000000000000000000-0000000000000001"

static unsigned replicas[CLUSTER_MAX];

static void start(void)
{
    cluster_start(3);
    assert_int_equal(cluster_join_client(), CLIENT);
    assert_int_equal(cluster_put(CLIENT, "key", "value"), TOYSTORE_OK);
    cluster_owners("key", replicas);
    cluster_run_ms(3000);
}

/* Runs a request that must fail, and returns how many lines of the client's log have `words`. In
 * them, "n?" stands for the name of `node`. */
static unsigned lines_of(struct toystore_request request, const char *words, unsigned node)
{
    static char wanted[200];
    snprintf(wanted, sizeof wanted, "%s", words);
    char *digit = strchr(wanted, '?');
    if (digit != NULL)
        *digit = (char)('0' + node);
    request.deadline_ms = DEADLINE_MS;
    request.strict = 1;
    cluster_run_ms(LOG_LIMIT_PERIOD_MS / LOG_LIMIT_LINES);
    cluster_logged(CLIENT, wanted);
    assert_int_not_equal(cluster_call(CLIENT, &request)->status, TOYSTORE_OK);
    return cluster_logged(CLIENT, NULL);
}

static struct toystore_request request_of(enum toystore_request_type type, const char *key)
{
    static struct toystore_bytes keys[1];
    keys[0] = bytes_text(key);
    return (struct toystore_request){.type = type,
                                     .key = keys[0],
                                     .keys = keys,
                                     .key_count = type == TOYSTORE_SYNC,
                                     .kind = type == TOYSTORE_PUT ? TOYSTORE_FILE : 0,
                                     .value = bytes_text("value")};
}

static void each_kind_of_request_names_the_silent_replica_and_not_the_sound_one(void **state)
{
    static const struct {
        enum toystore_request_type type;
        const char *key, *line;
    } kinds[] = {{TOYSTORE_GET, "key", "get of key failed after 4.0 s (UNAVAILABLE): n"},
                 {TOYSTORE_PUT, "key", "put of key failed after 3.9 s"},
                 {TOYSTORE_LIST, "", "list of / failed after 4.0 s"},
                 {TOYSTORE_SYNC, "key", "sync of key failed after 4.0 s"},
                 {TOYSTORE_FETCH, CHUNK, "fetch of " CHUNK " failed after 4.0 s"},
                 {TOYSTORE_STORE, CHUNK, "store of " CHUNK " failed after 4.0 s"}};
    (void)state;
    start();
    cluster_pause(replicas[1]);
    cluster_kill(replicas[2]);
    for (size_t i = 0; i < ARRAY_COUNT(kinds); i++) {
        struct toystore_request request = request_of(kinds[i].type, kinds[i].key);
        assert_int_equal(lines_of(request, kinds[i].line, 0), 1);
        assert_int_equal(lines_of(request, "n? has not answered", replicas[0]), 0);
        assert_int_equal(lines_of(request, "n? has not answered", replicas[1]), 1);
    }
    cluster_stop();
}

static void a_put_names_a_replica_that_only_its_coordinator_misses(void **state)
{
    (void)state;
    start();
    cluster_lose(METHOD_PREPARE, true);
    cluster_lose(METHOD_PUT, true);
    cluster_lose(METHOD_PUT_TELL, true);
    cluster_lose(METHOD_DELTA, true);
    cluster_kill(replicas[2]);
    cluster_lose_where(METHOD_FORWARD, CLIENT, replicas[1], true);
    struct toystore_request put = request_of(TOYSTORE_PUT, "key");
    assert_int_equal(lines_of(put, "n? reports (", replicas[0]), 1);
    assert_int_equal(lines_of(put, "n? has not answered P", replicas[1]), 1);
    cluster_stop();
}

static void an_answer_that_does_not_help_is_named(void **state)
{
    (void)state;
    start();
    assert_int_equal(
        lines_of(request_of(TOYSTORE_SYNC, CHUNK), "n? lacks the data (Sync: UNKNOWN)", 1), 1);
    cluster_kill(replicas[2]);
    cluster_fail_syncs(replicas[1], true);
    assert_int_equal(lines_of(request_of(TOYSTORE_SYNC, "key"),
                              "n? has a failing or slow disk (Sync: IO)", replicas[1]),
                     1);
    cluster_stop();
}

static void a_request_without_causes_of_its_own_names_the_silent_nodes(void **state)
{
    (void)state;
    start();
    for (unsigned node = 0; node < CLIENT; node++)
        cluster_pause(node);
    assert_int_equal(lines_of(request_of(TOYSTORE_SUM, ""), "usage count of / failed", 0), 1);
    assert_int_equal(lines_of(request_of(TOYSTORE_SUM, ""), "n? is down", 1), 1);
    cluster_stop();
}

static void ignore(void *arg, const struct toystore_result *result)
{
    (void)arg, (void)result;
}

static void lines_are_limited_and_the_rest_is_counted(void **state)
{
    (void)state;
    start();
    cluster_kill(1);
    cluster_kill(2);
    struct toystore_request get = request_of(TOYSTORE_GET, "key");
    get.strict = 1;
    cluster_logged(CLIENT, "get of key failed");
    for (unsigned i = 0; i < 100; i++) {
        get.deadline_ms = i == 50 ? 9000 : 1000;
        cluster_submit(CLIENT, &get, ignore, NULL);
    }
    cluster_run_ms(10000);
    assert_int_equal(
        cluster_logged(CLIENT, "95 more not logged, such as: get of key failed after 9"),
        LOG_LIMIT_LINES);
    cluster_run_ms(LOG_LIMIT_PERIOD_MS);
    assert_int_equal(cluster_logged(CLIENT, NULL), 1);
    assert_int_equal(lines_of(get, "get of key failed", 0), 1);
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_kind_of_request_names_the_silent_replica_and_not_the_sound_one),
        cmocka_unit_test(a_put_names_a_replica_that_only_its_coordinator_misses),
        cmocka_unit_test(an_answer_that_does_not_help_is_named),
        cmocka_unit_test(a_request_without_causes_of_its_own_names_the_silent_nodes),
        cmocka_unit_test(lines_are_limited_and_the_rest_is_counted)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
