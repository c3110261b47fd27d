/* An index that is older than the disks: only the data directory is restored from an image. The
 * image knows the bodies below OLD. Those up to NEW were written later, to two packs. */
#include "fixture.h"

enum { OLD = 4, NEW = 12, INTERIM = 20 };

static struct place places[NEW];

static void put_durably(unsigned first, unsigned end)
{
    for (unsigned i = first; i < end; i++)
        put(i, BODY_DURABLE);
    sync_store();
}

static void take_image(void)
{
    assert_true(shell("cp -a data image"));
}

static void swap_in(const char *name, const char *old_name)
{
    assert_true(shell("mv data %s && mv %s data", old_name, name));
}

static void write_and_roll_back(bool image_of_running)
{
    start("a");
    put_durably(0, OLD);
    if (image_of_running)
        take_image();
    else
        stop(), take_image(), start("a");
    put_durably(OLD, (OLD + NEW) / 2);
    stop();
    start("a");
    put_durably((OLD + NEW) / 2, NEW);
    for (unsigned i = 0; i < NEW; i++)
        places[i] = place_of(i);
    stop();
    swap_in("image", "current");
}

static unsigned count_on_disk(void)
{
    unsigned count = 0;
    for (unsigned i = 0; i < NEW; i++)
        count += is_on_disk(i, &places[i]);
    return count;
}

static void try_to_free(void)
{
    tick();
    call(BODY_SCRUB, "", 0);
    for (int i = 0; i < 3; i++)
        tick();
}

static void set_standing(enum index_standing standing)
{
    packs_set_standing(fixture.bodies, standing);
    try_to_free();
}

static void the_newer_directory_can_be_put_back(void **state)
{
    (void)state;
    for (int running = 0; running < 2; running++) {
        write_and_roll_back(running);
        for (unsigned starts = 0; starts < 2; starts++) {
            start("a");
            assert_int_equal(commit(BODY_REMOVE, starts, 0), 0);
            put_durably(INTERIM + starts, INTERIM + starts + 1);
            try_to_free();
            assert_true(report()->keeps_unknown);
            assert_int_equal(count_on_disk(), NEW);
            assert_int_equal(packs_purged(fixture.bodies, UINT64_MAX), -EINPROGRESS);
            crash();
        }
        swap_in("current", "interim");
        start("a");
        try_to_free();
        for (unsigned i = 0; i < NEW; i++)
            assert_int_equal(load(i), 0);
        stop();
        swap_in("interim", "current");
        start("a");
        assert_int_equal(load(INTERIM) | load(INTERIM + 1), 0);
        stop();
        assert_true(shell("rm -r a data current && mkdir data"));
    }
}

static void the_administrator_frees_the_unknown_bodies(void **state)
{
    (void)state;
    write_and_roll_back(true);
    fixture.standing = INDEX_CONFIRMED; /* the members were restored too */
    start("a");
    try_to_free();
    assert_int_equal(count_on_disk(), NEW);
    assert_true(shell("rm data/" KEEP_FILE));
    assert_false(report()->keeps_unknown);
    tick();
    tick();
    assert_int_equal(count_on_disk(), OLD);
    stop();
    start("a");
    tick();
    assert_false(report()->keeps_unknown);
    assert_int_equal(commit(BODY_WANT, OLD, 0), 0);
    assert_int_equal(count_listed(), 1);
}

static void a_recovery_finds_its_bodies_and_frees_the_rest(void **state)
{
    (void)state;
    write_and_roll_back(true);
    fixture.standing = INDEX_UNCONFIRMED;
    assert_int_equal(open_packs("a"), 0);
    assert_int_equal(commit(BODY_WANT, OLD, 0), 0); /* before the search */
    packs_allow(fixture.bodies, fixture.node_id, 0);
    assert_true(report()->scrub_asked);
    assert_int_equal(count_listed(), 0);
    assert_int_equal(commit(BODY_REMOVE, 0, 0), 0); /* the recovery takes this back */
    set_standing(INDEX_SET_BACK);
    assert_int_equal(commit(BODY_WANT, 0, 0), 0);
    crash();
    start("a");
    for (unsigned i = OLD; i < NEW - 1; i++)
        assert_int_equal(commit(BODY_WANT, i, 0), 0);
    assert_int_equal(report()->missing, 0);
    try_to_free();
    assert_int_equal(count_on_disk(), NEW);
    set_standing(INDEX_CONFIRMED);
    assert_int_equal(count_on_disk(), NEW - 1);
    for (unsigned i = 0; i < NEW - 1; i++)
        assert_int_equal(load(i) | check(i, BODY_DURABLE), 0);
    assert_false(report()->keeps_unknown);
}

