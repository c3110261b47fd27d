/* The list of retired sessions stays bounded, and a forgotten session stays fenced
 * (protocol/sessions.md#retired-ranges). The clocks jump to let days pass. The linker wraps
 * core_start(), to date each session as the driver does. */
#include "pieces.h"

#include "core/members/protocol_version.h"
#include "core/view/view.h"

enum { NODES = 2, PER_STEP = 40, STEP_DAYS = 4, STEP_MS = 70000 };

static const int64_t DAY_US = INT64_C(86400) * 1000000;
static int64_t ahead_days;
static unsigned made;

/* NOLINTBEGIN(*-reserved-identifier): the linker's --wrap defines these names. */
void __real_core_start(struct core *core, uint64_t now_us, int64_t wall_us, struct actions *out);
void __wrap_core_start(struct core *core, uint64_t now_us, int64_t wall_us, struct actions *out);

void __wrap_core_start(struct core *core, uint64_t now_us, int64_t wall_us, struct actions *out)
{
    session_date(core, wall_us);
    __real_core_start(core, now_us, wall_us, out);
}
/* NOLINTEND(*-reserved-identifier) */

static void start(void)
{
    ahead_days = 0;
    cluster_keeps_past(false);
    cluster_partitions(4);
    cluster_start(NODES);
    cluster_run_ms(5000);
}

static int end(void **state)
{
    (void)state;
    cluster_stop();
    cluster_speak(0);
    return 0;
}

static void set_day(int64_t days)
{
    ahead_days = days;
    for (unsigned node = 0; node < CLUSTER_MAX; node++)
        cluster_clock(node, days * DAY_US);
    cluster_run_ms(1000);
}

static struct session new_session(void)
{
    struct session session;
    made++;
    memcpy(session.bytes, hash128(slice_of(&made, sizeof made)).bytes, SESSION_SIZE);
    session_set_day(&session, session_day_at(cluster_core(0)->wall_us));
    return session;
}

static void retire_commands(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)event, (void)resume;
    for (unsigned i = 0; i < PER_STEP; i++) {
        struct session session = new_session();
        retire_now(core, &session, "a command", SESSION_ENDED);
    }
}

/* In each step some days pass, and some commands are interrupted. */
static void live(unsigned steps)
{
    for (unsigned step = 0; step < steps; step++) {
        set_day(ahead_days + STEP_DAYS);
        cluster_resume(0, resume_to(retire_commands, 0, 0));
        cluster_run_ms(STEP_MS);
    }
}

static size_t count_records(void)
{
    struct toystore_request list = {
        .type = TOYSTORE_LIST, .key = {KEY_SESSIONS, strlen(KEY_SESSIONS) - 1}, .limit = 1000};
    const struct toystore_result *result = cluster_call(0, &list);
    assert_int_equal(result->status, TOYSTORE_OK);
    return result->entry_count;
}

static enum toystore_status put_as(unsigned node, struct session session, const char *key)
{
    static uint64_t sequence = 1000;
    struct toystore_request put = put_request_of(key, "late");
    put.op = op_to_public((struct op_id){session, ++sequence});
    put.deadline_ms = 1000;
    return cluster_call(node, &put)->status;
}

static void expect_fenced(unsigned node, struct session session)
{
    assert_null(map_get(&cluster_core(node)->retire->noted, session_slice(&session)));
    assert_true(retire_in_force(cluster_core(node), &session));
    assert_int_not_equal(put_as(node, session, "late"), TOYSTORE_OK);
    assert_int_equal(cluster_get(node, "late")->status, TOYSTORE_NOT_FOUND);
}

static void restart(unsigned node)
{
    cluster_kill(node);
    cluster_restart(node);
    cluster_run_ms(3000);
}

static void the_list_does_not_grow_with_time(void **state)
{
    enum { BOUND = 9 * PER_STEP };
    (void)state;
    start();
    for (unsigned steps = 0, until = 8; until <= 24; steps = until, until *= 3) {
        live(until - steps);
        restart(1); /* it reads its rows */
        print_message("%u sessions retired: %zu in memory, %zu rows, %zu records\n",
                      until * PER_STEP, retire_count(cluster_core(0)),
                      retire_count(cluster_core(1)), count_records());
        assert_in_range(retire_count(cluster_core(0)), PER_STEP, BOUND);
        assert_in_range(retire_count(cluster_core(1)), PER_STEP, BOUND);
        assert_in_range(count_records(), PER_STEP, BOUND);
        assert_in_range(cluster_core(0)->retire->range_count, 1, 3);
    }
}

/* Returns a mount that has stored a chunk, and has slept until its session was forgotten. */
static unsigned sleep_until_forgotten(struct piece *ret)
{
    start();
    live(1);
    unsigned mount = cluster_join_client();
    *ret = piece_store(mount, 1);
    cluster_pause(mount);
    live(10);
    assert_false(piece_exists(*ret));
    return mount;
}

