/* The retention schedule, and how the list of snapshots changes as time passes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/prng.h"
#include "rules/trash_snapshot_holds.h"

#define MINUTE HISTORY_MINUTE_US
#define HOUR   (60 * MINUTE)
#define DAY    (24 * HOUR)

static const uint64_t noon = 20000 * DAY + 12 * HOUR;
static const struct session reader = {{1}};

static struct history_settings settings;
static uint64_t wall_us;

static int begin(void **state)
{
    (void)state;
    wall_us = noon + MINUTE / 12;
    history_settings_init(&settings);
    history_begin_edit(&settings, true, wall_us, 0);
    history_turn_on(&settings, wall_us);
    return 0;
}

static uint64_t logical_us(void)
{
    return history_logical_us(MINUTE, settings.closed_us, settings.offset_us, wall_us);
}

/* As the keeper does, shortly after each minute. */
static void pass_minutes(uint64_t count)
{
    for (uint64_t i = 0; i < count; i++) {
        wall_us += MINUTE;
        history_advance(&settings, &(struct history_clocks){
                                       .wall_us = wall_us,
                                       .aged_us = wall_us,
                                       .sealed_us = logical_us() / MINUTE * MINUTE,
                                   });
    }
}

static enum history_refusal take(const char *name)
{
    static uint64_t taken;
    taken++;
    struct snapshot snapshot = {
        .at_us = logical_us() + taken, .time_us = wall_us + taken, .state = SNAPSHOT_CONFIRMED};
    enum history_refusal refusal =
        history_add(&settings, &(struct snapshot_owner){name, reader}, snapshot);
    return refusal == HISTORY_DONE ? history_seal(&settings, snapshot.at_us) : refusal;
}

static void schedules_are_parsed_and_printed(void **state)
{
    static const char *const bad[] = {"",        "1m",       "1m:",     "1h:5m",
                                      "0m:1h",   "1s:1h",    "1m:10m,", "5m:1h,1m:2h",
                                      "1m:1h x", "1d:9999w", "-1m:1h",  "99999999999999999999m:1d"};
    struct schedule schedule;
    char text[SCHEDULE_TEXT_SIZE];
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(bad); i++)
        assert_non_null(schedule_parse(bad[i], &schedule));
    assert_null(schedule_parse("60m:48h, 1d:56d", &schedule));
    schedule_format(&schedule, text);
    assert_string_equal(text, "1h:2d,1d:8w");
    assert_null(schedule_parse("default", &schedule));
    schedule_format(&schedule, text);
    assert_string_equal(text, "1m:10m,5m:1h,1h:1d,1d:30d");
    assert_null(schedule_parse("none", &schedule));
    assert_int_equal(schedule_capacity(&schedule), 0);
}

static void only_a_snapshot_that_was_asked_for_is_complete(void **state)
{
    static struct history_settings decoded;
    struct snapshot_owner owner = {"minute", reader};
    struct buf bytes = {0};
    (void)state;
    pass_minutes(3);
    uint64_t automatic_us = settings.snapshots[0].at_us;
    assert_int_equal(history_hold(&settings, &reader, automatic_us), HISTORY_DONE);
    struct snapshot minute = history_next_minute(&settings, logical_us());
    assert_int_equal(history_add(&settings, &owner, minute), HISTORY_DONE);
    pass_minutes(2);
    assert_int_equal(history_release(&settings, "minute"), HISTORY_DONE);

    history_settings_encode(&settings, &bytes);
    assert_true(history_settings_decode(buf_slice(&bytes), &decoded));
    buf_free(&bytes);
    assert_non_null(history_find_at(&decoded, automatic_us));
    assert_non_null(history_find_at(&decoded, minute.at_us));
    for (size_t i = 0; i < decoded.snapshot_count; i++)
        assert_int_equal(decoded.snapshots[i].complete, decoded.snapshots[i].at_us == minute.at_us);
}

