/* The pacer: which share of the time background work gets beside clients. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/state/state.h"

enum { TICK_US = 100, STEP_US = 2000, REQUEST_EVERY_US = 10000, RUN_US = 10000000, JOBS = 4 };

static struct core core;

/* Does steps of `step_us` without end. */
static struct job {
    struct pace_step step;
    struct timer end;
    enum pace_lane lane;
    enum pace_priority priority;
    uint64_t step_us, worked_us;
} jobs[JOBS];

static unsigned running, most_running;

static void job_on_turn(struct core *node, struct pace_step *step);

static void job_on_end(struct core *node, struct timer *timer)
{
    struct job *job = container_of(timer, struct job, end);
    running--;
    job->worked_us += job->step_us;
    pace_request(node, &job->step, job->lane, job->priority, job_on_turn);
}

static void job_on_turn(struct core *node, struct pace_step *step)
{
    struct job *job = container_of(step, struct job, step);
    most_running = (unsigned)max_u64(most_running, ++running);
    timer_set(node, &job->end, node->now_us + job->step_us, job_on_end);
}

static void start(struct job *job, enum pace_lane lane, enum pace_priority priority,
                  uint64_t step_us)
{
    *job = (struct job){.lane = lane, .priority = priority, .step_us = step_us};
    pace_request(&core, &job->step, lane, priority, job_on_turn);
}

/* Runs beside a client that keeps the node busy for `busy_percent` of the time, or beside none if
 * that is 0. Returns the percentage of the time in which the first job has worked. */
static unsigned run(unsigned busy_percent)
{
    uint64_t before_us = jobs[0].worked_us, request_us = REQUEST_EVERY_US / 100ULL * busy_percent;
    for (uint64_t at_us = 0; at_us < RUN_US; at_us += TICK_US) {
        if (busy_percent > 0 && at_us % REQUEST_EVERY_US == 0)
            pace_on_client_request(&core);
        while (timers_run_one(&core))
            continue;
        core.now_us += TICK_US;
        if (at_us % REQUEST_EVERY_US + TICK_US == request_us)
            pace_on_client_reply(&core, core.now_us - request_us);
    }
    return (unsigned)(100 * (jobs[0].worked_us - before_us) / RUN_US);
}

static int setup(void **state)
{
    (void)state;
    core = (struct core){.now_us = 1000000};
    pacer_init(&core.pacer);
    running = most_running = 0;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    heap_free(&core.timers);
    return 0;
}

static void test_without_clients_nothing_waits(void **state)
{
    (void)state;
    for (size_t i = 0; i < JOBS; i++)
        start(&jobs[i], PACE_LOOP, PACE_NORMAL, STEP_US);
    assert_in_range(run(0), 99, 100);
    assert_int_equal(most_running, JOBS);
}

static void test_the_share_follows_what_clients_leave(void **state)
{
    (void)state;
    start(&jobs[0], PACE_LOOP, PACE_NORMAL, STEP_US);
    assert_in_range(run(2), 45, 51);
    assert_in_range(run(50), 23, 28);
    assert_in_range(run(100), 9, 12);
    assert_in_range(run(0), 85, 95); /* the client counts for two more seconds */
    assert_in_range(run(0), 99, 100);
}

static void test_a_lost_copy_gets_more_under_any_load(void **state)
{
    (void)state;
    start(&jobs[0], PACE_LOOP, PACE_DEGRADED, STEP_US);
    assert_in_range(run(2), 55, 61);
    assert_in_range(run(100), 24, 28);
}

static void test_jobs_share_one_allowance(void **state)
{
    (void)state;
    pace_on_client_request(&core);
    for (size_t i = 0; i < JOBS; i++)
        start(&jobs[i], PACE_LOOP, PACE_NORMAL, STEP_US);
    assert_in_range(run(2), 11, 13);
    assert_int_equal(most_running, 1);
}

/* Returns the time that the first job works while `count` requests arrive, 2 ms apart. */
static uint64_t work_during_requests(unsigned count)
{
    uint64_t before_us = jobs[0].worked_us;
    for (uint64_t at_us = 0; at_us < count * 2000ULL; at_us += TICK_US, core.now_us += TICK_US) {
        if (at_us % 2000 == 0)
            pace_on_client_request(&core);
        while (timers_run_one(&core))
            continue;
    }
    return jobs[0].worked_us - before_us;
}

static void test_a_short_burst_of_requests_runs_alone(void **state)
{
    (void)state;
    start(&jobs[0], PACE_LOOP, PACE_DEGRADED, STEP_US);
    run(0);
    assert_in_range(work_during_requests(20), 0, STEP_US);
    assert_in_range(work_during_requests(500), 550000, 650000);
}

static void test_steps_that_hang_do_not_stop_the_others(void **state)
{
    (void)state;
    pace_on_client_request(&core);
    start(&jobs[1], PACE_NETWORK, PACE_NORMAL, 100ULL * RUN_US);
    start(&jobs[2], PACE_NETWORK, PACE_NORMAL, 100ULL * RUN_US);
    start(&jobs[0], PACE_NETWORK, PACE_NORMAL, STEP_US);
    run(2);
    assert_true(run(2) > 50);
}

/* The pauses after the steps before it would add up to more than that. */
static void test_a_long_queue_is_served_before_its_requests_time_out(void **state)
{
    (void)state;
    static struct job queued[200];
    run(100);
    for (size_t i = 0; i < ARRAY_COUNT(queued); i++)
        start(&queued[i], PACE_LOOP, PACE_NORMAL, 5ULL * STEP_US);
    run(100);
    assert_true(queued[ARRAY_COUNT(queued) - 1].worked_us > 0);
}

static void test_foreground_work_and_cancelled_steps_take_no_turn(void **state)
{
    (void)state;
    pace_on_client_request(&core);
    start(&jobs[1], PACE_LOOP, PACE_NORMAL, STEP_US);
    pace_end(&core, &jobs[1].step);
    start(&jobs[0], PACE_LOOP, PACE_FOREGROUND, STEP_US);
    assert_int_equal(running, 1);
    assert_in_range(run(100), 99, 100);
    assert_int_equal(jobs[1].worked_us, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(test_##name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(without_clients_nothing_waits),
        TEST(the_share_follows_what_clients_leave),
        TEST(a_lost_copy_gets_more_under_any_load),
        TEST(jobs_share_one_allowance),
        TEST(a_short_burst_of_requests_runs_alone),
        TEST(steps_that_hang_do_not_stop_the_others),
        TEST(a_long_queue_is_served_before_its_requests_time_out),
        TEST(foreground_work_and_cancelled_steps_take_no_turn),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
