/* Open files that keep their data while another process deletes or replaces them
 * (protocol/open-files.md#announcing), on the fake store: which garbage stays, when it goes, and
 * what that costs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "fs_calls.h"

#include "fs/core/open/open_file_announcer.h"
#include "fs/core/open/cluster_open_files.h"
#include "fs/core/requests/garbage_collector.h"

enum { MIB = 1 << 20, SIZE = 3 * MIB, ONE_CHUNK = 33 << 10, FREED_MS = 15000, LONG_MS = 300000 };

struct process {
    uint8_t session;
    struct store_face face;
    struct fs *fs;
    size_t requests; /* for keys below KEY_RECLAIM */
};

static struct process holder, deleter, node;
static struct garbage_collector *collector;
static uint8_t old_data[SIZE], new_data[SIZE];
static char logged[400];

static int counting_submit(void *arg, const struct toystore_request *request,
                           toystore_done_fn *done, void *done_arg)
{
    struct process *process = arg;
    process->requests += key_has_prefix(slice_from(request->key), KEY_RECLAIM);
    return submit_of_its_own(&process->session, request, done, done_arg);
}

static void keep_line(void *arg, int level, const char *line)
{
    (void)arg;
    (void)level;
    snprintf(logged, sizeof logged, "%s", line);
}

static void process_start(struct process *process, uint8_t session, bool fixes_versions)
{
    *process = (struct process){.session = session};
    process->face = face_of_its_own(&process->session);
    process->face.submit = counting_submit;
    process->face.announcer = announcer_new(&process->face);
    process->face.census = open_census_new(&process->face);
    process->fs = fs_new(&(struct fs_config){
        .face = process->face, .fixes_versions = fixes_versions, .log = keep_line});
}

static void process_end(struct process *process)
{
    drain(process->fs);
    fs_free(process->fs);
    open_census_free(process->face.census);
    announcer_free(process->face.announcer);
}

static bool is_first(void *arg)
{
    (void)arg;
    return true;
}

static bool is_alive(void *arg, const struct session *session)
{
    (void)arg;
    return session->bytes[0] != store.ended;
}

static int begin(void **state)
{
    (void)state;
    store_open();
    store.protocol = PROTOCOL_OPEN_FILES;
    logged[0] = '\0';
    process_start(&holder, 1, false);
    process_start(&deleter, 2, false);
    process_start(&node, 3, false);
    collector =
        garbage_collector_new(&node.face, (struct collector_node){is_first, is_alive, NULL});
    fill(old_data, SIZE, 1);
    fill(new_data, SIZE, 1000);
    write_large(deleter.fs, "f", old_data, SIZE);
    return 0;
}

static int finish(void **state)
{
    (void)state;
    let_all_go();
    process_end(&holder);
    process_end(&deleter);
    garbage_collector_free(collector);
    process_end(&node);
    store_close();
    return 0;
}

static void remove_file(const char *name)
{
    fs_unlink(deleter.fs, FS_ROOT, name, keep, NULL);
    assert_int_equal(ended(), 0);
}

static void overwrite(uint64_t offset)
{
    uint64_t handle = open_file(deleter.fs, "f", O_WRONLY);
    fs_write(deleter.fs, handle, offset, slice_of(new_data + offset, MIB), 0, user, keep, NULL);
    assert_int_equal(ended(), 0);
    assert_int_equal(flush(deleter.fs, handle), 0);
    release(deleter.fs, handle);
}

/* Returns the result of a read, which must return the bytes of `data` if it succeeds. */
static int read_at(uint64_t handle, uint64_t offset, const uint8_t *data)
{
    fs_read(holder.fs, handle, offset, 1000, keep, NULL);
    for (unsigned waited = 0; !last.given && waited < 100; waited++)
        pass_ms(100);
    int error = ended();
    if (error == 0) {
        assert_int_equal(last.size, 1000);
        assert_memory_equal(last.bytes, data + offset, 1000);
    }
    return error;
}

static uint64_t kept_bytes(void)
{
    uint64_t bytes;
    assert_true(garbage_collector_kept_bytes(collector, &bytes));
    return bytes;
}

static void close_and_expect_chunks(uint64_t handle, size_t count)
{
    release(holder.fs, handle);
    pass_ms(FREED_MS);
    assert_int_equal(count_of(CHUNKS_ROOM), count);
    assert_int_equal(count_of(KEY_GARBAGE_LISTS), 0);
    assert_int_equal(count_of(KEY_OPEN_LISTS), 0);
    assert_int_equal(kept_bytes(), 0);
}

