/* Losses of acknowledged data (protocol/losses.md#recording-a-loss): which findings are recorded,
 * and that the record gets them whatever fails meanwhile. */
#include "mounted.h"

#include "../file_bytes.h"
#include "../sim/body_model.h"
#include "core/check/reported_lost_files.h"
#include "core/losses/losses.h"
#include "rules/key.h"

enum { SETTLE_MS = 20000 };

static struct loss_list record;

static int stop(void **state)
{
    (void)state;
    loss_list_clear(&record);
    cluster_stop();
    return 0;
}

static size_t count_recorded(unsigned node)
{
    const struct toystore_result *result = cluster_get(node, KEY_LOSSES);
    loss_list_clear(&record);
    if (result->status == TOYSTORE_NOT_FOUND)
        return 0;
    assert_int_equal(result->status, TOYSTORE_OK);
    assert_true(loss_list_decode(slice_public(result->versions[0].value), &record));
    return record.count;
}

static void assert_recorded(unsigned node, const char *cause, const char *path)
{
    assert_int_equal(count_recorded(node), 1);
    assert_string_equal(record.items[0].cause, cause);
    assert_string_equal(loss_next_path(&record.items[0], NULL), path);
    assert_true(cluster_says(node, "status", "\"what\": \"data_lost\""));
}

static void a_loss_without_a_quorum_outlasts_the_restart_of_its_node(void **state)
{
    (void)state;
    cluster_start(3);
    cluster_kill(1);
    cluster_kill(2);
    losses_keep(cluster_core(0), LOSS_UNREADABLE, slice_str("f"), "a reason");
    cluster_run_ms(SETTLE_MS);
    cluster_kill(0);
    cluster_restart(0);
    cluster_run_ms(SETTLE_MS);
    assert_true(cluster_says(0, "status", "has yet to record"));
    cluster_restart(1);
    cluster_run_ms(SETTLE_MS);
    assert_recorded(1, "unreadable", "f");
    assert_false(cluster_says(0, "status", "has yet to record"));
}

static void concurrent_losses_are_all_recorded(void **state)
{
    static const char *const paths[] = {"a", "b", "c"};
    (void)state;
    cluster_start(3);
    for (unsigned node = 0; node < 3; node++)
        losses_keep(cluster_core(node), LOSS_UNREADABLE, slice_str(paths[node]), "a reason");
    cluster_run_ms(SETTLE_MS);
    assert_int_equal(count_recorded(0), 3);
}

static void write_file(struct mounted *mount, const char *path)
{
    uint64_t handle;
    assert_int_equal(mounted_open(mount, path, O_WRONLY | O_CREAT | O_TRUNC, &handle), 0);
    assert_int_equal(mounted_write(mount, handle, path), 0);
    assert_int_equal(mounted_close(mount, handle), 0);
}

static void a_record_is_lost_only_if_every_copy_is_corrupt(void **state)
{
    struct toystore_request get = {.type = TOYSTORE_GET, .key = bytes_text("f"), .r = 3};
    (void)state;
    cluster_start(3);
    assert_int_equal(cluster_put(0, "f", "text"), TOYSTORE_OK);
    cluster_run_ms(1000);
    for (unsigned corrupt = 2; corrupt <= 3; corrupt++) {
        assert_int_equal(count_recorded(0), 0);
        for (unsigned node = 0; node < corrupt; node++)
            cluster_corrupt(node, "f");
        cluster_call(0, &get);
        cluster_run_ms(SETTLE_MS);
    }
    assert_recorded(0, "unreadable", "f");
}

static void corrupt_every_copy(const char *key)
{
    struct toystore_request get = {.type = TOYSTORE_GET, .key = bytes_text(key), .r = 3};
    for (unsigned node = 0; node < 3; node++)
        cluster_corrupt(node, key);
    cluster_ask(0, &get);
}

static void a_dropped_name_is_recorded_after_a_crash_of_every_node(void **state)
{
    unsigned drops = 0;
    (void)state;
    cluster_start(3);
    assert_int_equal(cluster_put(0, "f", "text"), TOYSTORE_OK);
    cluster_run_ms(1000);
    corrupt_every_copy("f");
    for (unsigned ms = 0; ms < SETTLE_MS && drops < 3; ms++) {
        cluster_run_ms(1);
        drops = 0;
        for (unsigned node = 0; node < 3; node++)
            drops += cluster_says(node, "status", "\"lost_files_checking\": true");
    }
    assert_int_equal(drops, 3);
    cluster_run_ms(5);
    for (unsigned node = 0; node < 3; node++) {
        assert_true(cluster_says(node, "status", "\"lost_files_found\": 0"));
        cluster_kill(node);
    }
    for (unsigned restart = 0; restart < 2; restart++) {
        for (unsigned node = 0; node < 3; node++)
            cluster_restart(node);
        cluster_run_ms(SETTLE_MS);
        assert_recorded(0, "unreadable", "f");
        for (unsigned node = 0; restart == 0 && node < 3; node++)
            cluster_kill(node);
    }
    assert_true(cluster_says(0, "status", "\"lost_files_found\": 0"));
}

