/* old_value_purge: carries out ACTION_PURGE, which removes old values of some keys from the disk.
 *
 * A request first waits for a sync, which deletes the value files that earlier commits replaced,
 * and until the bodies that they freed are punched. Then the database is purged on the thread pool,
 * one request at a time, and the core gets EVENT_PURGED.
 * Requests that are unfinished when the node stops get no answer.
 *
 * The same steps reclaim the space of replaced records, when io/store/garbage_estimate.h says that
 * it is due, and compact a range of the listing index, when io/store/deletion_markers.h does. */
#include <limits.h>
#include <stdlib.h>

#include "io/recovery/quarantine.h"
#include "io/store/garbage_estimate.h"
#include "io/store/ledger.h"
#include "io/store/deletion_markers.h"
#include "io/store/reserve_file.h"
#include "io/store/stores.h"

enum {
    RECLAIM_CHECK_MS = 500,
    /* Minimum pause after a compaction; a slower one pauses as long as it took. */
    RECLAIM_PAUSE_MS = 2000,
    RECLAIM_RETRY_MS = 10000,
    /* Pause after a compaction of deletion markers, as a multiple of its duration; they recur for
     * as long as a directory is used as a queue. */
    MARKERS_PAUSE_FACTOR = 4,
    FULL_BYTES = 2 << 20, /* with less space beyond the reserve, puts begin to fail */
};

struct ledger_purge {
    struct list link; /* in ledger->purges */
    struct ledger *ledger;
    struct resume resume;
    struct batch keys;
    /* True if the node started it to reclaim space; the core gets no answer. */
    bool reclaims;
    struct blob *first, *last; /* range of the listing index to compact, instead of `keys` */
    uint64_t began_ms;
    enum { PURGE_SYNCING, PURGE_QUEUED, PURGE_RUNNING } state;
    uint64_t generation; /* number of the store sync that the purge waits for */
    uv_work_t work;
    int status, bodies_status;
};

static void answer(struct ledger *ledger, struct resume resume, int status)
{
    char aside[PATH_MAX];
    struct core_event event = {.type = EVENT_PURGED, .resume = resume, .status = status};
    if (ledger->data != NULL && quarantine_find(ledger->data, aside, sizeof aside))
        event.aside = aside;
    driver_event(ledger->driver, &event);
}

static void purge_free(struct ledger_purge *purge)
{
    list_remove(&purge->link);
    batch_free(&purge->keys);
    blob_unref(&purge->first);
    blob_unref(&purge->last);
    free(purge);
}

static void purge_finish(struct ledger_purge *purge, int status)
{
    struct ledger *ledger = purge->ledger;
    uint64_t now_ms = uv_hrtime() / 1000000, took_ms = now_ms - purge->began_ms;
    if (purge->first != NULL) {
        ledger->markers_at_ms = now_ms + MARKERS_PAUSE_FACTOR * took_ms;
        driver_log(ledger->driver, 3, "compaction of the listing index: %s after %llu ms",
                   status == 0 ? "done" : strerror(-status), (unsigned long long)took_ms);
    } else if (purge->reclaims) {
        ledger->reclaim_at_ms =
            now_ms + max_u64(took_ms, status < 0 ? RECLAIM_RETRY_MS : RECLAIM_PAUSE_MS);
        ledger->garbage_is_counted = ledger->garbage_is_counted && status == 0;
        driver_log(ledger->driver, 3, "compaction to reclaim space: %s after %llu ms",
                   status == 0 ? "done" : strerror(-status), (unsigned long long)took_ms);
    } else {
        answer(ledger, purge->resume, status);
    }
    purge_free(purge);
}

static void purge_on_work(uv_work_t *work)
{
    struct ledger_purge *purge = container_of(work, struct ledger_purge, work);
    if (purge->first != NULL) {
        purge->status = rocksdb_listing_compact(purge->ledger->store, blob_slice(purge->first),
                                                blob_slice(purge->last));
        return;
    }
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
    purge_finish(purge, purge->status < 0 ? purge->status : purge->bodies_status);
    start_next(ledger);
}

/* Starts the oldest purge request on the thread pool, if its sync is complete and the bodies that
 * it waits for are erased. Syncs complete in order, so only the oldest request can be the next
 * one. */
