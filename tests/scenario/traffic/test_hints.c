/* Hinted handoff (protocol/sloppy-quorum.md#hints) does not flood a replica that returns. */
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

static node_id absent_id;

static void add_hint(struct core *core, const struct core_event *event, struct resume resume)
{
    struct batch batch = {0};
    (void)event, (void)resume;
    hint_add(core, &batch, absent_id, slice_str("k"));
    disk_commit(core, &batch, false, (struct resume){0});
}

static void change_view(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)event, (void)resume;
    hints_view_changed(core);
}

/* The first pass waits for the pacer. It may have judged some hints by the old view. */
static void a_change_of_the_view_during_a_pass_starts_another(void **state)
{
    (void)state;
    cluster_start(3);
    assert_int_equal(cluster_put(0, "k", "1"), TOYSTORE_OK);
    absent_id = cluster_id(2);
    cluster_kill(2);
    cluster_run_ms(20000);
    cluster_resume(0, resume_to(add_hint, 0, 0));
    struct core *core = cluster_core(0);
    const struct hint_lane *lane = &hint_owner_find(core->hints, absent_id)->lanes[HINT_SMALL];
    core->pacer.hold_until_us = core->pacer.clients_until_us = cluster_now_us() + 500000;
    uint64_t began_us = cluster_now_us();
    cluster_resume(0, resume_to(change_view, 0, 0));
    cluster_run_ms(100);
    assert_true(lane->passing && lane->advanced_us >= began_us); /* it has read its only hint */
    uint64_t changed_us = cluster_now_us();
    cluster_resume(0, resume_to(change_view, 0, 0));
    cluster_run_ms(60000);
    assert_true(lane->advanced_us > changed_us);
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(few_parcels_are_in_flight, queue_flood),
        cmocka_unit_test(a_change_of_the_view_during_a_pass_starts_another),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
