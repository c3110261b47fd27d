/* A mount stalls between the record of a new file and its name
 * (protocol/delegations.md#late-batches, protocol/checks.md#repairs). A check gives it time to
 * return. If the file is deleted meanwhile, the mount reports that. */
#include "../mounted.h"

#include "core/check/check.h"
#include "core/losses/losses.h"
#include "core/sweep/session_grace_period.h"
#include "wire/hard_link_list.h"

#include <stdio.h>
#include <stdlib.h>

enum { FILE_SIZE = 40000, RETIREMENT_MS = 15000 };

static struct mounted *writer, *other;
static unsigned writer_node;
static char content[FILE_SIZE + 1];

/* What the last check has found of the file. */
static struct {
    char key[PART_KEY_SIZE_MAX], mount[NAME_SIZE_MAX + 1];
    uint64_t grace_s;
    bool is_damage, has_version;
} found;

static void start(bool delegates)
{
    memset(content, 'x', FILE_SIZE);
    cluster_start(3);
    writer_node = cluster_join_client();
    mounted_delegate(delegates);
    writer = mounted_new(writer_node);
    mounted_delegate(false);
    other = mounted_new(cluster_join_client());
    cluster_run_ms(10000);
    assert_int_equal(mounted_mkdir(writer, "/tree"), 0);
    cluster_run_ms(50);
}

static int pause_with_backlog(void **state)
{
    (void)state;
    start(true);
    mounted_create(writer, "/tree/file", content);
    for (unsigned node = 0; node < 3; node++) /* which drops a batch that is on its way */
        cluster_cut(writer_node, node);
    cluster_pause(writer_node);
    return 0;
}

static int stop(void **state)
{
    (void)state;
    mounted_free(writer);
    mounted_free(other);
    cluster_stop();
    return 0;
}

static void check(void)
{
    struct core *core = cluster_core(0);
    const struct check_result *result;
    uint64_t id = check_begin(core, slice_of(NULL, 0), slice_of(NULL, 0));
    for (unsigned ms = 0; (result = check_result(core, id)) == NULL; ms += 100) {
        assert_in_range(ms, 0, 60000);
        cluster_run_ms(100);
    }
    assert_int_equal(result->summary.problem.size, 0);
    assert_int_equal(result->finding_count, 1);
    const struct check_finding *file = result->findings;
    assert_int_equal(file->kind, CHECK_UNREACHABLE_FILE);
    snprintf(found.key, sizeof found.key, "%.*s", (int)file->key.size, file->key.data);
    snprintf(found.mount, sizeof found.mount, "%.*s", (int)file->entry.size,
             file->entry.size > 0 ? (const char *)file->entry.data : "");
    found.grace_s = file->have;
    found.is_damage = result->summary.unreachable > 0;
    found.has_version = file->version.sequence != 0;
    check_end(core, id);
}

static void expect_grace(void)
{
    check();
    assert_in_range(found.grace_s, 1, grace_max_us(cluster_core(0)) / 1000000);
    assert_false(found.is_damage);
    assert_false(found.has_version); /* with it, an older command would link the file */
}

static void outlast_grace(void)
{
    cluster_run_ms(RETIREMENT_MS + (unsigned)(grace_max_us(cluster_core(0)) / 1000));
    check();
    assert_int_equal(found.grace_s, 0);
    assert_true(found.is_damage && found.has_version);
}

/* What the deletion of the file's only name, in lost+found, leads to. */
static void delete_record(void)
{
    struct toystore_request put = {.type = TOYSTORE_PUT,
                                   .key = bytes_text(found.key),
                                   .change = TOYSTORE_DELETE,
                                   .exclusive = true};
    assert_int_equal(cluster_call(0, &put)->status, TOYSTORE_OK);
}

static void continue_writer(void)
{
    cluster_heal();
    cluster_continue(writer_node);
    cluster_run_ms(15000);
}

static void a_silent_mount_has_time_to_return(void **state)
{
    (void)state;
    cluster_run_ms(RETIREMENT_MS);
    expect_grace();
    assert_string_equal(found.mount, cluster_core(writer_node)->self.name);
    outlast_grace();
    assert_string_equal(found.mount, cluster_core(writer_node)->self.name);
    continue_writer();
    assert_true(mounted_file_has(other, "/tree/file", content));
    assert_int_equal(losses_of_mount(cluster_core(writer_node)), 0);
}

static void so_has_one_that_the_nodes_have_forgotten(void **state)
{
    (void)state;
    mounted_free(other);
    cluster_end(writer_node + 1);
    for (unsigned node = 0; node < 3; node++)
        cluster_kill(node);
    for (unsigned node = 0; node < 3; node++)
        cluster_restart(node);
    cluster_run_ms(3000);
    expect_grace();
    assert_string_equal(found.mount, "");
    continue_writer();
    other = mounted_new(cluster_join_client());
    assert_true(mounted_file_has(other, "/tree/file", content));
}