static void a_record_of_losses_that_is_dropped_is_a_loss(void **state)
{
    (void)state;
    cluster_start(3);
    losses_keep(cluster_core(0), LOSS_UNREADABLE, slice_str("f"), "a reason");
    cluster_run_ms(SETTLE_MS);
    corrupt_every_copy(KEY_LOSSES);
    cluster_run_ms(SETTLE_MS);
    assert_true(count_recorded(0) > 0);
    assert_string_equal(record.items[0].cause, "earlier");
}

static void small_bodies(unsigned node, struct core_config *config)
{
    (void)node;
    config->body_min = 1;
}

struct chunk_name {
    struct op_id file, chunk;
};

/* Starts a cluster that has one chunk, of which every copy is corrupt. */
static struct chunk_name start_with_corrupt_chunk(unsigned nodes)
{
    char key[PART_KEY_SIZE_MAX];
    cluster_configure(small_bodies);
    cluster_start(nodes);
    struct chunk_name name = {.file = core_op_new(cluster_core(0))};
    name.chunk = core_op_new(cluster_core(0));
    struct toystore_request request = {.type = TOYSTORE_STORE,
                                       .key = key_part(key, KEY_CHUNKS, &name.file, &name.chunk),
                                       .value = bytes_text("bytes")};
    assert_int_equal(cluster_call(0, &request)->status, TOYSTORE_OK);
    cluster_run_ms(100);
    for (unsigned node = 0; node < nodes; node++) {
        cluster_report_bodies(node);
        cluster_body(node, key)->state = MODEL_BAD_UNNOTICED;
    }
    request = (struct toystore_request){.type = TOYSTORE_FETCH, .key = request.key};
    assert_int_equal(cluster_call(0, &request)->status, TOYSTORE_IO);
    return name;
}

static void publish_chunk(const struct chunk_name *name)
{
    char key[PART_KEY_SIZE_MAX];
    struct buf bytes = {0};
    file_put_head(&bytes, 1, 0);
    file_put_extent(&bytes, 0, &name->chunk, slice_str("bytes"));
    struct toystore_request request = {.type = TOYSTORE_PUT,
                                       .key = key_part(key, KEY_FILES, &name->file, NULL),
                                       .change = TOYSTORE_SET,
                                       .exclusive = true,
                                       .kind = TOYSTORE_INTERNAL,
                                       .value = slice_to_public(buf_slice(&bytes))};
    assert_int_equal(cluster_call(0, &request)->status, TOYSTORE_OK);
    buf_free(&bytes);
}

static void a_chunk_is_no_loss_until_a_file_uses_it(void **state)
{
    (void)state;
    struct chunk_name name = start_with_corrupt_chunk(3);
    cluster_run_ms(SETTLE_MS);
    assert_true(cluster_says(0, "disks", "\"chunks_lost\": 0"));
    assert_int_equal(count_recorded(0), 0);

    publish_chunk(&name);
    cluster_run_ms(3 * SETTLE_MS);
    assert_true(cluster_says(0, "disks", "\"chunks_lost\": 1"));
    assert_true(count_recorded(0) > 0);
    assert_string_equal(record.items[0].cause, "unreadable");
}

static void lose_reads(bool lost)
{
    cluster_lose(METHOD_GET, lost);
    cluster_lose(METHOD_LEASE, lost);
}

/* Node 0 fails to fetch a chunk, and the writer stores it before that node has read the file's
 * record. */
