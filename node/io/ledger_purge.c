/* ledger_purge: carries out ACTION_PURGE, which removes old values of some keys from the disk.
 *
 * A request first waits for a sync, which deletes the value files that earlier commits replaced.
 * Then the database is purged on the thread pool, one request at a time, and the core gets
 * EVENT_PURGED. Requests that are unfinished when the node stops get no answer. */
#include <limits.h>
#include <stdlib.h>

#include "io/aside.h"
#include "io/ledger.h"
#include "io/stores.h"

struct ledger_purge {
    struct list link; /* in ledger->purges */
    struct ledger *ledger;
    struct resume resume;
    struct batch keys;
    enum { PURGE_SYNCING, PURGE_QUEUED, PURGE_RUNNING } state;
    uv_work_t work;
    int status;
};

static void answer(struct ledger *ledger, struct resume resume, int status)
{
    char aside[PATH_MAX];
    struct core_event event = {.type = EVENT_PURGED, .resume = resume, .status = status};
    if (ledger->data != NULL && aside_find(ledger->data, aside, sizeof aside))
        event.aside = aside;
    driver_event(ledger->driver, &event);
}

static void purge_free(struct ledger_purge *purge)
{
    list_remove(&purge->link);
    batch_free(&purge->keys);
    free(purge);
}

static void purge_finish(struct ledger_purge *purge, int status)
{
    answer(purge->ledger, purge->resume, status);
    purge_free(purge);
}

static void purge_on_work(uv_work_t *work)
{
    struct ledger_purge *purge = container_of(work, struct ledger_purge, work);
    struct slice *keys = base_alloc((purge->keys.count + 1) * sizeof *keys);
    for (size_t i = 0; i < purge->keys.count; i++)
        keys[i] = blob_slice(purge->keys.writes[i].key);
    purge->status = rocksdb_records_purge(purge->ledger->store, keys, purge->keys.count);
    free(keys);
}

static void start_next(struct ledger *ledger);

static void purge_on_work_done(uv_work_t *work, int status)
{
    struct ledger_purge *purge = container_of(work, struct ledger_purge, work);
    struct ledger *ledger = purge->ledger;
    (void)status; /* the work is never cancelled */
    if (ledger->driver->closing)
        return;
    purge_finish(purge, purge->status);
    start_next(ledger);
}

/* Syncs complete in order, so only the oldest request can be the next one. */
static void start_next(struct ledger *ledger)
{
    if (list_empty(&ledger->purges) || ledger->driver->closing)
        return;
    struct ledger_purge *purge = container_of(ledger->purges.next, struct ledger_purge, link);
    if (purge->state != PURGE_QUEUED)
        return;
    purge->state = PURGE_RUNNING;
    uv_queue_work(&ledger->driver->loop, &purge->work, purge_on_work, purge_on_work_done);
}

void ledger_purge_synced(struct ledger_purge *purge, int status)
{
    struct ledger *ledger = purge->ledger;
    if (status < 0)
        purge_finish(purge, status);
    else
        purge->state = PURGE_QUEUED;
    start_next(ledger);
}

void ledger_purge_action(struct ledger *ledger, struct action *action)
{
    if (ledger->store == NULL || ledger->store->ops == &store_memory) {
        answer(ledger, action->resume, 0);
        return;
    }
    if (ledger->store->ops != &store_rocksdb) {
        answer(ledger, action->resume, -ENOTSUP);
        return;
    }
    struct ledger_purge *purge = base_alloc(sizeof *purge);
    *purge =
        (struct ledger_purge){.ledger = ledger, .resume = action->resume, .keys = action->batch};
    action->batch = (struct batch){0};
    list_push_back(&ledger->purges, &purge->link);
    ledger_flush_all(ledger);
    ledger_waiters_add(&ledger->unsynced, (struct ledger_waiter){.purge = purge, .durable = true});
    ledger_sync_wanted(ledger);
}

void ledger_purge_cancel(struct ledger *ledger)
{
    if (!list_empty(&ledger->purges))
        rocksdb_purge_cancel(ledger->store);
}

void ledger_purge_free(struct ledger *ledger)
{
    for (struct list *link = ledger->purges.next, *next; link != &ledger->purges; link = next) {
        next = link->next;
        purge_free(container_of(link, struct ledger_purge, link));
    }
}
