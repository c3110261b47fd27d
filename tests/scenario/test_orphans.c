/* What a repair frees and what it keeps (protocol/orphaned-chunks.md#the-sweep-of-a-repair). Each
 * story returns whether a chunk that is still needed has survived, and then checks that it goes
 * once it is not. */
#include "rule.h"

#include "../file_bytes.h"
#include "core/repair/entropy_priv.h"
#include "core/retire/non_member_client_sessions.h"
#include "core/retire/open_file_query.h"
#include "core/retire/retire_priv.h"
#include "rules/key.h"

enum { NODES = 3, RETIRED_MS = 9000, GRACE_MS = 65000, REPAIR_MS = 60000 };

static const char CONTENT[] = "ten bytes.";
static unsigned mount;
static bool is_open;
/* Ops of a session that no member knows, like that of a command which has ended. */
static const struct op_id file = {{{7}}, 1}, unknown_chunk = {{{7}}, 2}, unknown_put = {{{7}}, 3};

static bool file_is_open(void *arg, const struct toystore_op *asked)
{
    (void)arg;
    struct op_id id = op_from_public(*asked);
    return is_open && op_id_equal(&id, &file);
}

static void start(void)
{
    cluster_start(NODES);
    mount = cluster_join_client();
    is_open = false;
    in_use_set_open_files(cluster_core(mount), file_is_open, NULL);
}

static enum toystore_status call_chunk(enum toystore_request_type type, const struct op_id *chunk)
{
    char key[PART_KEY_SIZE_MAX];
    struct toystore_request request = {.type = type,
                                       .key = key_part(key, KEY_CHUNKS, &file, chunk),
                                       .kind = TOYSTORE_INTERNAL,
                                       .value = bytes_text(CONTENT)};
    return cluster_call(0, &request)->status;
}

static void store(const struct op_id *chunk)
{
    assert_int_equal(call_chunk(TOYSTORE_STORE, chunk), TOYSTORE_OK);
}

static bool exists(const struct op_id *chunk)
{
    return call_chunk(TOYSTORE_FETCH, chunk) == TOYSTORE_OK;
}

static const struct toystore_result *publish(unsigned node, bool exclusive)
{
    char key[PART_KEY_SIZE_MAX];
    struct buf bytes = {0};
    file_put_head(&bytes, 1, 0);
    file_put_extent(&bytes, 0, &unknown_chunk, slice_str(CONTENT));
    struct toystore_request put = {.type = TOYSTORE_PUT,
                                   .key = key_part(key, KEY_FILES, &file, NULL),
                                   .op = op_to_public(unknown_put),
                                   .exclusive = exclusive,
                                   .kind = TOYSTORE_INTERNAL,
                                   .value = slice_to_public(buf_slice(&bytes))};
    const struct toystore_result *result = cluster_call(node, &put);
    buf_free(&bytes);
    return result;
}

static enum toystore_status publish_unknown_chunk(void)
{
    return publish(0, true)->status;
}

static bool is_repairing(unsigned node)
{
    enum sweep_repair_state state = cluster_core(node)->retire->sweep.repair.state;
    return state == REPAIR_WANTED || state == REPAIR_RUNNING;
}

static void repair_in_core(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)event, (void)resume;
    entropy_ask_all(core);
    retire_sweep_again(core);
}

static void start_repair(void)
{
    for (unsigned node = 0; node < NODES; node++)
        cluster_resume(node, resume_to(repair_in_core, 0, 0));
}

static void await_repair(void)
{
    for (unsigned node = 0, ms = 0; node < NODES; node++)
        for (; is_repairing(node); ms += 10) {
            assert_true(ms < REPAIR_MS);
            cluster_run_ms(10);
        }
}

static void repair(void)
{
    start_repair();
    await_repair();
}

/* The mount removes a file that a command has written, and keeps it open. */
static void start_with_unlinked_file(void)
{
    char key[PART_KEY_SIZE_MAX];
    start();
    store(&unknown_chunk);
    assert_int_equal(publish_unknown_chunk(), TOYSTORE_OK);
    repair();
    assert_true(exists(&unknown_chunk));
    assert_false(retire_noted(cluster_core(0), &unknown_chunk.session));
    is_open = true;
    struct toystore_request remove = {.type = TOYSTORE_PUT,
                                      .key = key_part(key, KEY_FILES, &file, NULL),
                                      .change = TOYSTORE_DELETE};
    assert_int_equal(cluster_call(mount, &remove)->status, TOYSTORE_OK);
    cluster_run_ms(SWEEP_RECENT_MS);
}