static void no_schedule_exceeds_its_capacity(void **state)
{
    struct prng prng;
    prng_seed(&prng, 1);
    for (unsigned round = 0; round < 40; round++) {
        struct schedule schedule = {.count = 1 + prng_below(&prng, 3)};
        uint32_t step = 0, age = 0;
        for (size_t i = 0; i < schedule.count; i++) {
            step += 1 + (uint32_t)prng_below(&prng, 9);
            age += step * (1 + (uint32_t)prng_below(&prng, 12));
            schedule.tiers[i] = (struct schedule_tier){step, age};
        }
        begin(state);
        assert_int_equal(history_set_schedule(&settings, &schedule), HISTORY_DONE);
        for (uint32_t minute = 0; minute < 2 * age; minute++) {
            pass_minutes(1);
            assert_true(settings.snapshot_count <= schedule_capacity(&schedule));
        }
        assert_true(settings.snapshot_count * step + 2 * step > age);
    }
}

static void the_default_schedule_lists_what_protocol_4_listed(void **state)
{
    static struct history_settings derived;
    (void)state;
    pass_minutes(32 * DAY / MINUTE);
    derived = settings;
    history_derive(&derived, wall_us, wall_us);
    assert_in_range(settings.snapshot_count, 70, schedule_capacity(&schedule_default));
    assert_int_equal(settings.snapshot_count, derived.snapshot_count);
    for (size_t i = 0; i < settings.snapshot_count; i++)
        assert_int_equal(settings.snapshots[i].time_us, derived.snapshots[i].time_us);
}

static void names_and_holds_are_refused_before_a_key_overflows(void **state)
{
    struct schedule dense = {{{1, 100}}, 1};
    char name[16];
    (void)state;
    pass_minutes(32 * DAY / MINUTE);
    for (unsigned i = 0; i < SNAPSHOT_NAMES_MAX; i++) {
        snprintf(name, sizeof name, "n%u", i);
        assert_int_equal(take(name), HISTORY_DONE);
    }
    assert_int_equal(take("n0"), HISTORY_NAME_TAKEN);
    assert_int_equal(take("more"), HISTORY_TOO_MANY_NAMES);
    assert_int_equal(history_set_schedule(&settings, &dense), HISTORY_TOO_MANY_VERSIONS);
    unsigned holds = 0;
    while (take("") == HISTORY_DONE)
        holds++;
    assert_int_equal(holds + SNAPSHOT_NAMES_MAX + schedule_capacity(&schedule_default),
                     SNAPSHOTS_MAX);
    assert_int_equal(history_hold(&settings, &reader, settings.snapshots[0].at_us),
                     HISTORY_TOO_MANY_VERSIONS);
}

static void a_hold_lasts_only_while_it_is_renewed(void **state)
{
    (void)state;
    pass_minutes(2);
    uint64_t held_us = settings.snapshots[1].at_us;
    for (unsigned i = 0; i < 10; i++) {
        assert_int_equal(history_hold(&settings, &reader, held_us), HISTORY_DONE);
        pass_minutes(history_hold_minutes(&settings) - 1);
    }
    assert_non_null(history_find_at(&settings, held_us));
    pass_minutes(1);
    assert_null(history_find_at(&settings, held_us));
}

static void an_undo_is_held_for_a_day_and_leaves_space_for_others(void **state)
{
    unsigned undos = 0;
    (void)state;
    pass_minutes(2);
    uint64_t first_us = settings.snapshots[1].at_us;
    for (; history_has_room_for_undo(&settings); undos++) {
        uint64_t at_us = settings.snapshots[settings.snapshot_count - 1].at_us;
        assert_int_equal(history_hold_for_undo(&settings, at_us, slice_str("tree")), HISTORY_DONE);
        pass_minutes(1);
    }
    assert_int_equal(undos, 32);
    uint64_t last_us = settings.snapshots[settings.snapshot_count - 1].at_us;
    assert_int_equal(history_hold_for_undo(&settings, last_us, slice_str("tree")),
                     HISTORY_TOO_MANY_VERSIONS);
    assert_int_equal(take("named"), HISTORY_DONE);
    pass_minutes(24 * 60 - undos);
    assert_true(history_is_undo_of(&settings, first_us, slice_str("tree")));
    assert_false(history_is_undo_of(&settings, first_us, slice_str("other")));
    pass_minutes(1);
    assert_null(history_find_at(&settings, first_us));
}

