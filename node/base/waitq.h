/* Wait queue: callbacks that wait for an event of their own thread, woken in order of arrival.
 * A zeroed queue is empty. A queue that has been used must not be copied. */
#ifndef TOYSTORE_BASE_WAITQ_H
#define TOYSTORE_BASE_WAITQ_H

#include "base/list.h"

#include <stdlib.h>

typedef void waitq_fn(void *arg, int error);

struct waitq {
    struct list waiters;
};

struct waiter {
    struct list link;
    uint64_t upto; /* counter value at which waitq_wake_upto() wakes this waiter */
    waitq_fn *done;
    void *arg;
};

static inline bool waitq_empty(const struct waitq *queue)
{
    return !list_linked(&queue->waiters) || list_empty(&queue->waiters);
}

/* Queues `done` to be called once a counter reaches `upto`; see waitq_wake_upto(). */
static inline void waitq_add_upto(struct waitq *queue, uint64_t upto, waitq_fn *done, void *arg)
{
    struct waiter *waiter = base_alloc(sizeof *waiter);
    *waiter = (struct waiter){.upto = upto, .done = done, .arg = arg};
    if (!list_linked(&queue->waiters))
        list_init(&queue->waiters);
    list_push_back(&queue->waiters, &waiter->link);
}

/* Queues `done`, which the next waitq_wake() calls once. A NULL `done` only occupies the queue. */
static inline void waitq_add(struct waitq *queue, waitq_fn *done, void *arg)
{
    waitq_add_upto(queue, 0, done, arg);
}

/* Moves the waiters whose `upto` is at most `reached` to the end of `to`, without waking them. */
static inline void waitq_move_upto(struct waitq *to, struct waitq *from, uint64_t reached)
{
    if (!list_linked(&to->waiters))
        list_init(&to->waiters);
    if (waitq_empty(from))
        return;
    LIST_EACH(link, &from->waiters)
    {
        if (container_of(link, struct waiter, link)->upto > reached)
            continue;
        list_remove(link);
        list_push_back(&to->waiters, link);
    }
}

/* Moves all waiters to the end of `to`, without waking them. */
static inline void waitq_move(struct waitq *to, struct waitq *from)
{
    waitq_move_upto(to, from, UINT64_MAX);
}

/* Removes the waiters whose `upto` is at most `reached`, and calls them with `error`. */
static inline void waitq_wake_upto(struct waitq *queue, uint64_t reached, int error)
{
    struct waitq woken = {0};
    waitq_move_upto(&woken, queue, reached);
    LIST_ITEMS (struct waiter, waiter, &woken.waiters, link) {
        if (waiter->done)
            waiter->done(waiter->arg, error);
        free(waiter);
    }
}

/* Empties the queue, and then calls its waiters with `error`. A callback may free the queue, or
 * join it again to wait for the next wake. */
static inline void waitq_wake(struct waitq *queue, int error)
{
    waitq_wake_upto(queue, UINT64_MAX, error);
}

/* Empties the queue without calling its waiters. */
static inline void waitq_discard(struct waitq *queue)
{
    while (!waitq_empty(queue))
        free(container_of(list_pop_front(&queue->waiters), struct waiter, link));
}

#endif
