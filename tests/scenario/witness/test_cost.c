/* What a witness costs while both data nodes are up: no time, however far away it is, and few
 * bytes. */
#include "../mounted.h"
#include "witnessed.h"

#include <stdio.h>

enum { FAR_US = 20000, FILES = 24, LARGE_MIB = 400, MIB = 1 << 20 };

static struct mounted *writer, *reader;
static unsigned reader_node;

static int start(void **state)
{
    (void)state;
    start_witnessed();
    writer = mounted_new(cluster_join_client());
    reader_node = cluster_join_client();
    reader = mounted_new(reader_node);
    return 0;
}

static int stop(void **state)
{
    (void)state;
    cluster_run_ms(5000);
    mounted_free(writer);
    mounted_free(reader);
    cluster_stop();
    return 0;
}

static void write_file(const char *path, size_t size, unsigned count)
{
    uint64_t handle;
    struct slice data = slice_public(noise(size));
    assert_int_equal(mounted_open(writer, path, O_CREAT | O_WRONLY, &handle), 0);
    for (unsigned i = 0; i < count; i++)
        assert_int_equal(mounted_pwrite(writer, handle, i * size, data), 0);
    assert_int_equal(mounted_fsync(writer, handle), 0);
    assert_int_equal(mounted_close(writer, handle), 0);
}

static void read_file(const char *path, size_t size)
{
    uint64_t handle;
    assert_int_equal(mounted_open(reader, path, O_RDONLY, &handle), 0);
    assert_true(mounted_has(reader, handle, 0, slice_public(noise(size))));
    assert_int_equal(mounted_close(reader, handle), 0);
}

static void assert_near(const char *what, uint64_t *begun_us)
{
    if (cluster_now_us() - *begun_us >= FAR_US)
        fail_msg("%s took %u ms", what, ms_since(*begun_us));
    *begun_us = cluster_now_us();
}

static void a_distant_witness_slows_nothing(void **state)
{
    (void)state;
    cluster_far(W, FAR_US);
    mounted_create(writer, "/first", "connects");
    assert_true(mounted_file_has(reader, "/first", "connects"));
    cluster_run_ms(5000);
    for (unsigned i = 0; i < FILES; i++) {
        char directory[20], path[40];
        size_t size = i % 2 == 0 ? 1000 : 200000;
        snprintf(directory, sizeof directory, "/d%u", i);
        snprintf(path, sizeof path, "%s/file", directory);
        uint64_t begun_us = cluster_now_us();
        assert_int_equal(mounted_mkdir(writer, directory), 0);
        assert_near("mkdir", &begun_us);
        write_file(path, size, 1);
        assert_near("a write", &begun_us);
        read_file(path, size);
        assert_near("a read", &begun_us);
        struct toystore_request list = {.type = TOYSTORE_LIST, .key = bytes_text("")};
        assert_int_equal(cluster_call(reader_node, &list)->status, TOYSTORE_OK);
        assert_near("a listing", &begun_us);
        assert_int_equal(mounted_unlink(writer, path), 0);
        assert_near("unlink", &begun_us);
    }
}

static void a_large_file_sends_the_witness_little(void **state)
{
    (void)state;
    cluster_received_bytes(W);
    write_file("/large", MIB, LARGE_MIB);
    cluster_run_ms(1000);
    size_t bytes = cluster_received_bytes(W);
    print_message("the witness received %zu KiB for %d MiB\n", bytes >> 10, LARGE_MIB);
    assert_in_range(bytes, 1, MIB);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_distant_witness_slows_nothing, start, stop),
        cmocka_unit_test_setup_teardown(a_large_file_sends_the_witness_little, start, stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
