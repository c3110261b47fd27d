/* Coded chunks with too few shards (protocol/orphaned-chunks.md#incomplete-chunks). Each story
 * returns whether a decommission has kept the shard of a chunk that may be needed, and then checks
 * that it ends once the chunk is not. */
#include "rule.h"

#include "../file_bytes.h"
#include "../sim/body_model.h"
#include "core/move/fault_tolerance_survey.h"
#include "core/retire/open_file_query.h"
#include "rules/key.h"

enum { NODES = 6, SHARDS_LEFT = 3, CHUNK_SIZE = 256 << 10, LEAVE_MS = 40000 };

static const struct op_id file = {{{7}}, 1};
static const struct session ended_command = {{7}};
static uint8_t content[CHUNK_SIZE];
static char chunk_key[PART_KEY_SIZE_MAX];
static struct op_id chunk;
static unsigned mount;
static bool is_open;

static bool file_is_open(void *arg, const struct toystore_op *asked)
{
    (void)arg;
    struct op_id id = op_from_public(*asked);
    return is_open && op_id_equal(&id, &file);
}

static void start(void)
{
    cluster_start(NODES);
    assert_int_equal(cluster_want("stripe", 0, "4"), TOYSTORE_OK);
    cluster_run_ms(15000);
    mount = cluster_join_client();
    is_open = false;
    in_use_set_open_files(cluster_core(mount), file_is_open, NULL);
}

static void store_as(struct session writer, uint64_t flags)
{
    chunk = (struct op_id){writer, 2 | flags | CHUNK_UNCOMPRESSED};
    struct toystore_request request = {.type = TOYSTORE_STORE,
                                       .key = key_part(chunk_key, KEY_CHUNKS, &file, &chunk),
                                       .value = {content, sizeof content}};
    assert_int_equal(cluster_call(0, &request)->status, TOYSTORE_OK);
    cluster_run_ms(1000);
}

static void store(struct session writer)
{
    store_as(writer, CHUNK_CODED);
}

static void lose_shards(void)
{
    for (unsigned node = SHARDS_LEFT; node < NODES; node++)
        cluster_body(node, chunk_key)->state = MODEL_BAD;
    for (unsigned node = SHARDS_LEFT; node < NODES; node++)
        cluster_report_bodies(node);
    cluster_run_ms(1000);
}

/* Puts a file record that refers to the chunk, or to none; or deletes the record. */
static void put_record(enum toystore_change change, bool has_chunk)
{
    char key[PART_KEY_SIZE_MAX];
    struct buf bytes = {0};
    file_put_head(&bytes, has_chunk, 0);
    if (has_chunk)
        file_put_extent(&bytes, 0, &chunk, slice_of(content, sizeof content));
    struct toystore_request put = {.type = TOYSTORE_PUT,
                                   .key = key_part(key, KEY_FILES, &file, NULL),
                                   .change = change,
                                   .exclusive = true,
                                   .kind = TOYSTORE_INTERNAL};
    if (change == TOYSTORE_SET)
        put.value = slice_to_public(buf_slice(&bytes));
    assert_int_equal(cluster_call(0, &put)->status, TOYSTORE_OK);
    buf_free(&bytes);
}

static bool has_left(void)
{
    return cluster_says(0, "status", "\"left\"");
}

static void begin_leaving(void)
{
    cluster_join();
    assert_int_equal(cluster_change(0, "leave", 0, false, false), TOYSTORE_OK);
    cluster_run_ms(LEAVE_MS);
}

/* A wait must name its key. */
static bool keeps_shard(void)
{
    bool keeps = cluster_body(0, chunk_key) != NULL;
    assert_int_equal(has_left(), !keeps);
    assert_int_equal(cluster_says(0, "status", "give_waits_on"), keeps);
    assert_int_equal(cluster_says(0, "status", chunk_key), keeps);
    return keeps;
}

static void expect_to_leave(unsigned within_ms)
{
    for (unsigned ms = 0; !has_left(); ms += 1000) {
        assert_true(ms < within_ms);
        cluster_run_ms(1000);
    }
    cluster_stop();
}

static bool file_refers_to_it(void)
{
    start();
    store(ended_command);
    put_record(TOYSTORE_SET, true);
    lose_shards();
    assert_int_equal(cluster_says(NODES - 1, "status", "fetch_waits_for"),
                     !cluster_says(NODES - 1, "status", "\"chunks_lost\": 0"));
    begin_leaving();
    bool kept = keeps_shard();
    put_record(TOYSTORE_DELETE, false);
    expect_to_leave(LEAVE_MS);
    return kept;
}

static bool is_kept_until_closed(void)
{
    store(ended_command);
    is_open = true;
    lose_shards();
    begin_leaving();
    bool kept = keeps_shard();
    is_open = false;
    cluster_lose(METHOD_IN_USE, false);
    expect_to_leave(2 * LEAVE_MS);
    return kept;
}

static bool unlinked_file_is_open(void)
{
    start();
    return is_kept_until_closed();
}

static bool mount_does_not_answer(void)
{
    start();
    cluster_lose(METHOD_IN_USE, true);
    return is_kept_until_closed();
}

static bool writer_is_running(void)
{
    start();
    store(cluster_core(mount)->session);
    put_record(TOYSTORE_SET, false);
    is_open = true;
    lose_shards();
    begin_leaving();
    cluster_run_ms(150000);
    bool kept = keeps_shard();
    is_open = false; /* it has failed to delete the chunk, and runs on */
    expect_to_leave(200000);
    return kept;
}