static void a_mount_that_has_ended_has_no_such_time(void **state)
{
    (void)state;
    start(false);
    mounted_create(writer, "/file", content);
    mounted_free(writer);
    cluster_end(writer_node);
    writer = mounted_new(0);
    struct toystore_request put = {
        .type = TOYSTORE_PUT, .key = bytes_text("file"), .change = TOYSTORE_DELETE};
    assert_int_equal(cluster_call(0, &put)->status, TOYSTORE_OK);
    cluster_run_ms(3000);
    check();
    assert_true(found.is_damage && found.has_version);
}

static void a_late_batch_reports_a_deleted_file(void **state)
{
    (void)state;
    outlast_grace();
    delete_record();
    continue_writer();
    struct loss_list *losses = base_alloc(sizeof *losses);
    const struct toystore_result *record = cluster_get(0, KEY_LOSSES);
    assert_int_equal(record->status, TOYSTORE_OK);
    assert_true(loss_list_decode(slice_public(record->versions[0].value), losses));
    assert_int_equal(losses->count, 1);
    assert_string_equal(loss_next_path(losses->items, NULL), "tree/file");
    loss_list_clear(losses);
    free(losses);
}

/* The deletion in lost+found has read both names, and is about to delete this version. */
static void a_late_batch_stops_a_deletion_in_progress(void **state)
{
    (void)state;
    struct arena arena = {0};
    struct file_names names;
    struct buf value = {0};
    outlast_grace();
    struct toystore_version record = cluster_get(0, found.key)->versions[0];
    assert_int_equal(file_names_open(&arena, slice_public(record.value), &names), 0);
    assert_int_equal(file_names_add(&names, slice_str("lost+found/file")), 0);
    file_names_encode(&value, slice_public(record.value), &names);
    struct toystore_request put = put_request_of(found.key, "");
    put.kind = record.kind;
    put.attributes = record.attributes;
    put.value = slice_to_public(buf_slice(&value));
    put.exclusive = true;
    const struct toystore_result *result = cluster_call(0, &put);
    assert_int_equal(result->status, TOYSTORE_OK);
    struct toystore_op linked = result->op;
    continue_writer();
    assert_int_not_equal(cluster_get(0, found.key)->versions[0].op.sequence, 0);
    assert_memory_not_equal(cluster_get(0, found.key)->versions[0].op.session, linked.session,
                            SESSION_SIZE);
    assert_true(mounted_file_has(other, "/tree/file", content));
    buf_free(&value);
    arena_free(&arena);
}

struct closing {
    bool is_done;
    int error;
};

static void closing_on_answer(void *arg, const struct fs_answer *answer)
{
    *(struct closing *)arg = (struct closing){true, answer->error};
}

/* Returns the result of a close that stalls after the put of the record. */
static int close_with_stall(bool deletes)
{
    struct closing closing = {0};
    uint64_t handle;
    start(false);
    assert_int_equal(mounted_open(writer, "/tree/file", O_WRONLY | O_CREAT, &handle), 0);
    assert_int_equal(mounted_write(writer, handle, content), 0);
    mounted_stall(writer, KEY_FILES);
    fs_flush_by(mounted_fs(writer), handle, handle, 0, closing_on_answer, &closing);
    mounted_await_stall(writer);
    cluster_pause(writer_node);
    outlast_grace();
    if (deletes)
        delete_record();
    continue_writer();
    mounted_resume(writer);
    cluster_run_until(&closing.is_done, 30000);
    mounted_close(writer, handle);
    return closing.error;
}

static void a_stalled_close_succeeds(void **state)
{
    (void)state;
    assert_int_equal(close_with_stall(false), 0);
    assert_true(mounted_file_has(other, "/tree/file", content));
}

static void a_stalled_close_of_a_deleted_file_fails(void **state)
{
    (void)state;
    assert_int_equal(close_with_stall(true), -EIO);
    assert_int_equal(mounted_stat(other, "/tree/file"), -ENOENT);
}

#define PAUSED_TEST(name) cmocka_unit_test_setup_teardown(name, pause_with_backlog, stop)

int main(void)
{
    const struct CMUnitTest tests[] = {
        PAUSED_TEST(a_silent_mount_has_time_to_return),
        PAUSED_TEST(so_has_one_that_the_nodes_have_forgotten),
        cmocka_unit_test_teardown(a_mount_that_has_ended_has_no_such_time, stop),
        PAUSED_TEST(a_late_batch_reports_a_deleted_file),
        PAUSED_TEST(a_late_batch_stops_a_deletion_in_progress),
        cmocka_unit_test_teardown(a_stalled_close_succeeds, stop),
        cmocka_unit_test_teardown(a_stalled_close_of_a_deleted_file_fails, stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
