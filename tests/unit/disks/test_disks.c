/* The body store on several disks: new, failing, absent, foreign and drained ones. */
#include "fixture.h"

#include "io/store/stores.h"

enum { COUNT = 40 };

static size_t count_readable(void)
{
    size_t count = 0;
    for (unsigned i = 0; i < COUNT; i++)
        count += load(i) == 0;
    return count;
}

static int no_row(void *arg, struct slice key, struct slice value)
{
    (void)arg, (void)key, (void)value;
    return -EEXIST;
}

static void nothing_is_written_before_it_is_allowed(void **state)
{
    (void)state;
    assert_int_equal(open_packs("a"), 0);
    assert_int_equal(commit(BODY_REMOVE, 1, 0), 0);
    assert_int_equal(load(1), -ENOENT);
    call(BODY_SCRUB, "", 0);
    tick();
    assert_int_equal(index_walk(fixture.store, ROCKSDB_BODY_INDEX, slice_of(NULL, 0), no_row, NULL),
                     0);
    stop();
    assert_true(shell("test -z \"$(ls -A a)\" && test ! -e data/packs"));
}

static void a_new_disk_that_is_unmounted_before_its_first_use_is_absent(void **state)
{
    (void)state;
    assert_true(shell("mkdir a && touch a.unmounted"));
    start("ab");
    put_range(COUNT, 0);
    assert_int_equal(disk_report("a")->state, DISK_ABSENT);
    assert_true(shell("test -z \"$(ls -A a)\" && rm a.unmounted"));
    tick();
    assert_int_equal(disk_report("a")->state, DISK_OK);
    assert_true(shell("test -s a/DISK"));
}

static void bodies_go_to_disks_in_proportion_to_free_space(void **state)
{
    uint64_t ticket;
    unsigned on_first = 0;
    (void)state;
    start("ab");
    struct packs *packs = container_of(fixture.bodies, struct packs, bodies);
    for (unsigned i = 0; i < 400; i++) {
        packs->disks[1]->space.available = 1ULL << 40;
        packs->disks[2]->space.available = 3ULL << 40;
        put(i % COUNT, 0);
        on_first += place_of(i % COUNT).disk == packs->disks[1]->number;
    }
    assert_in_range(on_first, 60, 140);
    assert_true(shell("test ! -e data/packs"));
    packs_allow(fixture.bodies, fixture.node_id, 1ULL << 60);
    assert_int_equal(stage(1, 0, &ticket), -ENOSPC);
}

static void only_a_conversion_may_use_the_reserve(void **state)
{
    uint64_t ticket;
    (void)state;
    start("a");
    packs_allow(fixture.bodies, fixture.node_id, 2 * disk_report("a")->free);
    assert_int_equal(stage(1, BODY_BACKGROUND, &ticket), -ENOSPC);
    put(1, BODY_BACKGROUND | BODY_DURABLE | BODY_REPLACES);
    assert_int_equal(place_of(1).disk, DATA_DISK);
}

static void a_failing_disk_fails_no_write(void **state)
{
    static const char *const faults[] = {"write 5 /a/", "write 28 /a/", "sync 5 /a/", "all 5 /a/"};
    (void)state;
    start("ab");
    for (size_t i = 0; i < ARRAY_COUNT(faults); i++) {
        fault(faults[i]);
        put_range(COUNT, BODY_DURABLE);
        assert_int_equal(disk_report("b")->bodies, COUNT);
        tick();
        assert_int_equal(disk_report("a")->state, i == 1 ? DISK_OK : DISK_ABSENT);
        fault("");
        tick();
        tick();
        assert_int_equal(disk_report("a")->state, DISK_OK);
    }
}

