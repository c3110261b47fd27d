/* listing_index_rebuild: rebuilds the listing index while the node runs. If part of the index is
 * unreadable, the node drops the index and recreates it from the records, in short slices between
 * other work. Until that is complete, listing a directory on this node returns an error, never a
 * partial list. This restores only the main range; the core builds the others (EVENT_INDEX_RESET).
 */
#include "io/store/ledger.h"
#include "io/store/stores.h"

enum { NAMES_SLICE_US = 3000, NAMES_PAUSE_MS = 2, NAMES_RETRY_MS = 1000 };

static void rebuild_on_timer(uv_timer_t *timer);

static void rebuild_on_rows_read(struct attempt *reads)
{
    rebuild_on_timer(&container_of(reads, struct ledger_names, reads)->timer);
}

static void rebuild_on_timer(uv_timer_t *timer)
{
    struct ledger *ledger = timer->data;
    struct ledger_names *names = &ledger->names;
    uint64_t until = uv_hrtime() + NAMES_SLICE_US * 1000ull;
    int status = 1;
    if (ledger->driver->closing)
        return;
    while (status == 1 && uv_hrtime() < until) {
        attempt_begin(&names->reads, ledger->readers, JOB_BACKGROUND, rebuild_on_rows_read);
        status = reindex_names(ledger->store, &names->walk);
        if (!attempt_end(&names->reads))
            return;
        attempt_release(&names->reads);
    }
    if (status == 0) {
        names->state = NAMES_UNSYNCED;
        buf_free(&names->walk.from);
        rocksdb_names_made(ledger->store);
        ledger_soil(ledger);
        driver_log(ledger->driver, 2, "the index of names has been rebuilt");
        driver_event(ledger->driver, &(struct core_event){.type = EVENT_INDEX_RESET});
    } else if (status == -EUCLEAN) {
        names->state = NAMES_GIVEN_UP; /* the next start repairs it */
    } else {
        uv_timer_start(timer, rebuild_on_timer, status == 1 ? NAMES_PAUSE_MS : NAMES_RETRY_MS, 0);
    }
}

void ledger_names_init(struct ledger *ledger)
{
    uv_timer_init(&ledger->driver->loop, &ledger->names.timer);
    ledger->names.timer.data = ledger;
}

void ledger_names_unread(struct ledger *ledger)
{
    struct ledger_names *names = &ledger->names;
    if (ledger->store->ops != &store_rocksdb || names->state == NAMES_MADE ||
        names->state == NAMES_GIVEN_UP || rocksdb_names_drop(ledger->store) < 0)
        return;
    driver_log(ledger->driver, 1,
               "part of the directory index is corrupt; rebuilding it from the records. "
               "Until that is done, this node cannot list directories");
    names->state = NAMES_MADE;
    names->walk = (struct reindex_names){.by_tokens = false};
    uv_timer_start(&names->timer, rebuild_on_timer, 0, 0);
    driver_event(ledger->driver, &(struct core_event){.type = EVENT_INDEX_RESET});
}

void ledger_names_synced(struct ledger *ledger)
{
    if (ledger->names.state != NAMES_UNSYNCED)
        return;
    ledger->names.state = NAMES_WHOLE;
    rocksdb_names_synced(ledger->store);
}

void ledger_names_free(struct ledger *ledger)
{
    buf_free(&ledger->names.walk.from);
    attempt_release(&ledger->names.reads);
}