static void a_trash_snapshot_is_accepted_only_before_the_tree_is_deleted(void **state)
{
    enum { ID = 0x1234567 };
    (void)state;
    pass_minutes(3);
    uint64_t undo_us = settings.snapshots[0].at_us, trash_us = settings.snapshots[1].at_us;
    for (int outcome = TRASH_SNAPSHOT_KEPT; outcome <= TRASH_SNAPSHOT_NONE; outcome++) {
        assert_int_equal(history_trash_hold(&settings, ID, trash_us), HISTORY_CLOSED);
        assert_int_equal(history_trash_mark(&settings, ID, undo_us), HISTORY_DONE);
        assert_int_equal(history_trash_status(&settings, ID).state, TRASH_SNAPSHOT_DUE);
        assert_int_equal(history_trash_status(&settings, ID + 1).state, TRASH_SNAPSHOT_NONE);
        assert_false(history_trash_may_release(&settings));
        assert_int_equal(history_trash_hold(&settings, ID, trash_us), HISTORY_DONE);
        assert_int_equal(history_trash_hold(&settings, ID, trash_us), HISTORY_CLOSED);
        assert_true(history_trash_may_release(&settings));

        assert_true(history_trash_settle(&settings, ID, (enum trash_snapshot_state)outcome));
        assert_false(history_trash_settle(&settings, ID, TRASH_SNAPSHOT_NONE));
        assert_int_equal(history_trash_hold(&settings, ID, trash_us), HISTORY_CLOSED);
        assert_int_equal(history_trash_status(&settings, ID).state, outcome);
        assert_int_equal(history_is_held(&settings, trash_us), outcome == TRASH_SNAPSHOT_KEPT);
        assert_false(history_trash_may_release(&settings));
        history_trash_release(&settings, undo_us);
        assert_int_equal(settings.hold_count, 0);
    }
}

static void early_expiry_takes_held_snapshots_last_and_named_ones_never(void **state)
{
    (void)state;
    assert_int_equal(take("named"), HISTORY_DONE);
    assert_int_equal(take(""), HISTORY_DONE);
    pass_minutes(3);
    while (history_expire_oldest(&settings, false))
        continue;
    assert_int_equal(settings.snapshot_count, 2);
    while (history_expire_oldest(&settings, true))
        continue;
    assert_int_equal(settings.snapshot_count, 1);
    assert_non_null(history_find_name(&settings, "named"));
}

static void a_cluster_that_is_off_at_midnight_has_daily_snapshots(void **state)
{
    (void)state;
    for (unsigned day = 0; day < 5; day++) {
        pass_minutes(8 * HOUR / MINUTE);
        wall_us += 16 * HOUR;
    }
    pass_minutes(1);
    assert_true(settings.snapshots[0].time_us + 4 * DAY <= wall_us);
    for (size_t i = 0; i < settings.snapshot_count; i++)
        assert_in_range(settings.snapshots[i].time_us % DAY, 12 * HOUR, 20 * HOUR);
}

/* Whatever the wall clock does, each new snapshot is later than all before and has the wall time.
 */
static void logical_time_survives_wrong_clocks(void **state)
{
    static const int64_t jumps[] = {-2 * (int64_t)HOUR, 2 * HOUR, 400 * DAY, -400 * (int64_t)DAY};
    (void)state;
    pass_minutes(30);
    assert_int_equal(take("named"), HISTORY_DONE);
    for (size_t i = 0; i < ARRAY_COUNT(jumps); i++) {
        uint64_t closed_us = settings.closed_us;
        wall_us += (uint64_t)jumps[i];
        pass_minutes(5);
        const struct snapshot *newest = &settings.snapshots[settings.snapshot_count - 1];
        assert_true(newest->at_us > closed_us);
        assert_in_range(newest->time_us, wall_us - MINUTE, wall_us);
    }
    pass_minutes(32 * DAY / MINUTE);
    for (size_t i = 0; i < settings.snapshot_count; i++)
        assert_true(settings.snapshots[i].time_us <= wall_us);
    assert_non_null(history_find_name(&settings, "named"));
}