/* Only the packs fail here, and the trial writes pass, as on a thin pool with reused blocks. */
static void a_disk_that_has_lost_a_write_gets_no_unsynced_body(void **state)
{
    (void)state;
    start("ab");
    fault("writeback 5 /a/packs/0");
    put_range(COUNT, BODY_DURABLE);
    assert_int_equal(disk_report("a")->write_error, -EIO);
    struct disk *disk = container_of(fixture.bodies, struct packs, bodies)->disks[1];
    disk->write_health.error_ms -= RECOVERY_TICKS * packs_tick_ms(fixture.bodies);
    tick();
    assert_int_equal(disk_report("a")->write_error, 0);
    put_range(COUNT, 0);
    assert_int_equal(disk_report("a")->bodies, 0);
    assert_int_equal(disk_report("a")->write_error, -EIO);
    assert_int_equal(count_readable(), COUNT);
}

static void a_hung_disk_holds_up_one_write_only(void **state)
{
    (void)state;
    start("ab");
    put_range(COUNT, 0);
    fault("hang 1 /a/");
    put_range(COUNT, BODY_DURABLE);
    assert_int_equal(disk_report("b")->bodies, COUNT);
    assert_int_equal(count_readable(), COUNT);
    fault("");
    tick();
    assert_true(shell("test -z \"$(ls a/packs)\""));
}

static void a_disk_that_fails_writes_is_still_read(void **state)
{
    uint64_t ticket;
    (void)state;
    start("a");
    put_range(COUNT, 0);
    fault("write 30 /a/");
    assert_int_equal(stage(COUNT, 0, &ticket), -EIO);
    tick();
    assert_int_equal(disk_report("a")->state, DISK_ABSENT);
    assert_int_equal(count_readable(), COUNT);
    fault("");
    put(COUNT, 0); /* without a tick */
}

static void an_unmounted_disk_is_absent_then_failed_and_returns(void **state)
{
    (void)state;
    fixture.probe_interval_ms = 1000000;
    start("ab");
    put_range(COUNT, 0);
    uint64_t share = disk_report("a")->bodies;
    for (int running = 0; running < 2; running++) {
        if (!running)
            stop();
        assert_true(shell("mv a away && mkdir a"));
        if (!running)
            start("ab");
        tick();
        assert_int_equal(disk_report("a")->state, DISK_ABSENT);
        assert_int_equal(report()->missing, share);
        assert_int_equal(count_listed(), 0);
        assert_int_equal(count_readable(), COUNT - share);
        for (unsigned i = COUNT; i < 2 * COUNT; i++)
            put(i, 0);
        container_of(fixture.bodies, struct packs, bodies)->probe_interval_ms = 0;
        tick();
        assert_int_equal(disk_report("a")->state, DISK_FAILED);
        assert_int_equal(count_listed(), share);
        assert_true(shell("rmdir a && mv away a")); /* so nothing was written there */
        container_of(fixture.bodies, struct packs, bodies)->probe_interval_ms = 1000000;
        tick();
        assert_int_equal(count_readable(), COUNT);
        assert_int_equal(report()->missing + report()->corrupt + count_listed(), 0);
    }
}

static void what_is_freed_on_an_absent_disk_goes_when_it_returns(void **state)
{
    (void)state;
    start("a");
    put_range(2, BODY_DURABLE);
    struct place place = place_of(0);
    assert_true(shell("mv a away"));
    tick();
    assert_int_equal(commit(BODY_REMOVE, 0, 0), 0);
    sync_store();
    assert_int_equal(packs_purged(fixture.bodies, UINT64_MAX), -EIO);
    stop();
    assert_true(shell("mv away a"));
    start("a");
    tick();
    assert_false(is_on_disk(0, &place));
    assert_int_equal(packs_purged(fixture.bodies, UINT64_MAX), 0);
}

static void a_new_disk_takes_an_old_path(void **state)
{
    (void)state;
    start("a");
    put_range(COUNT, 0);
    stop();
    assert_true(shell("mv a old && mkdir a && touch a/NEW"));
    for (int starts = 0; starts < 2; starts++) {
        start("a");
        tick();
        assert_int_equal(
            (report()->disks[0].state == DISK_OK) + (report()->disks[1].state == DISK_OK), 1);
        assert_int_equal(count_listed(), COUNT);
        assert_int_equal(report()->disk_count, 2);
        stop();
    }
    start("a");
    put_range(COUNT, 0);
    assert_int_equal(report()->disk_count, 1);
    assert_int_equal(report()->missing, 0);
    assert_true(shell("test ! -e a/NEW && test -s a/DISK"));
}

