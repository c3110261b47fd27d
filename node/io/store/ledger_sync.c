/* ledger_sync: makes what was written survive a power loss, on the thread pool: at once for durable
 * commits, one sync serving all that wait, and every second for the log of the others.
 *
 * Enters from io/store/ledger.c; leaves to the store, and to io/store/ledger.c with commits that
 * are done. */
#include "io/store/ledger.h"
#include "io/store/reserve_file.h"
#include "io/store/stores.h"

#include <stdlib.h>

static void begin_sync(struct ledger *ledger);

static void on_second(uv_timer_t *timer)
{
    begin_sync(timer->data);
}

void ledger_sync_init(struct ledger *ledger)
{
    uv_timer_init(&ledger->driver->loop, &ledger->sync_timer);
    ledger->sync_timer.data = ledger;
}

/* The timer for what is not synced yet: the log within a second, values within half a minute. */
static void arm(struct ledger *ledger)
{
    uint64_t since_ms = uv_hrtime() / 1000000 - ledger->values_synced_ms;
    uint64_t wait_ms =
        ledger->dirty ? SYNC_INTERVAL_MS : SYNC_VALUES_MS - min_u64(since_ms, SYNC_VALUES_MS);
    if (!ledger->dirty && !ledger->values_dirty)
        return;
    if (!uv_is_active((uv_handle_t *)&ledger->sync_timer) ||
        uv_timer_get_due_in(&ledger->sync_timer) > wait_ms)
        uv_timer_start(&ledger->sync_timer, on_second, wait_ms, 0);
}

/* Something was written. */
void ledger_soil(struct ledger *ledger)
{
    ledger->dirty = ledger->values_dirty = true;
    arm(ledger);
}

void ledger_sync_wanted(struct ledger *ledger)
{
    if (ledger->unsynced.count > 0)
        begin_sync(ledger);
}

void ledger_sync_release(struct ledger *ledger)
{
    for (const struct ledger_waiter *oldest; (oldest = fifo_at(&ledger->held, 0)) != NULL;) {
        if (packs_serials_lag(ledger->bodies.packs, oldest->generation))
            return;
        fifo_pop(&ledger->held, fifo_push(&ledger->done, sizeof *oldest), sizeof *oldest);
    }
}

/* No durable commit succeeds while the start file cannot be written. */
static int write_start_file(struct ledger *ledger)
{
    struct reserve_file *reserve = rocksdb_reserve(ledger->store);
    int status = start_file_write(&ledger->start, ledger->start_bytes);
    if (status != -ENOSPC || reserve == NULL)
        return status;
    reserve_file_borrow(reserve, LOAN_ALL);
    status = start_file_write(&ledger->start, ledger->start_bytes);
    reserve_file_end_loan(reserve);
    reserve_file_fill(reserve, false);
    return status;
}

static void on_work(uv_work_t *work)
{
    struct ledger *ledger = container_of(work, struct ledger, work);
    const struct toystore_store_ops *ops = ledger->store->ops;
    ledger->sync_status =
        ledger->sync_log ? ops->sync_log(ledger->store) : ops->sync(ledger->store);
    if (ledger->sync_status == 0 && ledger->start_bytes != NULL)
        ledger->sync_status = write_start_file(ledger);
    if (ledger->sync_status == 0)
        ledger_device_try(ledger);
}

static void on_synced(uv_work_t *work, int status)
{
    struct ledger *ledger = container_of(work, struct ledger, work);
    (void)status; /* it is never cancelled */
    ledger->sync_running = false;
    blob_unref(&ledger->start_bytes);
    if (ledger->sync_status < 0) {
        ledger->start.dirty = true;
        ledger_complain(ledger, "the store could not be synced", ledger->sync_status);
        ledger_soil(ledger);
    } else if (ledger->names.syncing) {
        ledger_names_synced(ledger);
    }
    for (struct ledger_waiter waiter; fifo_pop(&ledger->syncing, &waiter, sizeof waiter);) {
        waiter.status =
            ledger->sync_status == 0 || ledger->sync_status == -ENOSPC ? ledger->sync_status : -EIO;
        waiter.generation = ledger->bodies.syncing;
        bool may_wait = waiter.confirms_bodies && waiter.status == 0 && ledger->bodies.packs != NULL;
        ledger_waiters_add(may_wait ? &ledger->held : &ledger->done, waiter);
    }
    if (ledger->driver->closing)
        return;
    ledger_device_after_sync(ledger, ledger->sync_status);
    if (ledger->sync_status == 0 && ledger->bodies.packs != NULL) {
        ledger->bodies.synced = ledger->bodies.syncing;
        packs_synced(ledger->bodies.packs, ledger->bodies.synced);
    }
    ledger_reclaim_if_due(ledger);
    /* A change of the block size writes to the disk, so it waits while that is full. */
    if (ledger->store->ops == &store_rocksdb && ledger->room >= ledger->reserve)
        rocksdb_set_replicated(ledger->store, core_is_replicated(ledger->driver->core));
    ledger_sync_wanted(ledger);
    arm(ledger);
}

/* Is the log enough this time? Nobody waits for more, and values are not due. */
static bool log_is_enough(const struct ledger *ledger, bool waiting)
{
    uint64_t since_ms = uv_hrtime() / 1000000 - ledger->values_synced_ms;
    return !waiting && ledger->store->ops->sync_log != NULL && since_ms < SYNC_VALUES_MS;
}

static void begin_sync(struct ledger *ledger)
{
    bool waiting = ledger->unsynced.count > 0;
    if (ledger->sync_running || (!waiting && !ledger->dirty && !ledger->values_dirty))
        return; /* those who wait are served by the next one */
    struct fifo empty = ledger->syncing;
    ledger->syncing = ledger->unsynced;
    ledger->unsynced = empty;
    ledger->dirty = false;
    ledger->names.syncing = ledger->names.state == NAMES_UNSYNCED;
    ledger->sync_running = true;
    ledger->sync_log = log_is_enough(ledger, waiting);
    if (!ledger->sync_log) {
        ledger->values_dirty = false;
        ledger->values_synced_ms = uv_hrtime() / 1000000;
    }
    if (ledger->bodies.packs != NULL)
        ledger->bodies.syncing = packs_sync_begins(ledger->bodies.packs);
    ledger->start_bytes = start_file_take(&ledger->start);
    ledger_device_before_sync(ledger);
    uv_timer_stop(&ledger->sync_timer);
    uv_queue_work(&ledger->driver->loop, &ledger->work, on_work, on_synced);
}

bool ledger_busy(const struct ledger *ledger)
{
    return ledger->sync_running || ledger->unsynced.count > 0 || ledger->held.count > 0 ||
           ledger->done.count > 0 || !list_empty(&ledger->groups);
}

void ledger_close(struct ledger *ledger)
{
    ledger_purge_cancel(ledger);
    ledger_flush_all(ledger);
    if (ledger->bodies.packs != NULL)
        packs_flush(ledger->bodies.packs);
    bool soiled = ledger->store != NULL && (ledger->dirty || ledger->values_dirty);
    if (soiled && ledger->store->ops->sync(ledger->store) < 0)
        driver_log(ledger->driver, 0,
                   "the store could not be synced at shutdown: a power loss "
                   "could lose its last writes; check the disk");
    else if (soiled)
        ledger_names_synced(ledger);
    ledger->dirty = ledger->values_dirty = false;
}
