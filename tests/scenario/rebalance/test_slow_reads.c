/* A slow scan shows commits that were made after it was called (core/state/disk.h). */
#include "steps.h"

enum { SCAN_MS = 20000 };

/* A former replica has compared its partition with the new ones, and scans it to delete it. Two
 * replicas die meanwhile, and as a fallback node it acknowledges one of two copies of a put. */
static bool a_former_replica_keeps_a_write_during_its_scan(void)
{
    cluster_partitions(1);
    cluster_keeps_past(false);
    cluster_start(3);
    put_value(0, "old");
    unsigned owners[CLUSTER_MAX], former = 3;
    while (former == 3) {
        unsigned newcomer = cluster_begin();
        RUN_UNTIL(layout_find(view_newest(cluster_core(0)), cluster_id(newcomer)) != NULL);
        for (former = 0; former < 3; former++)
            if (!layout_owns(view_newest(cluster_core(0)), 0, cluster_id(former)))
                break;
    }
    cluster_owners(KEY, owners);
    cluster_slow(METHOD_COMPARE, former, CLUSTER_ANY_NODE, 100);
    RUN_UNTIL(!is_rebalancing(former));
    cluster_slow_reads(former, 0, SCAN_MS);
    cluster_logged(former, "handing over partition");
    RUN_UNTIL(cluster_logged(former, "handing over partition") > 0);
    cluster_slow_reads(former, 0, 0);

    cluster_kill(owners[1]);
    cluster_kill(owners[2]);
    cluster_run_ms(DETECT_MS);
    assert_int_equal(cluster_put(former, KEY, "new"), TOYSTORE_OK);
    cluster_run_ms(SCAN_MS);
    struct entry entry;
    struct record record;
    return cluster_stored(former, KEY, &entry, &record) && record.sloppy_count == 1;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        RULE_TEST(a_former_replica_keeps_a_write_during_its_scan, give_late_page)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