static void disks_are_known_by_their_file_and_not_their_path(void **state)
{
    (void)state;
    start("ab");
    put_range(COUNT, 0);
    stop();
    assert_true(shell("mv a x && mv b a && mv x b"));
    start("ab");
    assert_int_equal(count_readable(), COUNT);
    stop();
    assert_true(shell("mv a c"));
    start("bc");
    assert_int_equal(count_readable(), COUNT);
    assert_int_equal(report()->disk_count, 2);
    uint64_t share = disk_report("c")->bodies;
    stop();
    assert_true(shell("mv c away"));
    start("b");
    assert_int_equal(disk_report("c")->state, DISK_FAILED);
    assert_int_equal(count_listed(), share);
}

static void a_dropped_disk_is_drained_without_being_written(void **state)
{
    (void)state;
    start("ab");
    put_range(COUNT, 0);
    stop();
    assert_true(shell("cp -a a copy"));
    fixture.reserve = 1ULL << 60; /* nothing can move */
    start("b");
    assert_int_equal(disk_report("a")->state, DISK_DRAINING);
    assert_int_equal(count_readable(), COUNT);
    assert_int_equal(count_listed() + report()->missing, 0);
    stop();
    start("ab");
    assert_int_equal(disk_report("a")->state, DISK_OK);
    stop();
    fixture.reserve = 0;
    start("b");
    assert_int_equal(disk_report("a")->state, DISK_DRAINING); /* until the moves are durable */
    for (int i = 0; report()->disk_count > 1; i++) {
        assert_true(i < 10);
        tick();
    }
    assert_true(shell("diff -r a copy && rm -r a"));
    assert_int_equal(count_readable(), COUNT);
}

static void wrong_directories_are_refused(void **state)
{
    (void)state;
    start("a");
    put(0, 0);
    stop();
    assert_true(shell("cp -a a b && mkdir c && touch c/photo && touch d && ln -s a e"));
    for (const char *const *disks = (const char *const[]){"ab", "ac", "ad", "ae", NULL};
         *disks != NULL; disks++)
        assert_true(open_packs(*disks) < 0);
    assert_true(shell("rm -r data && mkdir data"));
    fixture.node_id = 0;
    assert_int_equal(open_packs("a"), -EPROTO);
    assert_non_null(strstr(fixture.error, "node \"node\" (id 000000000000004d) of the cluster"));
}

static void drain(const char *name)
{
    for (int i = 0; disk_report(name)->state != DISK_DRAINED; i++) {
        assert_true(i < 10);
        tick();
    }
}

static void a_drain_survives_a_crash(void **state)
{
    (void)state;
    start("");
    put_range(COUNT, 0);
    assert_int_equal(call(BODY_DRAIN, "data", 0), -ENOSPC);
    stop();
    start("ab");
    assert_int_equal(count_readable(), COUNT);
    assert_int_equal(call(BODY_DRAIN, "c", 0), -ENOENT);
    assert_int_equal(call(BODY_DRAIN, "data", 0), 0);
    crash();
    start("ab");
    drain("data");
    assert_int_equal(call(BODY_DRAIN, "a/", 0), 0);
    assert_int_equal(commit(BODY_REMOVE, 0, 0), 0); /* while it may be moving */
    drain("a");
    put(COUNT, 0);
    assert_true(shell("test -z \"$(find data/packs a/packs -type f)\""));
    assert_int_equal(disk_report("b")->bodies, COUNT);
    assert_int_equal(count_readable(), COUNT - 1);
    assert_true(shell("touch a/NEW"));
    tick();
    assert_int_equal(disk_report("a")->state, DISK_OK);
}