static bool survives_until_closed(void)
{
    repair();
    bool survived = exists(&unknown_chunk);
    is_open = false;
    cluster_continue(mount);
    cluster_run_ms(GRACE_MS);
    repair();
    assert_false(exists(&unknown_chunk));
    cluster_stop();
    return survived;
}

static bool open_unlinked_file(void)
{
    start_with_unlinked_file();
    return survives_until_closed();
}

static bool open_in_a_mount_that_does_not_answer(void)
{
    start_with_unlinked_file();
    cluster_lose(METHOD_IN_USE, true);
    repair();
    cluster_lose(METHOD_IN_USE, false);
    return survives_until_closed();
}

static bool open_in_a_mount_that_was_just_retired(void)
{
    start_with_unlinked_file();
    cluster_pause(mount);
    cluster_run_ms(RETIRED_MS);
    return survives_until_closed();
}

static bool open_in_a_mount_that_restarted_nodes_do_not_know(void)
{
    start_with_unlinked_file();
    cluster_pause(mount);
    for (unsigned node = 0; node < NODES; node++)
        cluster_kill(node);
    for (unsigned node = 0; node < NODES; node++)
        cluster_restart(node);
    cluster_run_ms(3000);
    return survives_until_closed();
}

/* Returns true if no file record can refer to the freed chunk afterwards. */
static bool unknown_writer_publishes_late(void)
{
    start();
    store(&unknown_chunk);
    repair();
    assert_false(exists(&unknown_chunk));
    bool refused = publish_unknown_chunk() != TOYSTORE_OK;
    cluster_stop();
    return refused;
}

/* A running process has stored the chunk under a session that it has since replaced. */
static bool earlier_session_of_a_running_writer(void)
{
    start();
    struct op_id chunk = core_op_new(cluster_core(mount));
    store(&chunk);
    session_renew(cluster_core(mount), &chunk.session);
    cluster_run_ms(1000);
    repair();
    bool survived = exists(&chunk);
    cluster_end(mount);
    repair();
    assert_false(exists(&chunk));
    cluster_stop();
    return survived;
}

static void a_silent_writer_has_time_to_return(void **state)
{
    (void)state;
    start();
    struct op_id chunk = core_op_new(cluster_core(mount));
    store(&chunk);
    cluster_pause(mount);
    cluster_run_ms(RETIRED_MS);
    repair();
    assert_true(retire_noted(cluster_core(0), &chunk.session));
    assert_true(exists(&chunk));
    cluster_run_ms(GRACE_MS);
    assert_false(exists(&chunk));
    cluster_stop();
}

/* Its record keeps the sloppy put until the file is written again. */
static void a_file_written_during_a_partition_is_not_undecided(void **state)
{
    (void)state;
    enum { FIVE = 5 };
    char key[PART_KEY_SIZE_MAX];
    unsigned owners[CLUSTER_MAX];
    cluster_start(FIVE);
    store(&unknown_chunk);
    cluster_owners(key_part(key, KEY_FILES, &file, NULL).data, owners);
    cluster_kill(owners[1]);
    cluster_kill(owners[2]);
    assert_true(publish(owners[0], false)->sloppy);
    cluster_restart(owners[1]);
    cluster_restart(owners[2]);
    cluster_run_ms(GRACE_MS);
    for (unsigned node = 0; node < FIVE; node++)
        retire_sweep_again(cluster_core(node));
    cluster_run_ms(REPAIR_MS);
    for (unsigned node = 0; node < FIVE; node++) {
        const struct sweep *sweep = &cluster_core(node)->retire->sweep;
        assert_int_equal(sweep->repair.state, REPAIR_DONE);
        assert_int_equal(sweep->repair.kept[KEPT_UNKNOWN], 0);
    }
    assert_true(exists(&unknown_chunk));
    cluster_stop();
}