/* ---- what stays ---- */

static void a_deleted_file_stays_until_its_close(void **state)
{
    (void)state;
    uint64_t handle = open_file(holder.fs, "f", O_RDONLY);
    remove_file("f");
    pass_ms(LONG_MS);
    assert_int_equal(count_of(FILES_ROOM), 0);
    assert_int_equal(kept_bytes(), SIZE);
    assert_int_equal(read_at(handle, 2 * (uint64_t)MIB, old_data), 0);
    close_and_expect_chunks(handle, 0);
}

static void a_deleted_file_can_be_opened_through_proc(void **state)
{
    (void)state;
    uint64_t handle = open_file(holder.fs, "f", O_RDONLY), inode = lookup(holder.fs, "f");
    remove_file("f");
    pass_ms(FREED_MS);
    fs_open(holder.fs, inode, O_RDONLY, user, keep, NULL);
    assert_int_equal(ended(), -ESTALE); /* an open by path would now find no file */
    fs_open(holder.fs, inode, O_RDONLY, user, keep, NULL);
    assert_int_equal(ended(), 0);
    uint64_t second = last.answer.handle;
    release(holder.fs, handle);
    pass_ms(LONG_MS);
    assert_int_equal(read_at(second, 0, old_data), 0);
    close_and_expect_chunks(second, 0);
}

static void a_process_that_ends_does_not_shorten_the_grace_period(void **state)
{
    (void)state;
    bool is_drained = false;
    uint64_t handle = open_file(holder.fs, "f", O_RDONLY);
    remove_file("f");
    fs_drain(deleter.fs, note_drained, &is_drained);
    pass_ms(100);
    assert_true(is_drained);
    pass_ms(LONG_MS);
    assert_int_equal(read_at(handle, 0, old_data), 0);
    close_and_expect_chunks(handle, 0);
}

static void a_mount_keeps_one_replaced_version(void **state)
{
    (void)state;
    size_t chunks = count_of(CHUNKS_ROOM);
    uint64_t handle = open_file(holder.fs, "f", O_RDONLY);
    for (unsigned i = 0; i < 10; i++) {
        write_large(deleter.fs, "f", new_data, SIZE);
        pass_ms(FREED_MS);
    }
    assert_int_equal(count_of(CHUNKS_ROOM), 2 * chunks);
    assert_int_equal(kept_bytes(), SIZE);
    assert_int_equal(read_at(handle, 0, old_data), 0);
    close_and_expect_chunks(handle, chunks);
}

static void a_download_keeps_its_version_through_changes_in_place(void **state)
{
    (void)state;
    process_end(&holder);
    process_start(&holder, 4, true);
    uint64_t handle = open_file(holder.fs, "f", O_RDONLY);
    for (uint64_t offset = 0; offset < SIZE; offset += MIB) {
        overwrite(offset);
        pass_ms(FREED_MS);
    }
    assert_int_equal(read_at(handle, 2 * (uint64_t)MIB, old_data), 0);
    remove_file("f");
    close_and_expect_chunks(handle, 0);
}

static uint64_t open_before_changes_and_deletion(int flags)
{
    uint64_t handle = open_file(holder.fs, "f", flags);
    for (uint64_t offset = 0; offset < SIZE; offset += MIB) {
        overwrite(offset);
        pass_ms(FREED_MS);
    }
    remove_file("f");
    return handle;
}

static void an_outdated_reader_continues_with_the_last_version(void **state)
{
    (void)state;
    uint64_t handle = open_before_changes_and_deletion(O_RDONLY);
    assert_int_equal(read_at(handle, 2 * (uint64_t)MIB, new_data), 0);
    pass_ms(LONG_MS);
    assert_int_equal(read_at(handle, 0, new_data), 0);
    close_and_expect_chunks(handle, 0);
}

static void an_outdated_writer_continues_with_the_last_version(void **state)
{
    (void)state;
    uint64_t handle = open_before_changes_and_deletion(O_RDWR);
    pass_ms(LONG_MS);
    assert_int_equal(write_at(holder.fs, handle, 5, "written", 0), 0);
    assert_int_equal(flush(holder.fs, handle), 0);
    pass_ms(LONG_MS);
    memcpy(new_data + 5, "written", sizeof "written" - 1);
    assert_int_equal(read_at(handle, 0, new_data), 0);
    assert_int_equal(read_at(handle, 2 * (uint64_t)MIB, new_data), 0);
    close_and_expect_chunks(handle, 0);
}