static void a_drain_moves_only_in_the_steps_that_it_is_given(void **state)
{
    (void)state;
    start("a");
    put_range(COUNT, 0);
    stop();
    start("ab");
    assert_int_equal(call(BODY_DRAIN, "a", 0), 0);
    settle();
    assert_int_equal(disk_report("a")->bodies, COUNT);
    assert_int_equal(continue_drains(), 0);
    settle();
    assert_in_range(disk_report("a")->bodies, 1, COUNT - 1);
    drain("a");
    assert_int_equal(continue_drains(), -EAGAIN);
}

static void a_drain_waits_for_an_unreadable_body(void **state)
{
    (void)state;
    start("a");
    put_range(COUNT, 0);
    damage(5);
    stop();
    start("ab");
    assert_int_equal(call(BODY_DRAIN, "a", 0), 0);
    tick();
    tick();
    assert_int_equal(disk_report("a")->state, DISK_DRAINING);
    assert_non_null(strstr(disk_report("a")->problem, "1 chunks are unreadable"));
    assert_int_equal(count_listed(), 1);
    put(5, BODY_BACKGROUND);
    drain("a");
    assert_int_equal(count_readable(), COUNT);
}

static void space_counts_each_file_system_once(void **state)
{
    (void)state;
    start("abc");
    struct packs *packs = container_of(fixture.bodies, struct packs, bodies);
    for (size_t i = 1; i <= 3; i++) {
        packs->disks[i]->device = packs->disks[0]->device + 1 + i / 3;
        packs->disks[i]->space = (struct disk_space){1ULL << 40, (1ULL << 40) + (64 << 20)};
    }
    uint64_t size = 1000, free = 500;
    packs_space(fixture.bodies, &size, &free);
    assert_int_equal(size, 4ULL << 40);
    assert_int_equal(free, 2ULL << 40);
    size = 1000, free = 0; /* the metadata disk is full */
    packs_space(fixture.bodies, &size, &free);
    assert_int_equal(free, 0);
    size = 1 << 30, free = 1 << 20; /* full too, although its share of the disks would be 4 GiB */
    packs_space(fixture.bodies, &size, &free);
    assert_int_equal(free, 1 << 20);
    size = 1ULL << 60, free = 1ULL << 40; /* not full, although that share would be 4 MiB */
    packs_space(fixture.bodies, &size, &free);
    assert_int_equal(free, 1ULL << 40);
}

/* Gives each disk a file system of its own, of 1000 MiB with so many free, until the next probe. */
static struct packs *pretend_free_mib(uint64_t a, uint64_t b, uint64_t c)
{
    struct packs *packs = container_of(fixture.bodies, struct packs, bodies);
    const uint64_t free[] = {a << 20, b << 20, c << 20};
    for (size_t i = 1; i <= 3; i++) {
        packs->disks[i]->device = packs->disks[0]->device + i;
        packs->disks[i]->space = (struct disk_space){(1000 << 20) - free[i - 1], free[i - 1]};
    }
    return packs;
}

static void background_work_stops_before_snapshots_expire(void **state)
{
    uint64_t ticket;
    (void)state;
    start("abc");
    pretend_free_mib(120, 120, 120);
    assert_int_equal(stage(1, BODY_BACKGROUND | BODY_SPARES_SNAPSHOTS, &ticket), -EDQUOT);
    pretend_free_mib(900, 200, 20); /* only an empty disk goes, but its free space goes with it */
    assert_int_equal(call(BODY_DRAIN, "a", 0), -ENOSPC);
    pretend_free_mib(700, 250, 250)->disks[1]->bytes = 300 << 20;
    assert_int_equal(call(BODY_DRAIN, "a", 0), -ENOSPC);
    pretend_free_mib(700, 300, 300);
    assert_int_equal(call(BODY_DRAIN, "a", 0), 0);
}

