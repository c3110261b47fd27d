/* disk_io_threads: see disk_io_threads.h. One mutex guards all queues; it is never held during I/O.
 */
#include "io/disks/disk_io_threads.h"

#include "base/clock.h"

#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <time.h>

enum { STOP_WAIT_MS = 5000, STACK_SIZE = 8 << 20, BULK_NICE_INCREMENT = 5 };

struct lane {
    struct list link; /* in workers->lanes */
    struct workers *workers;
    struct list queued[JOB_PRIORITIES], running;
    /* No condition variable: glibc before 2.41 can lose a signal, and none would follow it. */
    sem_t has_job;
    unsigned thread_count, threads_max;
    unsigned idle_threads; /* threads that wait for `has_job` */
    bool is_waking;        /* true if an idle thread has been woken, and has not run yet */
    bool is_bulk;
    size_t unfinished; /* jobs that are queued or running */
    /* Unfinished jobs, plus those in workers->ended; only for the event loop. */
    size_t jobs;
    pthread_t threads[]; /* has `threads_max` elements */
};

struct workers {
    uv_async_t wake;
    pthread_mutex_t mutex;
    pthread_cond_t job_ended;
    struct list lanes, ended;
    size_t jobs; /* sum of `jobs` over all lanes; only for the event loop */
    enum { WORKERS_RUNNING, WORKERS_STOPPING, WORKERS_STOPPED } state;
};

/* Queues a finished or cancelled job for its `done` callback, and wakes the event loop. The caller
 * holds the mutex. */
static void job_end(struct workers *workers, struct job *job)
{
    job->lane->unfinished--;
    list_push_back(&workers->ended, &job->link);
    pthread_cond_signal(&workers->job_ended);
    if (workers->state == WORKERS_RUNNING)
        uv_async_send(&workers->wake);
}

static struct job *lane_take(struct lane *lane)
{
    for (size_t i = 0; i < JOB_PRIORITIES; i++)
        if (!list_empty(&lane->queued[i]))
            return container_of(list_pop_front(&lane->queued[i]), struct job, link);
    return NULL;
}

/* Wakes a thread if jobs are queued, and unlocks the mutex. Threads wake one at a time, each the
 * next. On busy cores, one thread thus runs many short jobs, which saves their context switches. */
static void lane_wake_and_unlock(struct lane *lane)
{
    bool wakes = false;
    for (size_t i = 0; i < JOB_PRIORITIES; i++)
        wakes |= !list_empty(&lane->queued[i]) && lane->idle_threads > 0 && !lane->is_waking;
    lane->is_waking |= wakes;
    pthread_mutex_unlock(&lane->workers->mutex);
    if (wakes)
        sem_post(&lane->has_job);
}

/* Lets event loops go first when the cores are busy. On Linux, the nice value belongs to the
 * thread. SCHED_BATCH would make each job wait for the end of another program's time slice. */
static void become_bulk_thread(void)
{
    errno = 0;
    int nice_value = getpriority(PRIO_PROCESS, 0);
    if (errno == 0)
        setpriority(PRIO_PROCESS, 0, nice_value + BULK_NICE_INCREMENT);
}

static void *lane_thread(void *arg)
{
    struct lane *lane = arg;
    struct workers *workers = lane->workers;
    if (lane->is_bulk)
        become_bulk_thread();
    pthread_mutex_lock(&workers->mutex);
    while (workers->state != WORKERS_STOPPED) {
        struct job *job = lane_take(lane);
        if (job == NULL) {
            lane->idle_threads++;
            pthread_mutex_unlock(&workers->mutex);
            sem_wait(&lane->has_job); /* an interruption only repeats the loop */
            pthread_mutex_lock(&workers->mutex);
            lane->idle_threads--;
            lane->is_waking = false;
            continue;
        }
        job->started_ms = monotonic_ms();
        list_push_back(&lane->running, &job->link);
        lane_wake_and_unlock(lane);
        job->run(job);
        pthread_mutex_lock(&workers->mutex);
        list_remove(&job->link);
        job_end(workers, job);
    }
    pthread_mutex_unlock(&workers->mutex);
    return NULL;
}

/* Calls `done` for the jobs that have ended. Jobs that end meanwhile wait for the next call, so
 * that a chain of jobs cannot hold the loop. */
static void deliver(struct workers *workers)
{
    struct list ended, *link;
    list_init(&ended);
    pthread_mutex_lock(&workers->mutex);
    while ((link = list_pop_front(&workers->ended)) != NULL)
        list_push_back(&ended, link);
    pthread_mutex_unlock(&workers->mutex);
    while ((link = list_pop_front(&ended)) != NULL) {
        struct job *job = container_of(link, struct job, link);
        job->lane->jobs--;
        workers->jobs--;
        job->done(job);
    }
}

static void workers_on_wake(uv_async_t *wake)
{
    deliver(container_of(wake, struct workers, wake));
}

struct workers *workers_new(uv_loop_t *loop)
{
    struct workers *workers = base_alloc(sizeof *workers);
    pthread_condattr_t monotonic;
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&workers->job_ended, &monotonic);
    pthread_condattr_destroy(&monotonic);
    pthread_mutex_init(&workers->mutex, NULL);
    list_init(&workers->lanes);
    list_init(&workers->ended);
    uv_async_init(loop, &workers->wake, workers_on_wake);
    return workers;
}