/* A sloppy put that is admitted now keeps all earlier minutes from being sealed. */
static void a_corrected_clock_passes_minutes_that_cannot_be_sealed(void **state)
{
    (void)state;
    pass_minutes(30);
    wall_us -= 2 * HOUR;
    pass_minutes(5);
    wall_us += HOUR + 1; /* no tick falls exactly on a minute */
    const uint64_t admitted_us = logical_us();
    for (unsigned i = 0; i < 4 * 12; i++) {
        wall_us += MINUTE / 12;
        history_advance(&settings,
                        &(struct history_clocks){.wall_us = wall_us, .aged_us = wall_us});
    }
    assert_true(logical_us() / MINUTE * MINUTE > admitted_us);
}

static void a_label_is_never_given_twice(void **state)
{
    (void)state;
    pass_minutes(90);
    wall_us -= HOUR;
    pass_minutes(3);
    assert_int_not_equal(settings.snapshots[settings.snapshot_count - 1].time_us % MINUTE, 0);
    wall_us += 400 * DAY;
    pass_minutes(30);
    wall_us -= 400 * DAY - 2 * HOUR;
    pass_minutes(3);
    assert_int_equal(settings.snapshots[settings.snapshot_count - 1].time_us % MINUTE, 0);
}

static void a_minute_that_is_not_sealed_is_not_listed(void **state)
{
    (void)state;
    wall_us += HOUR;
    assert_true(history_advance(&settings, &(struct history_clocks){wall_us, wall_us, 0, 0}));
    assert_int_equal(settings.snapshot_count, 0);
    assert_true(settings.closed_us + 3 * MINUTE > wall_us);
}

static void settings_are_decoded_as_encoded(void **state)
{
    static struct history_settings read;
    struct buf first = {0}, second = {0};
    (void)state;
    pass_minutes(100);
    take("named");
    take("");
    settings.forgotten[settings.forgotten_count++] = (struct forgotten){{{{2}}, 3}, 4, 5};
    history_settings_encode(&settings, &first);
    assert_true(history_settings_decode(buf_slice(&first), &read));
    history_settings_encode(&read, &second);
    assert_true(slice_equal(buf_slice(&first), buf_slice(&second)));
    assert_int_equal(read.snapshot_count, settings.snapshot_count);
    assert_int_equal(read.hold_count, 1);
    assert_int_equal(read.forgotten[0].visible_from_us, 5);
    buf_free(&first);
    buf_free(&second);
}

#define TEST(name) cmocka_unit_test_setup(name, begin)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(schedules_are_parsed_and_printed),
        TEST(only_a_snapshot_that_was_asked_for_is_complete),
        TEST(no_schedule_exceeds_its_capacity),
        TEST(the_default_schedule_lists_what_protocol_4_listed),
        TEST(names_and_holds_are_refused_before_a_key_overflows),
        TEST(a_hold_lasts_only_while_it_is_renewed),
        TEST(an_undo_is_held_for_a_day_and_leaves_space_for_others),
        TEST(a_trash_snapshot_is_accepted_only_before_the_tree_is_deleted),
        TEST(early_expiry_takes_held_snapshots_last_and_named_ones_never),
        TEST(a_cluster_that_is_off_at_midnight_has_daily_snapshots),
        TEST(logical_time_survives_wrong_clocks),
        TEST(a_corrected_clock_passes_minutes_that_cannot_be_sealed),
        TEST(a_label_is_never_given_twice),
        TEST(a_minute_that_is_not_sealed_is_not_listed),
        TEST(settings_are_decoded_as_encoded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