static void a_drain_spares_no_snapshots_while_history_is_off(void **state)
{
    (void)state;
    start("abc");
    struct packs *packs = pretend_free_mib(700, 100, 100);
    struct slice path = slice_str(packs->disks[1]->path);
    packs->disks[1]->bytes = 110 << 20;
    assert_int_equal(drain_begin(packs, path, 0), -ENOSPC);
    packs->disks[1]->bytes = 30 << 20;
    assert_int_equal(drain_begin(packs, path, BODY_SPARES_SNAPSHOTS), -ENOSPC);
    assert_int_equal(drain_begin(packs, path, 0), 0);
}

static void a_drain_counts_no_space_on_an_absent_disk(void **state)
{
    (void)state;
    start("ab");
    put_range(COUNT, 0);
    assert_true(shell("mv b away"));
    tick();
    assert_int_equal(call(BODY_DRAIN, "a", 0), -ENOSPC);
}

static void a_body_is_measured_on_its_own_device(void **state)
{
    struct body_usage usage;
    struct blob *group = NULL;
    (void)state;
    start("");
    put(0, 0);
    stop();
    start("abc");
    put(7, 0);
    assert_int_equal(commit(BODY_WANT, 1, 0), 0);
    pretend_free_mib(500, 500, 500);
    assert_int_equal(packs_measure(fixture.bodies, key_of(0), &usage, &group), 0);
    assert_int_equal(usage.pools, 1U << SPACE_METADATA);
    assert_int_equal(packs_measure(fixture.bodies, key_of(7), &usage, &group), 0);
    assert_int_equal(usage.pools, 1U << SPACE_BODIES);
    assert_int_equal(usage.bytes, BODY_SIZE);
    assert_int_equal(packs_measure(fixture.bodies, key_of(1), &usage, &group), 0);
    assert_int_equal(usage.bytes, 0);
    assert_int_equal(packs_measure(fixture.bodies, key_of(2), &usage, &group), -ENOENT);
    assert_true(shell("mkdir away && mv a b c away"));
    tick();
    assert_int_equal(packs_measure(fixture.bodies, key_of(7), &usage, &group), 0);
    assert_int_equal(usage.bytes, 0);
}

static void without_holes_a_pack_is_measured_as_a_whole(void **state)
{
    struct body_usage usage;
    struct blob *group = NULL;
    (void)state;
    fault("punch 95");
    start("a");
    put_range(3, 0);
    stop();
    start("a");
    assert_int_equal(packs_measure(fixture.bodies, key_of(0), &usage, &group), 0);
    assert_non_null(group);
    assert_int_equal(usage.keys, 3);
    assert_int_equal(usage.bytes, disk_report("a")->body_bytes);
    blob_unref(&group);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(nothing_is_written_before_it_is_allowed),
        TEST(a_new_disk_that_is_unmounted_before_its_first_use_is_absent),
        TEST(bodies_go_to_disks_in_proportion_to_free_space),
        TEST(only_a_conversion_may_use_the_reserve),
        TEST(a_failing_disk_fails_no_write),
        TEST(a_disk_that_has_lost_a_write_gets_no_unsynced_body),
        TEST(a_hung_disk_holds_up_one_write_only),
        TEST(a_disk_that_fails_writes_is_still_read),
        TEST(an_unmounted_disk_is_absent_then_failed_and_returns),
        TEST(what_is_freed_on_an_absent_disk_goes_when_it_returns),
        TEST(a_new_disk_takes_an_old_path),
        TEST(disks_are_known_by_their_file_and_not_their_path),
        TEST(a_dropped_disk_is_drained_without_being_written),
        TEST(wrong_directories_are_refused),
        TEST(a_drain_survives_a_crash),
        TEST(a_drain_moves_only_in_the_steps_that_it_is_given),
        TEST(a_drain_waits_for_an_unreadable_body),
        TEST(space_counts_each_file_system_once),
        TEST(background_work_stops_before_snapshots_expire),
        TEST(a_drain_spares_no_snapshots_while_history_is_off),
        TEST(a_drain_counts_no_space_on_an_absent_disk),
        TEST(a_body_is_measured_on_its_own_device),
        TEST(without_holes_a_pack_is_measured_as_a_whole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
