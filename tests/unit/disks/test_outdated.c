/* Disks that come back with older contents, and pack files that change under a running node. */
#include "fixture.h"

#include "io/store/stores.h"

enum { OLD = 5, COUNT = 10 };

static struct disk *disk_of(unsigned number)
{
    return disk_by_number(container_of(fixture.bodies, struct packs, bodies),
                          place_of(number).disk);
}

/* Writes COUNT bodies to one pack. The directory "old" has that pack with the first OLD of them. */
static void fill(const char *disks, const char *directory)
{
    start(disks);
    put_range(OLD, BODY_DURABLE);
    assert_true(shell("rm -rf old && cp -a %s/packs old", directory));
    for (unsigned i = OLD; i < COUNT; i++)
        put(i, BODY_DURABLE);
}

static void expect_only_old_bodies(void)
{
    for (unsigned i = COUNT; i-- > 0;)
        assert_int_equal(check(i, BODY_DURABLE), i < OLD ? 0 : -ENODATA);
}

static void start_again_from_nothing(void)
{
    stop();
    assert_true(shell("rm -rf a data && mkdir data"));
}

/* Each turns the pack $new into one that has only the bodies of $old. */
static const char *const rollbacks[] = {
    "rm $new && cp -a $old $new",
    "cp $old $new",
    "truncate -r $old $new",
    "cp -a $new copy && cp $old $new && truncate -r copy $new && touch -r copy $new",
    "n=$(stat -c %s $new) && cp $old $new && yes | head -c $n >>$new && truncate -s $n $new",
};

static void roll_back(const char *directory, const char *how)
{
    /* The pause outlasts the granularity of the kernel's timestamps. */
    assert_true(
        shell("sleep 0.02 && old=old/00000001 new=%s/packs/00000001 && %s", directory, how));
}

static void an_older_pack_confirms_nothing_after_a_start(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(rollbacks); i++) {
        const char *disks = i % 2 == 0 ? "a" : "";
        const char *directory = i % 2 == 0 ? "a" : "data";
        fill(disks, directory);
        stop();
        roll_back(directory, rollbacks[i]);
        assert_int_equal(open_packs(disks), 0); /* no revalidation runs yet */
        assert_int_equal(report()->unverified, COUNT);
        expect_only_old_bodies();
        start_again_from_nothing();
    }
}

static void an_older_pack_confirms_nothing_while_the_node_runs(void **state)
{
    (void)state;
    for (size_t i = 0; i < 2 * ARRAY_COUNT(rollbacks); i++) {
        fill("", "data");
        if (i % 2 == 0) /* the pack is then stable, and otherwise open */
            packs_flush(fixture.bodies);
        roll_back("data", rollbacks[i / 2]);
        expect_only_old_bodies();
        put(COUNT, BODY_DURABLE);
        assert_int_equal(load(COUNT), 0);
        tick();
        tick();
        assert_int_equal(count_listed(), COUNT - OLD);
        assert_int_equal(report()->unverified, 0);
        start_again_from_nothing();
    }
}

static void what_an_older_disk_lacks_is_listed_unasked(void **state)
{
    (void)state;
    fill("a", "a");
    assert_true(shell("mv a newer"));
    tick();
    assert_true(shell("mkdir a && cp newer/DISK a && mv old a/packs"));
    tick();
    assert_int_equal(count_listed(), COUNT - OLD);
    assert_int_equal(disk_report("a")->outdated, COUNT - OLD);
    assert_int_equal(report()->unverified, 0);

    stop();
    assert_true(shell("rm -r a && mv newer a"));
    start("a");
    assert_int_equal(count_listed(), 0);
    assert_int_equal(check(COUNT - 1, BODY_DURABLE), 0);
}

static void a_write_does_not_go_to_a_pack_that_was_moved_away(void **state)
{
    (void)state;
    fill("", "data");
    assert_true(shell("mv data/packs gone"));
    put(COUNT, BODY_DURABLE);
    assert_int_equal(load(COUNT), 0);
    tick();
    assert_int_equal(count_listed(), COUNT);
}

static void a_punch_does_not_hide_a_rollback(void **state)
{
    (void)state;
    fill("a", "a");
    packs_flush(fixture.bodies);
    roll_back("a", rollbacks[3]);
    assert_int_equal(commit(BODY_REMOVE, 0, 0), 0);
    sync_store();
    stop();
    start("a");
    assert_int_equal(count_listed(), COUNT - OLD);
}

