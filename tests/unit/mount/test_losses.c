/* The list of losses, and the dropped changes that the file layer adds to it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "fs_calls.h"

static struct loss_list record, pending;
static struct fs *writer, *reader;
static unsigned reports;

static void add(struct loss_list *list, uint64_t id, const char *path)
{
    struct loss like = {.id = id, .cause = "backlog", .member = "m"};
    snprintf(like.reason, sizeof like.reason, "%0190llu", (unsigned long long)id);
    loss_list_add(list, &like, slice_str(path));
}

static void note_loss(void *arg, enum loss_cause cause, struct slice path, const char *reason)
{
    (void)arg, (void)reason;
    assert_int_equal(cause, LOSS_UNPUBLISHED);
    assert_true(slice_equal(path, slice_str("f")));
    reports++;
}

/* Threads 70 to 79 are those of the writer's process. */
static uint32_t process_of(uint32_t thread)
{
    return thread / 10;
}

static int begin(void **state)
{
    (void)state;
    store_open();
    writer = fs_new(
        &(struct fs_config){.face = double_face, .lost = note_loss, .process_of = process_of});
    reader = mount_new();
    reports = 0;
    return 0;
}

static int end(void **state)
{
    (void)state;
    store.put_fails = TOYSTORE_OK;
    loss_list_clear(&record);
    loss_list_clear(&pending);
    return end_both(writer, reader);
}

static void a_loss_that_grows_outlasts_the_acknowledgement_of_its_listing(void **state)
{
    (void)state;
    add(&pending, 1, "a");
    assert_true(loss_list_merge(&record, &pending));
    assert_false(loss_list_merge(&record, &pending));
    uint64_t listed = record.last_number;
    add(&pending, 1, "b");
    loss_list_subtract(&pending, &record);
    assert_true(loss_list_merge(&record, &pending));
    assert_int_equal(loss_list_acknowledge(&record, listed), 0);
    assert_int_equal(record.count, 1);
    assert_int_equal(record.items[0].count, 2);
    loss_list_subtract(&pending, &record);
    assert_int_equal(pending.count, 0);
}

static void a_full_list_forgets_paths_but_no_loss(void **state)
{
    char path[300];
    struct buf bytes = {0};
    uint64_t total = 0;
    (void)state;
    for (unsigned id = 1; id <= 100; id++) {
        loss_list_clear(&pending);
        for (unsigned i = 0; i < 50; i++) {
            snprintf(path, sizeof path, "%0250u", i);
            add(&pending, id, path);
        }
        loss_list_merge(&record, &pending);
    }
    loss_list_encode(&record, &bytes);
    assert_true(bytes.size < 32768);
    assert_true(loss_list_decode(buf_slice(&bytes), &record));
    for (size_t i = 0; i < record.count; i++)
        total += record.items[i].count;
    assert_int_equal(total, 100 * 50);
    assert_non_null(loss_next_path(&record.items[record.count - 1], NULL));
    assert_int_equal(loss_list_acknowledge(&record, 100 - LOSSES_MAX), 0);
    assert_false(loss_list_decode(slice_of(buf_slice(&bytes).data, bytes.size - 1), &record));
    assert_int_equal(record.count, 1);
    buf_free(&bytes);
}

static uint64_t write_unpublished(void)
{
    uint64_t handle = open_file(writer, "f", O_WRONLY | O_CREAT);
    assert_int_equal(write_at(writer, handle, 0, "text", 0), 0);
    return handle;
}

static void an_error_that_close_returns_is_not_reported(void **state)
{
    (void)state;
    uint64_t handle = write_unpublished();
    store.put_fails = TOYSTORE_NO_SPACE;
    assert_int_equal(flush(writer, handle), -ENOSPC);
    release(writer, handle);
    assert_int_equal(reports, 0);
}

static void fail_close_by(uint32_t thread)
{
    uint64_t handle = write_unpublished();
    store.put_fails = TOYSTORE_NO_SPACE;
    fs_flush_by(writer, handle, 1, thread, keep, NULL);
    assert_int_equal(ended(), -ENOSPC);
    release(writer, handle);
}

static void an_error_that_another_thread_gets_is_not_reported(void **state)
{
    (void)state;
    fail_close_by(user.pid + 1);
    assert_int_equal(reports, 0);
}

static void an_error_that_only_a_child_gets_is_reported(void **state)
{
    (void)state;
    fail_close_by(user.pid + 10);
    assert_int_equal(reports, 1);
}

static void the_same_error_of_a_redirection_is_reported(void **state)
{
    static uint8_t bytes[50000];
    (void)state;
    uint64_t handle = open_file(writer, "f", O_WRONLY | O_CREAT | O_TRUNC);
    assert_int_equal(flush(writer, handle), 0);
    fs_write(writer, handle, 0, slice_of(bytes, sizeof bytes), 0, user, keep, NULL);
    assert_int_equal(ended(), 0);
    store.put_fails = TOYSTORE_NO_SPACE;
    assert_int_equal(flush(writer, handle), -ENOSPC);
    release(writer, handle);
    assert_int_equal(reports, 1);
}

static void an_unknown_outcome_that_no_call_returns_is_reported(void **state)
{
    (void)state;
    uint64_t handle = write_unpublished();
    store.put_fails = TOYSTORE_INDETERMINATE;
    pass_ms(PUBLISH_DELAY_MS);
    release(writer, handle);
    assert_int_equal(reports, 1);
}

static void changes_that_outlast_their_writer_are_reported_when_they_are_dropped(void **state)
{
    (void)state;
    uint64_t handle = write_unpublished();
    uint64_t other = open_file(writer, "f", O_WRONLY);
    store.put_fails = TOYSTORE_NO_SPACE;
    release(writer, handle);
    assert_int_equal(reports, 0);
    release(writer, other);
    assert_int_equal(reports, 1);
}

static void the_chmod_of_another_process_is_reported_when_it_is_dropped(void **state)
{
    (void)state;
    uint64_t handle = write_unpublished();
    fs_setattr(writer, lookup(writer, "f"), 0, &(struct stat){.st_mode = 0666}, FS_SET_MODE,
               (struct fs_caller){.pid = user.pid + 1}, keep, NULL);
    assert_int_equal(ended(), 0);
    store.put_fails = TOYSTORE_NO_SPACE;
    assert_int_equal(flush(writer, handle), -ENOSPC);
    release(writer, handle);
    assert_int_equal(reports, 1);
}

static void a_log_that_remains_at_the_unmount_is_reported(void **state)
{
    (void)state;
    uint64_t handle = write_unpublished();
    store.put_fails = TOYSTORE_NO_SPACE;
    drain(writer);
    fs_report_unpublished(writer);
    assert_int_equal(reports, 1);
    release(writer, handle);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_loss_that_grows_outlasts_the_acknowledgement_of_its_listing),
        TEST(a_full_list_forgets_paths_but_no_loss),
        TEST(an_error_that_close_returns_is_not_reported),
        TEST(an_error_that_another_thread_gets_is_not_reported),
        TEST(an_error_that_only_a_child_gets_is_reported),
        TEST(the_same_error_of_a_redirection_is_reported),
        TEST(an_unknown_outcome_that_no_call_returns_is_reported),
        TEST(changes_that_outlast_their_writer_are_reported_when_they_are_dropped),
        TEST(the_chmod_of_another_process_is_reported_when_it_is_dropped),
        TEST(a_log_that_remains_at_the_unmount_is_reported)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
