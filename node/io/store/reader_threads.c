/* reader_threads: see reader_threads.h. Rows, background scans, read-ahead and value files have
 * separate threads, so that a long scan or a hung file delays no client's row. The callers' pools
 * bound the queues, except that of the read-ahead, for which no caller waits. */
#include "io/store/reader_threads.h"

#include <pthread.h>
#include <stdlib.h>

enum {
    ROW_THREADS = 48, /* 32 requests at once, and the reads of their commits and of other work */
    SCAN_THREADS = 4,
    FILE_THREADS = 32,
    AHEAD_THREADS = 4,
    AHEAD_JOBS_MAX = 16, /* pending read-ahead jobs; further ones are dropped */
    /* Tries of one read after which the event loop blocks on the disk, since the caller would
     * otherwise never finish. Each failure adds rows, so few are needed, unless the database is
     * reopened again and again. */
    FAILURES_MAX = 64
};

struct readers {
    struct toystore_store *store;
    struct lane *rows, *scans, *files, *ahead;
    pthread_mutex_t mutex;
    pthread_cond_t job_ended;
    size_t store_users; /* jobs that are using the store, or will */
};

struct fetch_job {
    struct job job;
    struct fetch *fetch;
    struct readers *readers; /* NULL for a value file: its job may outlive the store */
};

struct readers *readers_new(struct workers *workers, struct toystore_store *store)
{
    if (store == NULL || store->ops != &store_rocksdb)
        return NULL;
    struct readers *readers = base_alloc(sizeof *readers);
    readers->store = store;
    readers->rows = lane_new(workers, ROW_THREADS);
    readers->scans = lane_new(workers, SCAN_THREADS);
    readers->files = lane_new(workers, FILE_THREADS);
    readers->ahead = lane_new(workers, AHEAD_THREADS);
    pthread_mutex_init(&readers->mutex, NULL);
    pthread_cond_init(&readers->job_ended, NULL);
    return readers;
}

void readers_free(struct readers *readers)
{
    if (readers == NULL)
        return;
    pthread_mutex_lock(&readers->mutex);
    while (readers->store_users > 0)
        pthread_cond_wait(&readers->job_ended, &readers->mutex);
    pthread_mutex_unlock(&readers->mutex);
    pthread_cond_destroy(&readers->job_ended);
    pthread_mutex_destroy(&readers->mutex);
    free(readers);
}

static void leave_store(struct readers *readers)
{
    if (readers == NULL)
        return;
    pthread_mutex_lock(&readers->mutex);
    readers->store_users--;
    pthread_cond_signal(&readers->job_ended);
    pthread_mutex_unlock(&readers->mutex);
}

static void fetch_job_run(struct job *job)
{
    struct fetch_job *read = container_of(job, struct fetch_job, job);
    rocksdb_fetch_run(read->fetch);
    leave_store(read->readers);
}

static void fetch_job_on_done(struct job *job)
{
    struct fetch_job *read = container_of(job, struct fetch_job, job);
    if (job->cancelled)
        leave_store(read->readers);
    struct fetch_set *rows = fetch_finish(read->fetch, !job->cancelled);
    free(read);
    if (rows != NULL && rows->unfinished == 0) {
        struct attempt *attempt = container_of(rows, struct attempt, rows);
        attempt->retry(attempt);
    }
}

static void fetch_submit(struct fetch_set *rows, struct fetch *fetch)
{
    struct attempt *attempt = container_of(rows, struct attempt, rows);
    struct readers *readers = attempt->readers;
    if (fetch->kind == FETCH_AHEAD && lane_jobs(readers->ahead) >= AHEAD_JOBS_MAX) {
        fetch_finish(fetch, false);
        return;
    }
    struct fetch_job *read = base_alloc(sizeof *read);
    *read = (struct fetch_job){.job = {.run = fetch_job_run, .done = fetch_job_on_done},
                               .fetch = fetch};
    if (fetch->kind == FETCH_FILE) {
        lane_submit(readers->files, &read->job, attempt->priority);
        return;
    }
    read->readers = readers;
    pthread_mutex_lock(&readers->mutex);
    readers->store_users++;
    pthread_mutex_unlock(&readers->mutex);
    struct lane *lane = readers->rows;
    if (fetch->kind == FETCH_AHEAD)
        lane = readers->ahead;
    else if (fetch->kind == FETCH_RANGE && attempt->priority == JOB_BACKGROUND)
        lane = readers->scans;
    lane_submit(lane, &read->job, attempt->priority);
}

void attempt_begin(struct attempt *attempt, struct readers *readers, enum job_priority priority,
                   void (*retry)(struct attempt *attempt))
{
    assert(!attempt_waits(attempt));
    attempt->rows.submit = fetch_submit;
    attempt->readers = readers;
    attempt->retry = retry;
    attempt->priority = priority;
    if (readers != NULL && attempt->failures < FAILURES_MAX)
        rocksdb_fetch_begin(readers->store, &attempt->rows);
}

bool attempt_end(struct attempt *attempt)
{
    if (attempt->readers != NULL)
        rocksdb_fetch_end(attempt->readers->store);
    attempt->failures = attempt_waits(attempt) ? attempt->failures + 1 : 0;
    return !attempt_waits(attempt);
}

void attempt_release(struct attempt *attempt)
{
    fetch_set_release(&attempt->rows);
    attempt->failures = 0;
}

void attempt_move(struct attempt *to, struct attempt *from)
{
    assert(to->rows.fetches == NULL);
    *to = *from;
    *from = (struct attempt){0};
    for (struct fetch *fetch = to->rows.fetches; fetch != NULL; fetch = fetch->next_in_set)
        fetch->set = &to->rows;
}
