/* The threads of a lane (io/disks/disk_io_threads.h). */
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <time.h>

#include <cmocka.h>

#include "io/disks/disk_io_threads.h"

#include "base/clock.h"

enum { THREADS = 16, BURSTS = 200, PATIENCE_S = 10 };

static sem_t all_began;
static atomic_uint began, timed_out;

/* Blocks, like a read of a hung disk, until every job of the burst has a thread. */
static void wait_for_the_others(struct job *job)
{
    const struct timespec until = {.tv_sec = time(NULL) + PATIENCE_S};
    (void)job;
    if (++began == THREADS)
        for (unsigned i = 0; i < THREADS; i++)
            sem_post(&all_began);
    timed_out += sem_timedwait(&all_began, &until) != 0;
}

static void on_done(struct job *job)
{
    assert_false(job->cancelled);
}

static void close_handle(uv_handle_t *handle, void *arg)
{
    (void)arg;
    uv_close(handle, NULL);
}

/* The first burst starts the threads. The others must wake all of them. */
static void a_blocked_job_delays_no_other(void **state)
{
    static struct job jobs[THREADS];
    uv_loop_t loop;
    (void)state;
    assert_int_equal(uv_loop_init(&loop), 0);
    sem_init(&all_began, 0, 0);
    struct workers *workers = workers_new(&loop);
    struct lane *lane = lane_new(workers, THREADS);
    for (unsigned burst = 0; burst < BURSTS && timed_out == 0; burst++) {
        began = 0;
        for (unsigned i = 0; i < THREADS; i++) {
            jobs[i] = (struct job){.run = wait_for_the_others, .done = on_done};
            lane_submit(lane, &jobs[i], i % 2 == 0 ? JOB_CLIENT : JOB_BACKGROUND);
        }
        while (lane_jobs(lane) > 0)
            assert_true(workers_wait(workers, monotonic_ms() + 2000ull * PATIENCE_S));
    }
    assert_int_equal(timed_out, 0);
    workers_stop(workers);
    uv_walk(&loop, close_handle, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    workers_free(workers);
    assert_int_equal(uv_loop_close(&loop), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_blocked_job_delays_no_other)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
