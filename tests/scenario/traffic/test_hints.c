/* Hinted handoff (PROTOCOL 6) does not flood a replica that returns. */
#include "../rule.h"

#include "core/replica/hint.h"
#include "core/replica/hint_priv.h"

#include <stdio.h>

enum { KEYS = 2 * HINT_WINDOW * HINT_PARCEL_MAX, ANSWER_MS = 500 };

/* The replica answers slowly, so all parcels that are sent within ANSWER_MS are in flight. */
static bool few_parcels_are_in_flight(void)
{
    unsigned owners[CLUSTER_MAX];
    char key[16];
    cluster_partitions(1);
    cluster_start(3);
    cluster_owners("k", owners);
    unsigned leader = owners[0], absent = owners[2];
    cluster_kill(absent);
    cluster_run_ms(3000);
    for (unsigned i = 0; i < KEYS; i++) {
        snprintf(key, sizeof key, "k%u", i);
        assert_int_equal(cluster_put(leader, key, "1"), TOYSTORE_OK);
    }
    assert_true(hints_count(cluster_core(leader), 0) >= KEYS);
    cluster_run_ms(3000); /* the pacer would hold the parcels back for the writer */
    cluster_lose_comparing(true);
    cluster_slow(METHOD_TRANSFER, leader, absent, ANSWER_MS);
    cluster_sent(METHOD_TRANSFER);
    cluster_restart(absent);
    cluster_run_ms(ANSWER_MS);
    unsigned in_flight = cluster_sent(METHOD_TRANSFER);
    assert_int_not_equal(in_flight, 0);
    return in_flight <= HINT_WINDOW;
}

int main(void)
{
    const struct CMUnitTest tests[] = {RULE_TEST(few_parcels_are_in_flight, queue_flood)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