static void a_forgotten_session_stays_fenced(void **state)
{
    struct piece piece;
    (void)state;
    unsigned mount = sleep_until_forgotten(&piece);
    expect_fenced(0, piece.op.session);
    assert_int_equal(put_as(0, new_session(), "of today"), TOYSTORE_OK);
    restart(1);
    expect_fenced(1, piece.op.session);
    unsigned newcomer = cluster_begin();
    cluster_run_ms(20000);
    assert_int_equal(view_oldest(cluster_core(0))->member_count, NODES + 1);
    expect_fenced(newcomer, piece.op.session);
    struct hash128 first = retire_digest(cluster_core(0)),
                   last = retire_digest(cluster_core(newcomer));
    assert_memory_equal(&first, &last, sizeof first);

    set_day(STEP_DAYS); /* all clocks return to the day of that session */
    cluster_continue(mount);
    struct toystore_request tied = put_request_of("late", "2");
    tied.op = op_to_public((struct op_id){piece.op.session, 0});
    assert_int_not_equal(cluster_call(mount, &tied)->status, TOYSTORE_OK);
    assert_int_equal(cluster_get(0, "late")->status, TOYSTORE_NOT_FOUND);
    cluster_run_ms(5000);
    assert_int_equal(cluster_put(mount, "anew", "1"), TOYSTORE_OK);
}

static void a_rolled_back_node_learns_the_range(void **state)
{
    (void)state;
    start();
    cluster_join();
    cluster_take_image(2);
    live(1);
    struct session session = cluster_core(0)->retire->list[0];
    live(10);
    cluster_kill(2);
    cluster_restore_image(2);
    cluster_restart(2);
    cluster_run_ms(10000);
    expect_fenced(2, session);
}

static void a_running_process_keeps_its_session(void **state)
{
    (void)state;
    start();
    live(3);
    unsigned mount = cluster_join_client();
    struct session session = core_session(cluster_core(mount));
    live(10);
    assert_int_equal(cluster_core(0)->retire->range_count, 2);
    assert_int_equal(put_as(mount, session, "k"), TOYSTORE_OK);
    cluster_end(mount);
    live(6);
    assert_int_equal(cluster_core(0)->retire->range_count, 1);
    assert_int_not_equal(put_as(0, session, "late"), TOYSTORE_OK);
}

static void a_process_whose_clock_is_far_behind_can_write(void **state)
{
    (void)state;
    start();
    live(10);
    cluster_clock(1, 2 * STEP_DAYS * DAY_US);
    restart(1);
    assert_int_equal(cluster_put(1, "node", "1"), TOYSTORE_OK);
    cluster_clock(NODES, 2 * STEP_DAYS * DAY_US);
    unsigned mount = cluster_join_client();
    assert_int_equal(cluster_put(mount, "mount", "1"), TOYSTORE_OK);
    assert_int_equal(cluster_core(mount)->retire->earlier_sessions.count, 1);
}

static void nothing_is_forgotten_while_a_node_is_down_or_older(void **state)
{
    cluster_speak(PROTOCOL_SESSION_RANGES - 1);
    start();
    live(8);
    assert_int_equal(retire_count(cluster_core(0)), 8 * PER_STEP);
    end(state);

    start();
    cluster_kill(cluster_join());
    live(8);
    assert_int_equal(retire_count(cluster_core(0)), 8 * PER_STEP);
}

static void repair_in_core(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)event, (void)resume;
    retire_sweep_again(core);
}

static void a_repair_frees_the_chunk_of_a_forgotten_session(void **state)
{
    struct piece piece;
    (void)state;
    sleep_until_forgotten(&piece);
    piece.op.sequence++;
    struct toystore_request store = {.type = TOYSTORE_STORE, .value = bytes_text(PIECE_CONTENT)};
    assert_int_equal(piece_call(0, piece, store), TOYSTORE_OK);
    cluster_run_ms(STEP_MS);
    assert_true(piece_exists(piece));
    for (unsigned node = 0; node < NODES; node++)
        cluster_resume(node, resume_to(repair_in_core, 0, 0));
    cluster_run_ms(20000);
    assert_false(piece_exists(piece));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(the_list_does_not_grow_with_time, end),
        cmocka_unit_test_teardown(a_forgotten_session_stays_fenced, end),
        cmocka_unit_test_teardown(a_rolled_back_node_learns_the_range, end),
        cmocka_unit_test_teardown(a_running_process_keeps_its_session, end),
        cmocka_unit_test_teardown(a_process_whose_clock_is_far_behind_can_write, end),
        cmocka_unit_test_teardown(nothing_is_forgotten_while_a_node_is_down_or_older, end),
        cmocka_unit_test_teardown(a_repair_frees_the_chunk_of_a_forgotten_session, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
