/* Requests outlast a clean restart of the only storage node. The node refuses commits while it
 * stops, and that must not pass for a failed disk. */
#include "cluster.h"

enum { CLIENTS = 3, KINDS = 3, MOMENTS = 30, DEADLINE_MS = 20000 };

static unsigned answers, successes;

static void count_answer(void *arg, const struct toystore_result *result)
{
    (void)arg;
    answers++;
    successes += result->status == TOYSTORE_OK;
}

/* The clients' requests wait for each other at the key, so some have begun when the node stops. */
static void submit_requests(unsigned client)
{
    struct toystore_request requests[KINDS] = {put_request_of("shared", "durable"),
                                               put_request_of("shared", "plain"),
                                               {.type = TOYSTORE_GET, .key = bytes_text("shared")}};
    requests[0].durable = true;
    for (size_t i = 0; i < KINDS; i++) {
        requests[i].exclusive = requests[i].type == TOYSTORE_PUT;
        requests[i].deadline_ms = DEADLINE_MS;
        cluster_submit(client, &requests[i], count_answer, NULL);
    }
}

static void no_request_fails_whenever_the_node_stops(void **state)
{
    (void)state;
    for (unsigned moment_ms = 0; moment_ms < MOMENTS; moment_ms++) {
        unsigned clients[CLIENTS];
        cluster_start(1);
        for (size_t i = 0; i < CLIENTS; i++)
            clients[i] = cluster_join_client();
        assert_int_equal(cluster_put(0, "shared", "first"), TOYSTORE_OK);
        cluster_disk(0, 4);
        answers = successes = 0;
        for (size_t i = 0; i < CLIENTS; i++)
            submit_requests(clients[i]);
        cluster_run_ms(moment_ms);
        cluster_end(0);
        cluster_run_ms(500);
        cluster_restart(0);
        cluster_run_ms(DEADLINE_MS + 1000);
        assert_int_equal(answers, CLIENTS * KINDS);
        assert_int_equal(successes, answers);
        cluster_stop();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(no_request_fails_whenever_the_node_stops)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