static void the_announcement_wins_after_an_outage(void **state)
{
    (void)state;
    uint64_t handle = open_file(holder.fs, "f", O_RDONLY);
    remove_file("f");
    pass_ms(1000);
    store.put_fails = TOYSTORE_UNAVAILABLE; /* reads still work, as after a restart */
    pass_ms(20000);
    store.put_fails = TOYSTORE_OK;
    pass_ms(LONG_MS);
    assert_int_equal(read_at(handle, 0, old_data), 0);
    close_and_expect_chunks(handle, 0);
}

static void an_unreadable_list_frees_nothing(void **state)
{
    (void)state;
    static const char key[] = KEY_OPEN_LISTS "0700000000000000000000000000000000000000";
    struct toystore_op op;
    size_t chunks = count_of(CHUNKS_ROOM);
    double_put(&(struct toystore_request){.key = bytes_of(slice_str(key)),
                                          .kind = TOYSTORE_INTERNAL,
                                          .value = bytes_of(slice_str("garbled"))},
               &op);
    remove_file("f");
    pass_ms(60000);
    assert_in_range(count_of(CHUNKS_ROOM), chunks, chunks + 1); /* with the last version */
    store.ended = 7;
    pass_ms(LONG_MS);
    assert_int_equal(count_of(CHUNKS_ROOM), 0);
}

static void a_list_that_the_replicas_have_lost_returns(void **state)
{
    (void)state;
    uint64_t handle = open_file(holder.fs, "f", O_RDONLY);
    pass_ms(FREED_MS);
    double_set(&store.versions,
               slice_str(KEY_OPEN_LISTS "0100000000000000000000000000000000000000"), NULL);
    assert_int_equal(count_of(KEY_OPEN_LISTS), 0);
    pass_ms(60000);
    remove_file("f");
    pass_ms(LONG_MS);
    assert_int_equal(read_at(handle, 0, old_data), 0);
    close_and_expect_chunks(handle, 0);
}

/* ---- the end of a session ---- */

static void a_mount_that_was_declared_dead_gets_an_error(void **state)
{
    (void)state;
    write_large(deleter.fs, "g", new_data, SIZE);
    uint64_t lost = open_file(holder.fs, "f", O_RDONLY),
             other = open_file(holder.fs, "g", O_RDONLY);
    remove_file("f");
    pass_ms(FREED_MS);
    store.ended = holder.session;
    pass_ms(FREED_MS);
    assert_int_equal(kept_bytes(), 0);
    holder.session = 5;
    remove_file("g");
    pass_ms(LONG_MS);
    assert_int_equal(read_at(lost, 0, old_data), -ESTALE);
    assert_non_null(strstr(logged, "f: cannot read the open file"));
    assert_non_null(strstr(logged, "declared this process dead"));
    assert_int_equal(read_at(other, 0, new_data), 0);
    release(holder.fs, lost);
    close_and_expect_chunks(other, 0);
}

static void parked_files_outlive_the_session(void **state)
{
    (void)state;
    uint64_t handle = open_file(holder.fs, "f", O_RDONLY);
    remove_file("f");
    announcer_park(holder.face.announcer, (struct toystore_op){.session = {8}});
    assert_true(announcer_is_parking(holder.face.announcer));
    pump();
    assert_false(announcer_is_parking(holder.face.announcer));
    store.ended = holder.session;
    pass_ms(2 * (uint64_t)FREED_MS);
    holder.session = 5;
    announcer_resume(holder.face.announcer);
    pass_ms(FREED_MS);
    assert_int_equal(count_of(KEY_OPEN_LISTS), 1);
    assert_int_equal(read_at(handle, 0, old_data), 0);
    close_and_expect_chunks(handle, 0);
}

static void a_new_collector_knows_no_figure_until_it_has_read_the_lists(void **state)
{
    (void)state;
    uint64_t bytes, handle = open_file(holder.fs, "f", O_RDONLY);
    remove_file("f");
    pass_ms(FREED_MS);
    garbage_collector_free(collector);
    collector =
        garbage_collector_new(&node.face, (struct collector_node){is_first, is_alive, NULL});
    pass_ms(2000);
    assert_false(garbage_collector_kept_bytes(collector, &bytes));
    pass_ms(FREED_MS);
    assert_int_equal(kept_bytes(), SIZE);
    close_and_expect_chunks(handle, 0);
}

