/* A node that is short of space measures only the snapshots that it then expires, however much the
 * others keep (protocol/snapshot-expiry.md#early-expiry). */
#include "../capacity/chunk_load.h"
#include "../snapshots/take.h"

#include "../../sim/body_model.h"
#include "core/replica/snapshot_only_data.h"

enum { BATCH = RETAINED_ROUND_NOTES + 100, MINUTE_US = 10000000, PATIENCE_S = 120 };

static unsigned measured, deleted, open_deletes;
static bool are_deleted;

/* NOLINTBEGIN(*-reserved-identifier): the linker's --wrap defines these names. */
void __real_body_measure(struct core *core, struct slice key, unsigned flags, struct resume resume);
void __wrap_body_measure(struct core *core, struct slice key, unsigned flags, struct resume resume);
void __wrap_body_measure(struct core *core, struct slice key, unsigned flags, struct resume resume)
{
    measured++;
    __real_body_measure(core, key, flags, resume);
}
/* NOLINTEND(*-reserved-identifier) */

static void turn_on(struct history_settings *settings)
{
    history_turn_on(settings, core_cluster_us(cluster_core(0)));
    settings->minute_us = MINUTE_US;
    assert_null(schedule_parse("1m:2h", &settings->schedule));
}

static void start(void)
{
    cluster_start(1);
    put_settings(turn_on);
    measured = deleted = 0;
}

static void delete_on_result(void *arg, const struct toystore_result *result)
{
    (void)arg;
    assert_int_equal(result->status, TOYSTORE_OK);
    are_deleted = --open_deletes == 0;
}

/* Stores chunks, and deletes them once a snapshot, named or not, has them. Returns its time. */
static uint64_t retain(unsigned count, const char *name)
{
    char key[PART_KEY_SIZE_MAX];
    struct chunk_load load = {.type = TOYSTORE_STORE, .next = deleted, .count = deleted + count};
    for (unsigned i = 0; i < 32; i++)
        chunk_load_send(&load);
    cluster_run_until(&load.done, 60000);
    cluster_run_ms(3 * MINUTE_US / 1000);
    uint64_t at_us = name != NULL ? take(0, name) : newest_time(0);
    while (deleted < load.count) {
        for (; deleted < load.count && open_deletes < 32; open_deletes++) {
            struct toystore_request request = chunk_request(TOYSTORE_STORE, deleted++, key);
            request.change = TOYSTORE_DELETE;
            request.value = bytes_text("");
            cluster_submit(0, &request, delete_on_result, NULL);
        }
        are_deleted = false;
        cluster_run_until(&are_deleted, 60000);
    }
    cluster_run_ms(3 * MINUTE_US / 1000);
    return at_us;
}

/* Half a batch takes 1 % of the pool, which is short by `missing` chunks, or else full. Returns the
 * chunks that the first survey has measured. */
static unsigned run_short_until_expiry(unsigned missing)
{
    struct body_model *model = cluster_bodies(0);
    uint64_t chunk_bytes = retained_bytes(cluster_core(0)) / deleted,
             size = chunk_bytes * BATCH * 50;
    uint64_t free = missing == 0 ? 0 : size / SPACE_SHORT_SHARE - missing * chunk_bytes;
    model->has_own_devices = true;
    model->report.pools[SPACE_METADATA] = (struct pool_space){size, free};
    model->report.pools[SPACE_BODIES] = (struct pool_space){size, size};
    cluster_report_bodies(0);
    cluster_run_ms(2500); /* the next survey would begin after 3 s */
    unsigned first_survey = measured;
    for (unsigned s = 0; cluster_core(0)->history->cache.settings.expired_early.count == 0; s++) {
        assert_true(s < PATIENCE_S);
        cluster_run_ms(1000);
    }
    return first_survey;
}

static bool is_listed(uint64_t time_us)
{
    const struct history_settings *settings = settings_at(0);
    for (size_t i = 0; i < settings->snapshot_count; i++)
        if (settings->snapshots[i].time_us == time_us)
            return true;
    return false;
}

static void newer_snapshots_add_no_work(void **state)
{
    (void)state;
    unsigned work[2];
    for (unsigned i = 0; i < 2; i++) {
        start();
        retain(BATCH, NULL);
        uint64_t newer_us = retain(i == 0 ? BATCH : 6 * BATCH, NULL);
        work[i] = run_short_until_expiry(0);
        assert_true(is_listed(newer_us));
        for (unsigned s = 0; retained_bytes(cluster_core(0)) > 0; s++) { /* it stays short */
            assert_true(s < PATIENCE_S);
            cluster_run_ms(1000);
        }
        cluster_stop();
    }
    assert_in_range(work[1], 1, work[0] * 5 / 4);
}

static void a_named_snapshot_adds_no_work(void **state)
{
    (void)state;
    unsigned work[2];
    for (unsigned i = 0; i < 2; i++) {
        start();
        retain(i == 0 ? BATCH : 6 * BATCH, "kept");
        retain(2 * BATCH, NULL);
        work[i] = run_short_until_expiry(0);
        cluster_stop();
    }
    assert_in_range(work[1], 1, work[0] * 5 / 4);
}

/* Held snapshots go last, so their bytes are no reason to expire unmeasured ones. */
static void a_held_snapshot_does_not_cost_unmeasured_ones(void **state)
{
    (void)state;
    start();
    struct snapshot_request hold = {.action = SNAPSHOT_HOLD, .time_us = retain(4 * BATCH, NULL)};
    assert_int_equal(snapshot_call(0, hold)->status, TOYSTORE_OK);
    retain(BATCH, NULL);
    retain(2 * BATCH, NULL);
    uint64_t newest_us = retain(BATCH, NULL);
    cluster_run_ms(30 * MINUTE_US / 1000); /* a brief shortage spares the newer half */
    run_short_until_expiry(BATCH / 4);
    assert_true(is_listed(hold.time_us) && is_listed(newest_us));
    cluster_stop();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(newer_snapshots_add_no_work),
        cmocka_unit_test(a_named_snapshot_adds_no_work),
        cmocka_unit_test(a_held_snapshot_does_not_cost_unmeasured_ones),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