static void a_chunk_that_arrives_during_its_examination_is_no_loss(void **state)
{
    char key[PART_KEY_SIZE_MAX];
    (void)state;
    struct chunk_name name = start_with_corrupt_chunk(3);
    publish_chunk(&name);
    lose_reads(true);
    cluster_logged(0, "no node has a readable copy");
    cluster_run_ms(1500);
    cluster_cut(0, 1);
    struct toystore_request store = {.type = TOYSTORE_STORE,
                                     .key = key_part(key, KEY_CHUNKS, &name.file, &name.chunk),
                                     .value = bytes_text("bytes")};
    assert_int_equal(cluster_call(1, &store)->status, TOYSTORE_OK);
    lose_reads(false);
    cluster_run_ms(SETTLE_MS);
    cluster_heal();
    cluster_run_ms(SETTLE_MS);
    assert_int_equal(cluster_logged(0, NULL), 0);
    assert_int_equal(count_recorded(0), 0);
    assert_true(cluster_says(0, "disks", "\"chunks_missing\": 0"));
}

/* A check reports every lost file that this list lacks, even if its loss is acknowledged. */
static void a_reported_file_is_listed_after_a_crash_of_its_node(void **state)
{
    (void)state;
    struct chunk_name name = start_with_corrupt_chunk(1);
    publish_chunk(&name);
    for (unsigned ms = 0; !cluster_says(0, "status", "\"lost_files_found\": 1"); ms++) {
        assert_true(ms < 3 * SETTLE_MS);
        cluster_run_ms(1);
    }
    cluster_run_ms(5);
    assert_int_equal(cluster_get(0, KEY_CHECK_LOST)->status, TOYSTORE_NOT_FOUND);
    cluster_kill(0);
    cluster_restart(0);
    cluster_run_ms(SETTLE_MS);
    assert_int_equal(reported_files_of(cluster_get(0, KEY_CHECK_LOST)).size, REPORTED_ID_SIZE);
    assert_false(cluster_says(0, "status", "\"lost_files_found\": 1"));
}

static void a_late_deletion_that_is_dropped_is_recorded(void **state)
{
    (void)state;
    cluster_start(3);
    unsigned node = cluster_join_client();
    mounted_delegate(true);
    struct mounted *holder = mounted_new(node);
    mounted_delegate(false);
    struct mounted *visitor = mounted_new(cluster_join_client());
    cluster_run_ms(10000);
    assert_int_equal(mounted_mkdir(holder, "d"), 0);
    write_file(holder, "d/f");
    cluster_run_ms(100);
    assert_int_equal(mounted_unlink(holder, "d/f"), 0);
    cluster_pause(node);
    write_file(visitor, "d/f");
    cluster_continue(node);
    cluster_run_ms(SETTLE_MS);
    assert_recorded(0, "overridden", "d/f");
    assert_int_equal(losses_of_mount(cluster_core(node)), 1);
    mounted_free(holder);
    mounted_free(visitor);
}

static void remove_with_accept_loss(unsigned first)
{
    node_id ids[3] = {0, cluster_id(1), cluster_id(2)};
    for (unsigned node = first; node < 3; node++)
        cluster_kill(node);
    cluster_run_ms(SETTLE_MS);
    for (unsigned node = first; node < 3; node++)
        assert_int_equal(cluster_change(0, "remove", ids[node], true, true), TOYSTORE_OK);
    cluster_run_ms(3 * SETTLE_MS);
}

static void a_safe_removal_is_no_loss(void **state)
{
    (void)state;
    cluster_start(3);
    remove_with_accept_loss(2);
    assert_int_equal(count_recorded(0), 0);
}

static void the_removal_of_a_majority_is_recorded(void **state)
{
    (void)state;
    cluster_start(3);
    remove_with_accept_loss(1);
    assert_int_equal(count_recorded(0), 2);
    assert_string_equal(record.items[0].cause, "accepted");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_loss_without_a_quorum_outlasts_the_restart_of_its_node, stop),
        cmocka_unit_test_teardown(concurrent_losses_are_all_recorded, stop),
        cmocka_unit_test_teardown(a_record_is_lost_only_if_every_copy_is_corrupt, stop),
        cmocka_unit_test_teardown(a_dropped_name_is_recorded_after_a_crash_of_every_node, stop),
        cmocka_unit_test_teardown(a_record_of_losses_that_is_dropped_is_a_loss, stop),
        cmocka_unit_test_teardown(a_chunk_is_no_loss_until_a_file_uses_it, stop),
        cmocka_unit_test_teardown(a_chunk_that_arrives_during_its_examination_is_no_loss, stop),
        cmocka_unit_test_teardown(a_reported_file_is_listed_after_a_crash_of_its_node, stop),
        cmocka_unit_test_teardown(a_safe_removal_is_no_loss, stop),
        cmocka_unit_test_teardown(the_removal_of_a_majority_is_recorded, stop),
        cmocka_unit_test_teardown(a_late_deletion_that_is_dropped_is_recorded, stop)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