static void an_edited_pack_is_read_back_after_a_while(void **state)
{
    (void)state;
    fill("a", "a");
    roll_back("a", rollbacks[3]);
    tick();
    assert_int_equal(report()->unverified, COUNT);
    pack_find(disk_of(0), 1)->revalidation.since_ms -= 60000;
    tick();
    tick();
    assert_int_equal(count_listed(), COUNT - OLD);
}

static int cut_row(void *arg, struct slice key, struct slice value)
{
    struct toystore_write write = {.space = ROCKSDB_BODY_INDEX,
                                   .key = bytes_of(key),
                                   .value = bytes_of(slice_of(value.data, 21))};
    (void)arg;
    return fixture.store->ops->write(fixture.store, &write, 1);
}

static void fill_as_an_earlier_release(void)
{
    const uint8_t kind = ROW_PACK;
    fill("a", "a");
    packs_flush(fixture.bodies);
    settle();
    assert_int_equal(
        index_walk(fixture.store, ROCKSDB_BODY_INDEX, slice_of(&kind, 1), cut_row, NULL), 0);
    crash();
}

static void start_with_a_large_disk(void)
{
    assert_int_equal(open_packs("a"), 0);
    disk_of(0)->revalidated_bytes = 1ULL << 40;
    packs_allow(fixture.bodies, fixture.node_id, 0);
    settle();
}

static void skimming_finds_older_packs_and_reads_little(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(rollbacks); i++) {
        fill_as_an_earlier_release();
        roll_back("a", rollbacks[i]);
        start_with_a_large_disk();
        assert_int_equal(count_listed(), COUNT - OLD);
        start_again_from_nothing();
    }
    fill_as_an_earlier_release();
    roll_back("a", "fallocate -p -o 4096 -l 4096 $new");
    start_with_a_large_disk();
    assert_int_equal(count_listed(), 1);
    start_again_from_nothing();
    fill_as_an_earlier_release();
    fault("read 5 /packs/ 100");
    start_with_a_large_disk();
    assert_int_equal(report()->unverified + report()->missing, 0);
}

static void a_pack_without_a_stamp_is_read_back_once(void **state)
{
    (void)state;
    fill_as_an_earlier_release();
    roll_back("a", rollbacks[4]);
    start("a");
    assert_int_equal(count_listed(), COUNT - OLD);
    tick();
    stop();
    fault("read 5 /packs/");
    start("a");
    assert_int_equal(check(0, BODY_DURABLE), 0);
    assert_int_equal(report()->unverified, 0);
}

static void own_writes_and_punches_cause_no_doubt(void **state)
{
    (void)state;
    start("a");
    fault("read 5 /packs/");
    for (unsigned i = 1; i < 200; i++) {
        put(i, 0);
        assert_int_equal(commit(BODY_REMOVE, i / 2 * 2 - 2, 0), 0);
        packs_synced(fixture.bodies, packs_sync_begins(fixture.bodies)); /* not waited for */
        assert_int_equal(check(i, 0), 0);
    }
    tick();
    stop();
    start("a");
    assert_int_equal(report()->unverified + report()->missing, 0);
}

static void a_copy_that_cannot_be_synced_confirms_nothing(void **state)
{
    (void)state;
    fill("a", "a");
    stop();
    assert_true(shell("cp -a a b && rm -r a && mv b a"));
    fault("sync 5 /packs/");
    start("a");
    assert_int_not_equal(check(0, BODY_DURABLE), 0);
    assert_true(disk_report("a")->has_changed);
    fault("");
    tick();
    assert_false(disk_report("a")->has_changed);
    assert_int_equal(report()->unverified + report()->missing + report()->corrupt, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_older_pack_confirms_nothing_after_a_start),
        TEST(an_older_pack_confirms_nothing_while_the_node_runs),
        TEST(what_an_older_disk_lacks_is_listed_unasked),
        TEST(a_write_does_not_go_to_a_pack_that_was_moved_away),
        TEST(a_punch_does_not_hide_a_rollback),
        TEST(an_edited_pack_is_read_back_after_a_while),
        TEST(skimming_finds_older_packs_and_reads_little),
        TEST(a_pack_without_a_stamp_is_read_back_once),
        TEST(own_writes_and_punches_cause_no_doubt),
        TEST(a_copy_that_cannot_be_synced_confirms_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