bool workers_wait(struct workers *workers, uint64_t deadline_ms)
{
    const struct timespec until = {(time_t)(deadline_ms / 1000),
                                   (long)(deadline_ms % 1000) * 1000000};
    int status = 0;
    if (workers->jobs == 0 || monotonic_ms() >= deadline_ms)
        return false;
    pthread_mutex_lock(&workers->mutex);
    while (list_empty(&workers->ended) && status == 0)
        status = pthread_cond_timedwait(&workers->job_ended, &workers->mutex, &until);
    pthread_mutex_unlock(&workers->mutex);
    deliver(workers);
    return status == 0;
}

void workers_stop(struct workers *workers)
{
    if (workers->state != WORKERS_RUNNING)
        return;
    pthread_mutex_lock(&workers->mutex);
    workers->state = WORKERS_STOPPING;
    pthread_mutex_unlock(&workers->mutex);
    LIST_EACH(link, &workers->lanes)
    lane_cancel(container_of(link, struct lane, link));
    uint64_t deadline_ms = monotonic_ms() + STOP_WAIT_MS;
    while (workers_wait(workers, deadline_ms))
        continue;
    pthread_mutex_lock(&workers->mutex);
    workers->state = WORKERS_STOPPED;
    LIST_ITEMS (struct lane, lane, &workers->lanes, link)
        for (unsigned i = 0; i < lane->idle_threads; i++)
            sem_post(&lane->has_job);
    pthread_mutex_unlock(&workers->mutex);
}

void workers_free(struct workers *workers)
{
    assert(workers->state == WORKERS_STOPPED);
    bool abandoned = workers->jobs > 0; /* their threads will still use the lanes and the mutex */
    LIST_ITEMS (struct lane, lane, &workers->lanes, link) {
        for (unsigned i = 0; i < lane->thread_count; i++)
            if (abandoned)
                pthread_detach(lane->threads[i]);
            else
                pthread_join(lane->threads[i], NULL);
        if (!abandoned) {
            sem_destroy(&lane->has_job);
            free(lane);
        }
    }
    if (abandoned)
        return;
    pthread_cond_destroy(&workers->job_ended);
    pthread_mutex_destroy(&workers->mutex);
    free(workers);
}

struct lane *lane_new(struct workers *workers, unsigned threads_max)
{
    struct lane *lane = base_alloc(sizeof *lane + threads_max * sizeof *lane->threads);
    lane->workers = workers;
    lane->threads_max = threads_max;
    for (size_t i = 0; i < JOB_PRIORITIES; i++)
        list_init(&lane->queued[i]);
    list_init(&lane->running);
    sem_init(&lane->has_job, 0, 0);
    list_push_back(&workers->lanes, &lane->link);
    return lane;
}

struct lane *lane_new_bulk(struct workers *workers, unsigned threads_max)
{
    struct lane *lane = lane_new(workers, threads_max);
    lane->is_bulk = true;
    return lane;
}

/* Starts one more thread for the lane, if possible. The thread blocks all signals, which are for
 * the program's own threads. */
static void lane_add_thread(struct lane *lane)
{
    sigset_t all, before;
    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, STACK_SIZE); /* musl's default is too small */
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    if (pthread_create(&lane->threads[lane->thread_count], &attributes, lane_thread, lane) == 0)
        lane->thread_count++;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    pthread_attr_destroy(&attributes);
}

void lane_submit(struct lane *lane, struct job *job, enum job_priority priority)
{
    struct workers *workers = lane->workers;
    job->lane = lane;
    job->cancelled = workers->state != WORKERS_RUNNING;
    lane->jobs++;
    workers->jobs++;
    pthread_mutex_lock(&workers->mutex);
    lane->unfinished++;
    if (!job->cancelled && lane->unfinished > lane->thread_count &&
        lane->thread_count < lane->threads_max)
        lane_add_thread(lane);
    if (!job->cancelled && lane->thread_count > 0) {
        list_push_back(&lane->queued[priority], &job->link);
        lane_wake_and_unlock(lane);
        return;
    }
    if (!job->cancelled) /* the process may start no more threads */
        job->run(job);
    job_end(workers, job);
    pthread_mutex_unlock(&workers->mutex);
}

void lane_cancel(struct lane *lane)
{
    pthread_mutex_lock(&lane->workers->mutex);
    for (struct job *job; (job = lane_take(lane)) != NULL;) {
        job->cancelled = true;
        job_end(lane->workers, job);
    }
    pthread_mutex_unlock(&lane->workers->mutex);
}

size_t lane_jobs(const struct lane *lane)
{
    return lane->jobs;
}

uint64_t lane_stuck_ms(const struct lane *lane)
{
    uint64_t stuck_ms = 0;
    if (lane->jobs == 0)
        return 0;
    pthread_mutex_lock(&lane->workers->mutex);
    if (!list_empty(&lane->running))
        stuck_ms = monotonic_ms() - container_of(lane->running.next, struct job, link)->started_ms;
    pthread_mutex_unlock(&lane->workers->mutex);
    return stuck_ms;
}