static void nothing_is_announced_before_the_protocol_allows_it(void **state)
{
    (void)state;
    store.protocol = PROTOCOL_OPEN_FILES - 1;
    write_large(deleter.fs, "g", new_data, SIZE);
    uint64_t lost = open_file(holder.fs, "f", O_RDONLY),
             other = open_file(holder.fs, "g", O_RDONLY);
    remove_file("f");
    pass_ms(FREED_MS);
    assert_int_equal(holder.requests + deleter.requests + node.requests, 0);
    assert_int_equal(read_at(lost, 0, old_data), -ESTALE);
    assert_non_null(strstr(logged, "toystore upgrade"));
    store.protocol = PROTOCOL_OPEN_FILES;
    remove_file("g");
    pass_ms(LONG_MS);
    assert_int_equal(read_at(other, 0, new_data), 0);
    release(holder.fs, lost);
    close_and_expect_chunks(other, 0);
}

/* ---- cost ---- */

static const char *name_of(size_t number)
{
    static char name[24];
    snprintf(name, sizeof name, "f%zu", number);
    return name;
}

static void a_short_open_costs_no_request(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 20; i++) {
        uint64_t handle = open_file(holder.fs, "f", O_RDONLY);
        pass_ms(ANNOUNCE_AFTER_MS - 1);
        release(holder.fs, handle);
    }
    pass_ms(LONG_MS);
    assert_int_equal(holder.requests, 0);
}

static void many_open_files_cost_few_requests(void **state)
{
    (void)state;
    enum { COUNT = 2 * OPEN_LIST_MAX + 100 };
    static uint64_t handles[COUNT];
    for (size_t i = 0; i < COUNT; i++) {
        write_large(deleter.fs, name_of(i), old_data, ONE_CHUNK);
        handles[i] = open_file(holder.fs, name_of(i), O_RDONLY);
    }
    pass_ms(FREED_MS);
    assert_in_range(holder.requests, 3, 6); /* three lists, in at most two ticks */
    holder.requests = 0;
    uint64_t began_ns = store.now_ns;
    for (size_t i = 0; i < COUNT; i++)
        remove_file(name_of(i));
    pass_ms(LONG_MS);
    assert_int_equal(kept_bytes(), (uint64_t)COUNT * ONE_CHUNK);
    for (size_t i = 0; i < COUNT; i++)
        assert_int_equal(read_at(handles[i], 0, old_data), 0);
    assert_in_range(holder.requests, 1, (store.now_ns - began_ns) / 60000000000 + 1);
    assert_in_range(deleter.requests, 1, 40);
    holder.requests = 0;
    for (size_t i = 1; i < COUNT; i++)
        release(holder.fs, handles[i]);
    remove_file("f");
    close_and_expect_chunks(handles[0], 0);
    assert_in_range(holder.requests, 3, 7);
}

static void a_file_that_keeps_changing_is_announced_once(void **state)
{
    (void)state;
    uint64_t handle = open_file(holder.fs, "f", O_RDWR);
    for (unsigned i = 0; i < 100; i++) {
        assert_int_equal(write_at(holder.fs, handle, i, "x", 0), 0);
        assert_int_equal(flush(holder.fs, handle), 0);
        pass_ms(300);
    }
    assert_int_equal(holder.requests, 1);
    release(holder.fs, handle);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, finish)
    const struct CMUnitTest tests[] = {
        TEST(a_deleted_file_stays_until_its_close),
        TEST(a_deleted_file_can_be_opened_through_proc),
        TEST(a_process_that_ends_does_not_shorten_the_grace_period),
        TEST(a_mount_keeps_one_replaced_version),
        TEST(a_download_keeps_its_version_through_changes_in_place),
        TEST(an_outdated_reader_continues_with_the_last_version),
        TEST(an_outdated_writer_continues_with_the_last_version),
        TEST(the_announcement_wins_after_an_outage),
        TEST(an_unreadable_list_frees_nothing),
        TEST(a_list_that_the_replicas_have_lost_returns),
        TEST(a_mount_that_was_declared_dead_gets_an_error),
        TEST(parked_files_outlive_the_session),
        TEST(a_new_collector_knows_no_figure_until_it_has_read_the_lists),
        TEST(nothing_is_announced_before_the_protocol_allows_it),
        TEST(a_short_open_costs_no_request),
        TEST(many_open_files_cost_few_requests),
        TEST(a_file_that_keeps_changing_is_announced_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