/* The power fails before the serial has reached the disk. */
static void a_tail_is_kept_until_the_members_have_answered(void **state)
{
    (void)state;
    for (int was_set_back = 0; was_set_back < 2; was_set_back++) {
        start("a");
        put_durably(0, OLD);
        take_image();
        put(OLD, BODY_DURABLE);
        struct place place = place_of(OLD);
        crash();
        swap_in("image", "current");
        fixture.standing = INDEX_UNCONFIRMED;
        start("a");
        try_to_free();
        assert_true(is_on_disk(OLD, &place));
        set_standing(was_set_back ? INDEX_SET_BACK : INDEX_CONFIRMED);
        assert_int_equal(commit(BODY_WANT, OLD, 0), 0);
        assert_int_equal(load(OLD), was_set_back ? 0 : -ENODATA);
        assert_int_equal(is_on_disk(OLD, &place), was_set_back);
        stop();
        assert_true(shell("rm -r a data current && mkdir data"));
    }
}

static void a_full_disk_does_not_take_an_unknown_pack_for_its_own(void **state)
{
    uint64_t ticket;
    (void)state;
    write_and_roll_back(false);
    assert_int_equal(open_packs("a"), 0);
    packs_set_standing(fixture.bodies, INDEX_SET_BACK);
    packs_allow(fixture.bodies, fixture.node_id, 1ULL << 60);
    assert_int_equal(stage(INTERIM, 0, &ticket), -ENOSPC);
    packs_flush(fixture.bodies);
    try_to_free();
    assert_int_equal(count_on_disk(), NEW);
    assert_int_equal(commit(BODY_WANT, OLD, 0), 0);
    assert_int_equal(load(OLD), 0);
}

static void a_drain_waits_for_the_unknown_bodies(void **state)
{
    (void)state;
    write_and_roll_back(true);
    start("ab");
    assert_int_equal(call(BODY_DRAIN, "a", 0), 0);
    try_to_free();
    assert_int_equal(disk_report("a")->bodies, 0);
    assert_int_equal(disk_report("a")->state, DISK_DRAINING);
    assert_non_null(strstr(disk_report("a")->problem, "that the database lacks"));
    assert_int_equal(count_on_disk(), NEW);
    assert_true(shell("rm data/" KEEP_FILE));
    try_to_free();
    assert_int_equal(disk_report("a")->state, DISK_DRAINED);
}

static void bodies_are_found_after_a_drain_that_the_index_does_not_know(void **state)
{
    (void)state;
    start("a");
    put_durably(0, OLD);
    stop();
    take_image();
    start("ab");
    assert_int_equal(call(BODY_DRAIN, "a", 0), 0);
    try_to_free();
    assert_int_equal(disk_report("a")->state, DISK_DRAINED);
    stop();
    swap_in("image", "current");
    assert_true(shell("rm -r a"));
    start("b");
    try_to_free();
    for (unsigned i = 0; i < OLD; i++)
        assert_int_equal(load(i), 0);
}

static void a_disk_that_returns_later_is_kept_too(void **state)
{
    (void)state;
    write_and_roll_back(true);
    assert_true(shell("mv a away"));
    start("ab");
    put_durably(INTERIM, INTERIM + NEW);
    try_to_free();
    assert_true(shell("mv away a"));
    try_to_free();
    assert_true(report()->keeps_unknown);
    assert_int_equal(count_on_disk(), NEW);
}

static void a_disk_without_a_serial_warns_only_of_bodies_that_are_found(void **state)
{
    (void)state;
    write_and_roll_back(false);
    assert_true(shell("rm a/SERIAL"));
    start("a");
    try_to_free();
    assert_true(report()->keeps_unknown);
    assert_int_equal(count_on_disk(), NEW);
    stop();
    swap_in("current", "interim");
    assert_true(shell("echo corrupt >a/SERIAL"));
    start("a");
    assert_int_equal(commit(BODY_REMOVE, 0, 0), 0);
    tick();
    assert_false(report()->keeps_unknown);
    assert_int_equal(count_on_disk(), NEW - 1);
}

static void bodies_that_a_newer_index_has_freed_are_no_bad_sectors(void **state)
{
    (void)state;
    start("a");
    put_durably(0, OLD);
    take_image();
    assert_int_equal(commit(BODY_REMOVE, 0, 0), 0);
    sync_store();
    stop();
    swap_in("image", "current");
    fixture.standing = INDEX_UNCONFIRMED;
    start("a");
    try_to_free();
    assert_int_equal(count_listed(), 1);
    assert_int_equal(report()->corrupt, 0);
    damage(1);
    assert_int_equal(load(1), -ENODATA);
    assert_int_equal(report()->corrupt, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_newer_directory_can_be_put_back),
        TEST(the_administrator_frees_the_unknown_bodies),
        TEST(a_recovery_finds_its_bodies_and_frees_the_rest),
        TEST(a_tail_is_kept_until_the_members_have_answered),
        TEST(a_full_disk_does_not_take_an_unknown_pack_for_its_own),
        TEST(a_drain_waits_for_the_unknown_bodies),
        TEST(bodies_are_found_after_a_drain_that_the_index_does_not_know),
        TEST(bodies_that_a_newer_index_has_freed_are_no_bad_sectors),
        TEST(a_disk_that_returns_later_is_kept_too),
        TEST(a_disk_without_a_serial_warns_only_of_bodies_that_are_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
