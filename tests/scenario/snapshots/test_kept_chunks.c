/* A chunk that an open file has kept is deleted with the stamp of its file's deletion
 * (protocol/open-files.md#rules). Exactly the snapshots that show the file retain it. */
#include "../mounted.h"
#include "take.h"

#include "core/replica/snapshot_only_data.h"

enum { NODES = 3, FREED_MS = 20000 };

static uint8_t data[100000];

/* Returns the chunks that one replica retains after the close. */
static size_t retained_after_close(bool has_earlier_snapshot, bool collects)
{
    uint64_t handle;
    cluster_start(NODES);
    unsigned now_ms = (unsigned)(core_cluster_us(cluster_core(0)) / 1000 % MINUTE_MS);
    cluster_run_ms(MINUTE_MS - now_ms + 10000); /* no automatic snapshot shows the file */
    struct mounted *mount = mounted_new(0);
    assert_int_equal(mounted_open(mount, "/f", O_RDWR | O_CREAT, &handle), 0);
    assert_int_equal(mounted_pwrite(mount, handle, 0, slice_of(data, sizeof data)), 0);
    assert_int_equal(mounted_fsync(mount, handle), 0);
    if (has_earlier_snapshot)
        take(1, "earlier");
    assert_int_equal(mounted_unlink(mount, "/f"), 0);
    for (unsigned node = 0; collects && node < NODES; node++)
        cluster_core(node)->config.collect_min = 1;
    cluster_run_ms(5 * MINUTE_MS);
    if (!has_earlier_snapshot)
        assert_int_equal(cluster_says(2, "status", "\"tombstones\": 0"), collects);
    take(1, "later");
    assert_int_equal(mounted_close(mount, handle), 0);
    cluster_run_ms(FREED_MS);
    size_t count = retained_chunk_count(cluster_core(2));
    mounted_free(mount);
    cluster_stop();
    return count;
}

static void a_snapshot_after_the_deletion_retains_nothing(void **state)
{
    (void)state;
    assert_int_equal(retained_after_close(false, false), 0);
    assert_int_equal(retained_after_close(false, true), 0);
}

static void a_snapshot_before_the_deletion_retains_the_chunk(void **state)
{
    (void)state;
    assert_int_equal(retained_after_close(true, true), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_snapshot_after_the_deletion_retains_nothing),
        cmocka_unit_test(a_snapshot_before_the_deletion_retains_the_chunk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
