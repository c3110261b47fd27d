/* The rules of the trusted clock, with three processes whose wall clocks jump and that restart. */
#include "vfs/trusted_expiry_clock.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define SECOND INT64_C(1000000000)
#define HOUR   (3600 * SECOND)
#define DAY    (24 * HOUR)
#define START  (1800000000 * SECOND)

enum { PROCESSES = 3 };

static struct clock_record record;
static struct clock_estimate estimates[PROCESSES];
static int64_t true_ns, ahead_ns[PROCESSES];

static int set_up(void **state)
{
    (void)state;
    record = (struct clock_record){0};
    memset(estimates, 0, sizeof estimates);
    memset(ahead_ns, 0, sizeof ahead_ns);
    true_ns = START;
    clock_record_confirm(&record, true_ns);
    return 0;
}

static void run(int64_t duration_ns)
{
    int64_t until_ns = true_ns + duration_ns;
    for (size_t i = 0; true_ns < until_ns; i = (i + 1) % PROCESSES) {
        struct clock_record read = record;
        true_ns += TRUSTED_CLOCK_TICK_S * SECOND / PROCESSES;
        if (clock_record_advance(&read, &estimates[i], (uint64_t)true_ns, true_ns + ahead_ns[i]))
            record = read;
    }
}

static void set_all_clocks(int64_t offset_ns)
{
    for (size_t i = 0; i < PROCESSES; i++)
        ahead_ns[i] = offset_ns;
}

static struct trusted_time time_at(size_t process)
{
    return trusted_time_of(&record, true_ns + ahead_ns[process]);
}

static void expect_elapsed_time(void)
{
    assert_in_range(time_at(0).earliest_ns, true_ns - TRUSTED_CLOCK_GRACE_S * SECOND, true_ns);
}

static void right_clocks_are_believed(void **state)
{
    (void)state;
    run(10 * DAY);
    assert_int_equal(time_at(0).earliest_ns, true_ns);
    assert_int_equal(time_at(0).latest_ns, true_ns);
}

static void a_jump_of_all_clocks_waits_for_a_confirmation(void **state)
{
    (void)state;
    run(HOUR);
    set_all_clocks(400 * DAY);
    expect_elapsed_time();
    run(3 * DAY);
    expect_elapsed_time();
    memset(estimates, 0, sizeof estimates); /* all restart */
    run(HOUR);
    expect_elapsed_time();
    clock_record_confirm(&record, true_ns + ahead_ns[0]);
    run(HOUR);
    assert_int_equal(time_at(0).earliest_ns, true_ns + 400 * DAY);
}

static void small_jumps_do_not_add_up(void **state)
{
    (void)state;
    for (int i = 0; i < 1000; i++) {
        set_all_clocks(ahead_ns[0] + 50 * SECOND);
        run(60 * SECOND);
    }
    assert_in_range(time_at(0).earliest_ns, true_ns - 60 * SECOND, true_ns + 2 * SECOND);
}

static void a_short_outage_heals_and_a_long_one_does_not(void **state)
{
    (void)state;
    memset(estimates, 0, sizeof estimates);
    true_ns += 300 * SECOND;
    run(4 * DAY);
    assert_int_equal(time_at(0).earliest_ns, true_ns);
    memset(estimates, 0, sizeof estimates);
    true_ns += DAY;
    run(4 * DAY);
    assert_in_range(time_at(0).earliest_ns, true_ns - DAY - 60 * SECOND, true_ns - DAY);
}

static void a_clock_that_is_behind_shortens_nothing(void **state)
{
    (void)state;
    run(HOUR);
    ahead_ns[1] = -400 * DAY;
    run(HOUR);
    int64_t written_ns = true_ns, stamp_ns = true_ns + ahead_ns[1];
    assert_true(time_at(1).latest_ns >= true_ns);
    ahead_ns[1] = 0;
    run(DAY);
    struct trusted_time time = time_at(0);
    assert_in_range(trusted_time_of_stamp(&time, stamp_ns), written_ns, written_ns + HOUR);
    assert_int_equal(trusted_time_of_stamp(&time, START - 100 * DAY), START - 100 * DAY);
}

static void a_confirmation_can_set_the_time_back(void **state)
{
    (void)state;
    set_all_clocks(400 * DAY);
    clock_record_confirm(&record, true_ns + ahead_ns[0]);
    run(HOUR);
    set_all_clocks(0);
    run(HOUR);
    clock_record_confirm(&record, true_ns);
    run(HOUR);
    struct trusted_time time = time_at(0);
    assert_int_equal(time.latest_ns, true_ns);
    assert_int_equal(trusted_time_of_stamp(&time, true_ns - HOUR), true_ns - HOUR);
}

#define TEST(name) cmocka_unit_test_setup(name, set_up)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(right_clocks_are_believed),
        TEST(a_jump_of_all_clocks_waits_for_a_confirmation),
        TEST(small_jumps_do_not_add_up),
        TEST(a_short_outage_heals_and_a_long_one_does_not),
        TEST(a_clock_that_is_behind_shortens_nothing),
        TEST(a_confirmation_can_set_the_time_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