static struct survey_result surveyed;
static bool is_surveyed;

static void on_surveyed(struct core *core, uint64_t handle, const struct survey_result *result)
{
    (void)core, (void)handle;
    surveyed = *result;
    is_surveyed = true;
}

static void start_survey(struct core *core, struct timer *timer)
{
    (void)timer;
    assert_true(survey_start(core, SURVEY_QUICK, 0, on_surveyed, 0));
}

static int coded_tolerance(void)
{
    struct timer timer = {0}; /* the core sends only during a step */
    is_surveyed = false;
    timer_set(cluster_core(1), &timer, 0, start_survey);
    cluster_run_until(&is_surveyed, 30000);
    return surveyed.now.coded;
}

static void an_unpublished_chunk_is_no_loss(void **state)
{
    (void)state;
    start();
    in_use_set_open_files(cluster_core(mount), NULL, NULL); /* so it may publish at any time */
    store(cluster_core(mount)->session);
    lose_shards();
    assert_true(cluster_says(NODES - 1, "status", "\"chunks_lost\": 0"));
    assert_true(cluster_says(NODES - 1, "status", "\"chunks_missing\": 0"));
    assert_int_equal(coded_tolerance(), 2);
    put_record(TOYSTORE_SET, true);
    cluster_run_ms(35000);
    assert_true(cluster_says(NODES - 1, "status", "\"chunks_lost\": 1"));
    assert_true(coded_tolerance() < 0);
    cluster_stop();
}

/* The file is open, but its record does not refer to the chunk. */
static void the_chunk_of_a_killed_writer_does_not_block_a_decommission(void **state)
{
    (void)state;
    start();
    store(ended_command);
    put_record(TOYSTORE_SET, false);
    is_open = true;
    lose_shards();
    cluster_join();
    assert_int_equal(cluster_change(0, "leave", 0, false, false), TOYSTORE_OK);
    expect_to_leave(20000);
}

static void nor_the_removal_of_the_node_that_died_with_the_writer(void **state)
{
    (void)state;
    start();
    store(cluster_core(0)->session);
    node_id dead = cluster_id(0);
    cluster_kill(0);
    lose_shards();
    cluster_run_ms(40000);
    assert_int_equal(coded_tolerance(), 1);
    assert_int_equal(cluster_change(1, "remove", dead, true, false), TOYSTORE_OK);
    cluster_stop();
}

/* A replicated chunk of the mount's session has only heads, as after the merge of a fork has taken
 * back its deletion. */
static void store_heads(void)
{
    store_as(cluster_core(mount)->session, 0);
    for (unsigned node = 0; node < NODES; node++) {
        if (cluster_body(node, chunk_key) != NULL)
            cluster_body(node, chunk_key)->state = MODEL_BAD;
    }
    for (unsigned node = 0; node < NODES; node++)
        cluster_report_bodies(node);
}

static node_id dead_node;

static enum toystore_status remove_dead_node(unsigned after_ms)
{
    cluster_run_ms(after_ms);
    return cluster_change(1, "remove", dead_node, true, false);
}

static void kill_node(void)
{
    dead_node = cluster_id(0);
    cluster_kill(0);
}

static void a_forced_removal_waits_for_a_mount_only_while_it_has_the_file_open(void **state)
{
    (void)state;
    start();
    put_record(TOYSTORE_SET, false);
    is_open = true;
    store_heads();
    kill_node();
    assert_int_equal(remove_dead_node(40000), TOYSTORE_BUSY);
    is_open = false;
    assert_int_equal(remove_dead_node(35000), TOYSTORE_OK);
    cluster_stop();
}

/* Its process cannot tell which files it is writing, like a node that serves S3. */
static void store_by_gateway(void)
{
    in_use_set_open_files(cluster_core(mount), NULL, NULL);
    store_heads();
}

static void a_dead_node_may_have_the_chunk_of_a_running_gateway(void **state)
{
    (void)state;
    start();
    store_by_gateway();
    kill_node();
    assert_int_equal(remove_dead_node(200000), TOYSTORE_BUSY);
    cluster_stop();
}

static void a_chunk_stays_given_up_when_a_node_dies(void **state)
{
    (void)state;
    start();
    store_by_gateway();
    cluster_run_ms(200000);
    kill_node();
    assert_int_equal(remove_dead_node(70000), TOYSTORE_OK);
    cluster_stop();
}

int main(void)
{
    cluster_keeps_past(false);
    const struct CMUnitTest tests[] = {
        RULE_TEST(file_refers_to_it, orphan_referenced),
        RULE_TEST(unlinked_file_is_open, orphan_open),
        RULE_TEST(mount_does_not_answer, orphan_silent_mount),
        RULE_TEST(writer_is_running, orphan_writer_runs),
        cmocka_unit_test(an_unpublished_chunk_is_no_loss),
        cmocka_unit_test(the_chunk_of_a_killed_writer_does_not_block_a_decommission),
        cmocka_unit_test(a_forced_removal_waits_for_a_mount_only_while_it_has_the_file_open),
        cmocka_unit_test(a_dead_node_may_have_the_chunk_of_a_running_gateway),
        cmocka_unit_test(a_chunk_stays_given_up_when_a_node_dies),
        cmocka_unit_test(nor_the_removal_of_the_node_that_died_with_the_writer)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
