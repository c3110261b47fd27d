/* invalidate: a queue of invalidations, and one worker thread.
 *
 * The kernel locks a page before it drops it. A reader that holds the lock may be waiting for our
 * reply, so invalidating from the thread that replies would deadlock. */
#include "mount/fuse/invalidate.h"

#include "base/buf.h"
#include "base/list.h"
#include "base/map.h"

#include <pthread.h>
#include <sched.h>
#include <stdlib.h>

struct job {
    struct list link;
    uint64_t node, offset, size;
    char *name;              /* dentry to drop in the directory `node`; NULL: drop pages */
    void (*call)(void *arg); /* if set, run this instead: see invalidate_call() */
    bool skip;               /* only post `done` */
    void (*done)(void *arg);
    void *arg;
};

struct invalidate_queue {
    struct invalidate_config config;
    pthread_t thread;
    pthread_mutex_t mutex; /* protects all below */
    pthread_cond_t changed;
    struct list queue;   /* the waiting jobs, oldest first */
    struct map dentries; /* dentry_key() -> its job in `queue` */
    bool dropping;       /* a job has left the queue and is in progress */
    bool ending;         /* invalidate_end() was called */
    bool closed;         /* invalidate_close() was called */
};

static struct buf dentry_key(const struct job *job)
{
    struct buf key = {0};
    buf_append(&key, &job->node, sizeof job->node);
    buf_append(&key, job->name, strlen(job->name));
    return key;
}

/* Waits for the next job. Returns NULL if the thread must end. */
static struct job *next_job(struct invalidate_queue *pages)
{
    pthread_mutex_lock(&pages->mutex);
    pages->dropping = false;
    while (list_empty(&pages->queue) && !pages->closed)
        pthread_cond_wait(&pages->changed, &pages->mutex);
    struct list *link = pages->closed ? NULL : list_pop_front(&pages->queue);
    struct job *job = link ? container_of(link, struct job, link) : NULL;
    if (job != NULL && job->name != NULL) {
        struct buf key = dentry_key(job);
        map_remove(&pages->dentries, buf_slice(&key));
        buf_free(&key);
    }
    pages->dropping = job != NULL;
    pthread_mutex_unlock(&pages->mutex);
    return job;
}

/* Posts the job's `done`; returns false if that must be retried. Holds the mutex, so that nothing
 * is posted once invalidate_close() has returned. */
static bool post_done(struct invalidate_queue *pages, const struct job *job)
{
    int error = 0;
    pthread_mutex_lock(&pages->mutex);
    if (job->done && !pages->closed)
        error = pages->config.post(pages->config.arg, job->done, job->arg);
    pthread_mutex_unlock(&pages->mutex);
    return error != -EBUSY;
}

static void run_job(const struct invalidate_config *config, const struct job *job)
{
    if (job->skip)
        return;
    if (job->call)
        job->call(job->arg);
    else if (job->name)
        config->forget(config->arg, job->node, job->name);
    else
        config->drop(config->arg, job->node, job->offset, job->size);
}

static void job_free(struct job *job)
{
    free(job->name);
    free(job);
}

static void *worker_main(void *arg)
{
    struct invalidate_queue *pages = arg;
    struct job *job;
    while ((job = next_job(pages)) != NULL) {
        run_job(&pages->config, job);
        while (!post_done(pages, job))
            sched_yield();
        job_free(job);
    }
    return NULL;
}

int invalidate_new(const struct invalidate_config *config, struct invalidate_queue **ret_pages)
{
    struct invalidate_queue *pages = base_alloc(sizeof *pages);
    *pages = (struct invalidate_queue){.config = *config};
    pthread_mutex_init(&pages->mutex, NULL);
    pthread_cond_init(&pages->changed, NULL);
    list_init(&pages->queue);
    int error = pthread_create(&pages->thread, NULL, worker_main, pages);
    if (error == 0) {
        *ret_pages = pages;
        return 0;
    }
    map_free(&pages->dentries);
    pthread_cond_destroy(&pages->changed);
    pthread_mutex_destroy(&pages->mutex);
    free(pages);
    return -error;
}

/* Returns false if a job for the same dentry has not begun yet, and so does the work of both. The
 * kernel may block the worker for as long as a directory is busy, while names keep being evicted.
 */
static bool claim_dentry(struct invalidate_queue *pages, struct job *job)
{
    struct buf key = dentry_key(job);
    bool is_new = map_get(&pages->dentries, buf_slice(&key)) == NULL;
    if (is_new)
        map_put(&pages->dentries, buf_slice(&key), job);
    buf_free(&key);
    return is_new;
}

static void enqueue(struct invalidate_queue *pages, struct job new_job)
{
    struct job *job = base_copy(&new_job, sizeof new_job);
    pthread_mutex_lock(&pages->mutex);
    job->skip |= pages->ending;
    if (job->name == NULL || claim_dentry(pages, job))
        list_push_back(&pages->queue, &job->link);
    else
        job_free(job);
    pthread_cond_signal(&pages->changed);
    pthread_mutex_unlock(&pages->mutex);
}

void invalidate_pages(struct invalidate_queue *pages, uint64_t node, uint64_t offset, uint64_t size,
                      void (*done)(void *done_arg), void *done_arg)
{
    enqueue(
        pages,
        (struct job){.node = node, .offset = offset, .size = size, .done = done, .arg = done_arg});
}

void invalidate_call(struct invalidate_queue *pages, void (*call)(void *arg),
                     void (*done)(void *arg), void *arg)
{
    enqueue(pages, (struct job){.call = call, .done = done, .arg = arg});
}

void invalidate_dentry(struct invalidate_queue *pages, uint64_t parent, const char *name)
{
    enqueue(pages, (struct job){.node = parent, .name = base_string(slice_str(name))});
}

void invalidate_end(struct invalidate_queue *pages, void (*ended)(void *ended_arg), void *ended_arg)
{
    enqueue(pages, (struct job){.skip = true, .done = ended, .arg = ended_arg});
    pthread_mutex_lock(&pages->mutex);
    pages->ending = true;
    pthread_mutex_unlock(&pages->mutex);
}

void invalidate_close(struct invalidate_queue *pages)
{
    pthread_mutex_lock(&pages->mutex);
    pages->closed = true;
    pthread_cond_signal(&pages->changed);
    pthread_mutex_unlock(&pages->mutex);
}

bool invalidate_busy(struct invalidate_queue *pages)
{
    pthread_mutex_lock(&pages->mutex);
    bool busy = pages->dropping || !list_empty(&pages->queue);
    pthread_mutex_unlock(&pages->mutex);
    return busy;
}

bool invalidate_idle(struct invalidate_queue *pages)
{
    pthread_mutex_lock(&pages->mutex);
    bool idle = pages->closed && !pages->dropping;
    pthread_mutex_unlock(&pages->mutex);
    return idle;
}

void invalidate_free(struct invalidate_queue *pages)
{
    pthread_join(pages->thread, NULL);
    LIST_ITEMS (struct job, job, &pages->queue, link)
        job_free(job);
    map_free(&pages->dentries);
    pthread_cond_destroy(&pages->changed);
    pthread_mutex_destroy(&pages->mutex);
    free(pages);
}
