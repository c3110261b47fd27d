/* The requests that the nodes get when a mount removes chunked files, one after the other as
 * `rm -rf` does, after a snapshot. They are counted until the last chunk is deleted. */
#include "../mounted.h"
#include "../snapshots/take.h"

#include "base/prng.h"

#include <stdio.h>

enum { FILES = 1000, FILE_SIZE = 40000, NODES = 3, CLEANUP_MS = 8000 };

static const char *path_of(unsigned number)
{
    static char path[32];
    snprintf(path, sizeof path, "tree/%u", number);
    return path;
}

static void create_files(struct mounted *mounted)
{
    static uint8_t data[FILE_SIZE];
    struct prng prng;
    prng_seed(&prng, 1);
    assert_int_equal(mounted_mkdir(mounted, "tree"), 0);
    for (unsigned i = 0; i < FILES; i++) {
        uint64_t handle;
        prng_bytes(&prng, data, sizeof data);
        assert_int_equal(mounted_open(mounted, path_of(i), O_WRONLY | O_CREAT, &handle), 0);
        assert_int_equal(mounted_pwrite(mounted, handle, 0, slice_of(data, sizeof data)), 0);
        assert_int_equal(mounted_close(mounted, handle), 0);
    }
}

/* Returns the requests since the last call. A replica answers each Sync with an fdatasync. */
static unsigned take_requests(unsigned *ret_syncs)
{
    cluster_sent(METHOD_TOLD);  /* a reply to the mount */
    cluster_sent(METHOD_DELTA); /* also counted as the request that it stands for */
    unsigned all = *ret_syncs = cluster_sent(METHOD_SYNC);
    for (unsigned method = 0; method < METHOD_COUNT; method++)
        all += cluster_sent((enum wire_method)method);
    return all;
}

/* `way_us` is the time of a message, and so sets the rate of the removals. */
static void check_removal(unsigned way_us)
{
    char deleted[48];
    unsigned syncs;
    cluster_keeps_past(true);
    cluster_start(NODES);
    unsigned client = cluster_join_client();
    struct mounted *mounted = mounted_new(client);
    create_files(mounted);
    struct snapshot_request take = {.action = SNAPSHOT_TAKE, .name = slice_str("before")};
    assert_int_equal(snapshot_call(client, take)->status, TOYSTORE_OK);
    cluster_delay(way_us);
    cluster_run_ms(3000);
    take_requests(&syncs);
    for (unsigned i = 0; i < FILES; i++)
        assert_int_equal(mounted_unlink(mounted, path_of(i)), 0);
    assert_int_equal(mounted_rmdir(mounted, "tree"), 0);
    cluster_run_ms(CLEANUP_MS);
    unsigned requests = take_requests(&syncs);
    print_message("%u requests and %u syncs for %u files\n", requests, syncs, FILES);
    snprintf(deleted, sizeof deleted, "\"deleted_chunks_kept\": %u,", FILES);
    for (unsigned node = 0; node < NODES; node++)
        assert_true(cluster_says(node, "status", deleted));
    assert_in_range(requests, 3 * NODES * FILES, 16 * FILES);
    assert_in_range(syncs, 2 * NODES, 3 * FILES / 10);
    mounted_free(mounted);
    cluster_stop();
}

static void a_fast_removal_is_cleaned_up_in_batches(void **state)
{
    (void)state;
    check_removal(CLUSTER_WAY_US);
}

/* The first chunks fall due while names are still being removed. */
static void a_long_removal_is_cleaned_up_in_batches(void **state)
{
    (void)state;
    check_removal(1500);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_fast_removal_is_cleaned_up_in_batches),
        cmocka_unit_test(a_long_removal_is_cleaned_up_in_batches),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