static void start_next(struct ledger *ledger)
{
    if (list_empty(&ledger->purges) || ledger->driver->closing)
        return;
    struct ledger_purge *purge = container_of(ledger->purges.next, struct ledger_purge, link);
    if (purge->state != PURGE_QUEUED)
        return;
    if (ledger->bodies.packs != NULL && !purge->reclaims)
        purge->bodies_status = packs_purged(ledger->bodies.packs, purge->generation);
    if (purge->bodies_status == -EAGAIN)
        return;
    purge->state = PURGE_RUNNING;
    uv_queue_work(&ledger->driver->loop, &purge->work, purge_on_work, purge_on_work_done);
}

void ledger_purge_resume(struct ledger *ledger)
{
    start_next(ledger);
}

void ledger_purge_synced(struct ledger_purge *purge, int status)
{
    struct ledger *ledger = purge->ledger;
    purge->generation = ledger->bodies.synced;
    if (status < 0)
        purge_finish(purge, status);
    else
        purge->state = PURGE_QUEUED;
    start_next(ledger);
}

/* Queues a purge request for `keys`, asks for the sync that must precede it, and returns the
 * request. Takes ownership of the keys. */
static struct ledger_purge *purge_begin(struct ledger *ledger, struct batch *keys,
                                        bool follows_commits)
{
    struct ledger_purge *purge = base_alloc(sizeof *purge);
    *purge =
        (struct ledger_purge){.ledger = ledger, .keys = *keys, .began_ms = uv_hrtime() / 1000000};
    *keys = (struct batch){0};
    list_push_back(&ledger->purges, &purge->link);
    struct ledger_group *unwritten = follows_commits ? ledger_last_unwritten(ledger) : NULL;
    ledger_waiters_add(unwritten != NULL ? &unwritten->waiters : &ledger->unsynced,
                       (struct ledger_waiter){.purge = purge, .durable = true});
    ledger_sync_wanted(ledger);
    return purge;
}

/* The compaction is optional, so it needs a second reserve of free space. */
static void compact_markers_if_due(struct ledger *ledger, uint64_t available, uint64_t now_ms)
{
    struct blob *first, *last;
    if (now_ms < ledger->markers_at_ms || available < ledger->reserve ||
        !markers_take_range(rocksdb_markers(ledger->store), ledger->table_bytes, &first, &last))
        return;
    struct ledger_purge *purge = purge_begin(ledger, &(struct batch){0}, false);
    purge->reclaims = true;
    purge->first = first;
    purge->last = last;
}

void ledger_reclaim_if_due(struct ledger *ledger)
{
    uint64_t now_ms = uv_hrtime() / 1000000;
    if (ledger->store == NULL || ledger->store->ops != &store_rocksdb ||
        now_ms < ledger->reclaim_at_ms || !list_empty(&ledger->purges) || ledger->driver->leaving ||
        ledger->driver->stopping)
        return;
    ledger->reclaim_at_ms = now_ms + RECLAIM_CHECK_MS;
    ledger->table_bytes = rocksdb_table_bytes(ledger->store);
    ledger_measure_room(ledger);
    if (reserve_file_can_grow(rocksdb_reserve(ledger->store)))
        ledger_soil(ledger); /* the next sync fills it */
    struct garbage *garbage = rocksdb_garbage(ledger->store);
    struct batch keys = {0};
    uint64_t available = ledger->room - min_u64(ledger->room, ledger->reserve);
    if (!ledger->garbage_is_counted && available < FULL_BYTES && ledger->table_bytes > FULL_BYTES) {
        ledger->garbage_is_counted = true; /* no keys: all of them */
    } else if (garbage_is_due(garbage, ledger->table_bytes, available) &&
               !garbage_postpone(garbage, ledger->table_bytes, available, now_ms)) {
        for (size_t i = 0; i < garbage->key_count; i++)
            batch_remove(&keys, TOYSTORE_RECORDS, blob_slice(garbage->keys[i]));
    } else {
        compact_markers_if_due(ledger, available, now_ms);
        return;
    }
    garbage_clear(garbage);
    purge_begin(ledger, &keys, false)->reclaims = true;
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
    purge_begin(ledger, &action->batch, true)->resume = action->resume;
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
