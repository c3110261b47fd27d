/* pages: a queue, and one thread that works it off.
 *
 * The kernel locks a page before it takes it away. A reader that holds the lock may be waiting for
 * an answer of ours, so the thread that answers would wait for itself if it told the kernel.
 *
 * Enters from mount/session.c; leaves to the kernel, by a hook. */
#include "mount/pages.h"

#include "base/list.h"

#include <pthread.h>
#include <sched.h>
#include <stdlib.h>

struct drop {
    struct list link;
    uint64_t node, offset, size;
    char *name;              /* to be forgotten, in the directory `node`; NULL: pages are */
    void (*call)(void *arg); /* if set, nothing is forgotten: see pages_call() */
    bool skip;               /* there is nothing to tell the kernel */
    void (*done)(void *arg);
    void *arg;
};

struct pages {
    struct pages_config config;
    pthread_t thread;
    pthread_mutex_t mutex; /* of all below */
    pthread_cond_t changed;
    struct list queue; /* of drops, oldest first */
    bool dropping;     /* the first one has left the queue and is being worked on */
    bool ending;       /* pages_end was called */
    bool closed;       /* pages_close was called */
};

/* The next one to work on; NULL: the thread must end. */
static struct drop *next(struct pages *pages)
{
    pthread_mutex_lock(&pages->mutex);
    pages->dropping = false;
    while (list_empty(&pages->queue) && !pages->closed)
        pthread_cond_wait(&pages->changed, &pages->mutex);
    struct list *link = pages->closed ? NULL : list_pop_front(&pages->queue);
    pages->dropping = link != NULL;
    pthread_mutex_unlock(&pages->mutex);
    return link ? container_of(link, struct drop, link) : NULL;
}

/* With the mutex held, so that nothing is posted once pages_close has returned. */
static bool tell_done(struct pages *pages, const struct drop *drop)
{
    int error = 0;
    pthread_mutex_lock(&pages->mutex);
    if (drop->done && !pages->closed)
        error = pages->config.post(pages->config.arg, drop->done, drop->arg);
    pthread_mutex_unlock(&pages->mutex);
    return error != -EBUSY;
}

static void tell_kernel(const struct pages_config *config, const struct drop *drop)
{
    if (drop->skip)
        return;
    if (drop->call)
        drop->call(drop->arg);
    else if (drop->name)
        config->forget(config->arg, drop->node, drop->name);
    else
        config->drop(config->arg, drop->node, drop->offset, drop->size);
}

static void drop_free(struct drop *drop)
{
    free(drop->name);
    free(drop);
}

static void *work(void *arg)
{
    struct pages *pages = arg;
    struct drop *drop;
    while ((drop = next(pages)) != NULL) {
        tell_kernel(&pages->config, drop);
        while (!tell_done(pages, drop))
            sched_yield();
        drop_free(drop);
    }
    return NULL;
}

int pages_new(const struct pages_config *config, struct pages **ret_pages)
{
    struct pages *pages = base_alloc(sizeof *pages);
    *pages = (struct pages){.config = *config};
    pthread_mutex_init(&pages->mutex, NULL);
    pthread_cond_init(&pages->changed, NULL);
    list_init(&pages->queue);
    int error = pthread_create(&pages->thread, NULL, work, pages);
    if (error == 0) {
        *ret_pages = pages;
        return 0;
    }
    pthread_cond_destroy(&pages->changed);
    pthread_mutex_destroy(&pages->mutex);
    free(pages);
    return -error;
}

static void enqueue(struct pages *pages, struct drop *drop)
{
    pthread_mutex_lock(&pages->mutex);
    drop->skip |= pages->ending;
    list_push_back(&pages->queue, &drop->link);
    pthread_cond_signal(&pages->changed);
    pthread_mutex_unlock(&pages->mutex);
}

void pages_drop(struct pages *pages, uint64_t node, uint64_t offset, uint64_t size,
                void (*done)(void *done_arg), void *done_arg)
{
    struct drop *drop = base_alloc(sizeof *drop);
    *drop =
        (struct drop){.node = node, .offset = offset, .size = size, .done = done, .arg = done_arg};
    enqueue(pages, drop);
}

void pages_call(struct pages *pages, void (*call)(void *arg), void (*done)(void *arg), void *arg)
{
    struct drop *drop = base_alloc(sizeof *drop);
    *drop = (struct drop){.call = call, .done = done, .arg = arg};
    enqueue(pages, drop);
}

void pages_forget(struct pages *pages, uint64_t parent, const char *name)
{
    struct drop *drop = base_alloc(sizeof *drop);
    *drop = (struct drop){.node = parent, .name = base_string(slice_str(name))};
    enqueue(pages, drop);
}

void pages_end(struct pages *pages, void (*ended)(void *ended_arg), void *ended_arg)
{
    struct drop *last = base_alloc(sizeof *last);
    *last = (struct drop){.skip = true, .done = ended, .arg = ended_arg};
    enqueue(pages, last);
    pthread_mutex_lock(&pages->mutex);
    pages->ending = true;
    pthread_mutex_unlock(&pages->mutex);
}

void pages_close(struct pages *pages)
{
    pthread_mutex_lock(&pages->mutex);
    pages->closed = true;
    pthread_cond_signal(&pages->changed);
    pthread_mutex_unlock(&pages->mutex);
}

bool pages_idle(struct pages *pages)
{
    pthread_mutex_lock(&pages->mutex);
    bool idle = pages->closed && !pages->dropping;
    pthread_mutex_unlock(&pages->mutex);
    return idle;
}

void pages_free(struct pages *pages)
{
    pthread_join(pages->thread, NULL);
    LIST_EACH(link, &pages->queue)
    {
        drop_free(container_of(link, struct drop, link));
    }
    pthread_cond_destroy(&pages->changed);
    pthread_mutex_destroy(&pages->mutex);
    free(pages);
}