/* Only the first replica sweeps a chunk, and here it gets the chunk from the repair itself. */
static void a_chunk_that_its_first_replica_has_missed_is_freed(void **state)
{
    (void)state;
    enum { COMPARE_MS = 500 };
    char key[PART_KEY_SIZE_MAX];
    unsigned owners[CLUSTER_MAX];
    struct entry entry;
    struct record record;
    start();
    struct toystore_request request = {.type = TOYSTORE_STORE,
                                       .key = key_part(key, KEY_CHUNKS, &file, &unknown_chunk),
                                       .kind = TOYSTORE_INTERNAL,
                                       .value = bytes_text(CONTENT)};
    cluster_owners(key, owners);
    for (unsigned node = 0; node < NODES; node++)
        cluster_lose_where(METHOD_TRANSFER, node, owners[0], true);
    assert_int_equal(cluster_call(owners[1], &request)->status, TOYSTORE_OK);
    assert_false(cluster_stored(owners[0], key, &entry, &record));
    cluster_lose_comparing(true);
    start_repair();
    cluster_run_ms(COMPARE_MS);
    cluster_lose_comparing(false);
    await_repair();
    assert_false(exists(&unknown_chunk));
    cluster_stop();
}

static void comparisons_that_keep_failing_do_not_stop_the_sweep(void **state)
{
    (void)state;
    start();
    store(&unknown_chunk);
    cluster_lose_comparing(true);
    repair();
    assert_false(exists(&unknown_chunk));
    cluster_stop();
}

static void a_short_outage_late_in_the_comparisons_does_not_stop_the_sweep(void **state)
{
    (void)state;
    start();
    cluster_lose_comparing(true);
    start_repair();
    cluster_run_ms(REPAIR_WAIT_MS + 1000);
    cluster_cut(0, 1);
    cluster_run_ms(2000);
    cluster_heal();
    cluster_lose_comparing(false);
    await_repair();
    assert_int_equal(cluster_core(0)->retire->sweep.repair.state, REPAIR_DONE);
    cluster_stop();
}

static struct command_request running_store;

static void begin_store_of_killed_command(struct core *core, const struct core_event *event,
                                          struct resume resume)
{
    (void)event, (void)resume;
    char key[PART_KEY_SIZE_MAX];
    const struct rpc_request closed = {.origin.conn = UINT64_MAX, .session = file.session};
    running_store = commands_on_request(
        core, &closed,
        &(struct toystore_request){.type = TOYSTORE_STORE,
                                   .key = key_part(key, KEY_CHUNKS, &file, &unknown_chunk)});
}

/* No fence stops a chunk, so one that is still on its way could arrive after the sweep. */
static void a_killed_command_is_retired_after_its_last_store(void **state)
{
    (void)state;
    start();
    cluster_resume(0, resume_to(begin_store_of_killed_command, 0, 0));
    cluster_run_ms(RETIRED_MS);
    assert_false(retire_noted(cluster_core(0), &file.session));
    commands_on_done(cluster_core(0), &running_store, TOYSTORE_OK);
    cluster_run_ms(RETIRED_MS);
    assert_true(retire_noted(cluster_core(0), &file.session));
    cluster_stop();
}

int main(void)
{
    cluster_keeps_past(false); /* snapshots would keep the chunks that these tests expect to go */
    const struct CMUnitTest tests[] = {
        RULE_TEST(open_unlinked_file, sweep_open),
        RULE_TEST(open_in_a_mount_that_does_not_answer, sweep_silent_mount),
        RULE_TEST(open_in_a_mount_that_was_just_retired, sweep_remover),
        RULE_TEST(open_in_a_mount_that_restarted_nodes_do_not_know, sweep_after_restart),
        RULE_TEST(unknown_writer_publishes_late, sweep_unfenced),
        RULE_TEST(earlier_session_of_a_running_writer, sweep_alive),
        cmocka_unit_test(a_silent_writer_has_time_to_return),
        cmocka_unit_test(a_chunk_that_its_first_replica_has_missed_is_freed),
        cmocka_unit_test(comparisons_that_keep_failing_do_not_stop_the_sweep),
        cmocka_unit_test(a_short_outage_late_in_the_comparisons_does_not_stop_the_sweep),
        cmocka_unit_test(a_killed_command_is_retired_after_its_last_store),
        cmocka_unit_test(a_file_written_during_a_partition_is_not_undecided)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
