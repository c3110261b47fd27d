/* ledger_read: the core's loads and scans, as core/state/disk.h promises them.
 *
 * A read that hits the caches is answered before the next action runs. Otherwise threads fetch its
 * rows (readers.h), and the read is repeated on the loop, so its result is current when the core
 * gets it. A load finds the commits that are not yet written in their groups; a scan waits until
 * they are written. The core's pools bound the number of reads. Once the node closes, the reads
 * that are left get no answer. */
#include <stdlib.h>

#include "io/store/ledger.h"
#include "io/store/stores.h"
#include "rules/key.h"

enum { SCAN_RECORD_BYTES_MAX = 4 << 20 };

/* ---- any read ---- */

struct ledger_read *ledger_read_new(struct ledger *ledger, const struct action *action,
                                    bool (*run)(struct ledger_read *read))
{
    struct ledger_read *read = base_realloc(NULL, sizeof *read);
    *read = (struct ledger_read){.ledger = ledger, .action = *action, .run = run};
    blob_ref(action->key);
    blob_ref(action->end);
    blob_ref(action->body);
    return read;
}

static void read_free(struct ledger_read *read)
{
    attempt_release(&read->attempt);
    blob_unref(&read->action.key);
    blob_unref(&read->action.end);
    blob_unref(&read->action.body);
    arena_free(&read->arena);
    free(read);
}

static void read_run(struct ledger_read *read)
{
    if (read->ledger->driver->closing || read->run(read))
        read_free(read);
    else
        list_push_back(&read->ledger->waiting_reads, &read->link);
}

static void read_on_rows_read(struct attempt *attempt)
{
    struct ledger_read *read = container_of(attempt, struct ledger_read, attempt);
    list_remove(&read->link);
    read_run(read);
}

void ledger_read_attempt(struct ledger_read *read, enum job_priority priority)
{
    attempt_begin(&read->attempt, read->ledger->readers, priority, read_on_rows_read);
}

void ledger_read_begin(struct ledger_read *read, bool follows_commits)
{
    struct ledger_group *unwritten = follows_commits ? ledger_last_unwritten(read->ledger) : NULL;
    if (unwritten != NULL)
        list_push_back(&unwritten->followers, &read->link);
    else
        read_run(read);
}

bool ledger_reads_resume(struct ledger *ledger)
{
    bool any = !list_empty(&ledger->due_reads);
    for (struct list *link; (link = list_pop_front(&ledger->due_reads)) != NULL;)
        read_run(container_of(link, struct ledger_read, link));
    return any;
}

void ledger_reads_free(struct ledger *ledger)
{
    for (struct list *link; (link = list_pop_front(&ledger->due_reads)) != NULL;)
        read_free(container_of(link, struct ledger_read, link));
    for (struct list *link; (link = list_pop_front(&ledger->waiting_reads)) != NULL;)
        read_free(container_of(link, struct ledger_read, link));
}

/* ---- loads ---- */

static int load(struct ledger *ledger, enum toystore_space space, struct slice key,
                struct blob **ret_value)
{
    const struct batch_write *pending = ledger_find_pending(ledger, space, key);
    if (pending == NULL)
        return ledger->store != NULL ? store_load(ledger->store, space, key, ret_value) : -ENOENT;
    if (pending->remove)
        return -ENOENT;
    struct slice value = blob_slice(pending->value);
    *ret_value = blob_new(value.size + pending->rest.size);
    memcpy((*ret_value)->data, value.data, value.size);
    if (pending->rest.size > 0)
        memcpy((*ret_value)->data + value.size, pending->rest.data, pending->rest.size);
    return 0;
}

static bool load_run(struct ledger_read *read)
{
    const struct action *action = &read->action;
    struct slice key = blob_slice(action->key);
    struct core_event event = {.type = EVENT_LOADED, .resume = action->resume};
    /* The loop leaves the bytes of chunks to threads, even if they are cached. */
    read->attempt.rows.reads_files = action->space != TOYSTORE_RECORDS || !key_is_immutable(key);
    ledger_read_attempt(read, JOB_CLIENT);
    event.status = load(read->ledger, action->space, key, &event.bytes);
    if (!attempt_end(&read->attempt))
        return false;
    if (event.status == -EUCLEAN && action->space == TOYSTORE_LISTING)
        ledger_names_unread(read->ledger);
    driver_event(read->ledger->driver, &event);
    blob_unref(&event.bytes);
    return true;
}

void ledger_load_action(struct ledger *ledger, const struct action *action)
{
    ledger_read_begin(ledger_read_new(ledger, action, load_run), false);
}

/* ---- scans ---- */

struct scan {
    struct arena arena;
    struct scan_pair *pairs;
    size_t count, limit;
    size_t bytes_left; /* of values; the last one may exceed it */
    bool more;
};

static bool add_pair(void *arg, struct toystore_bytes key, struct toystore_bytes value)
{
    struct scan *scan = arg;
    if (scan->count == scan->limit || scan->bytes_left == 0) {
        scan->more = true;
        return false;
    }
    scan->pairs[scan->count].key = arena_copy(&scan->arena, slice_from(key));
    scan->pairs[scan->count].value = arena_copy(&scan->arena, slice_from(value));
    scan->count++;
    scan->bytes_left -= min_size(value.size, scan->bytes_left);
    return true;
}

static bool scan_run(struct ledger_read *read)
{
    struct ledger *ledger = read->ledger;
    const struct action *action = &read->action;
    const struct store_page page = {
        .space = action->space,
        .from = blob_slice(action->key),
        .to = blob_slice(action->end),
        .rows = action->limit,
        .bytes = action->space == TOYSTORE_RECORDS ? SCAN_RECORD_BYTES_MAX : SIZE_MAX,
        .keys_only = action->keys_only};
    struct scan scan = {.limit = page.rows, .bytes_left = page.bytes};
    scan.pairs = base_alloc(scan.limit * sizeof *scan.pairs);
    /* Clients scan only directories. */
    ledger_read_attempt(read, page.space == TOYSTORE_LISTING ? JOB_CLIENT : JOB_BACKGROUND);
    int status = ledger->store != NULL ? store_scan_page(ledger->store, &page, add_pair, &scan) : 0;
    bool is_read = attempt_end(&read->attempt);
    if (is_read && status == -EUCLEAN && page.space == TOYSTORE_LISTING)
        ledger_names_unread(ledger);
    if (is_read)
        driver_event(ledger->driver, &(struct core_event){.type = EVENT_SCANNED,
                                                          .resume = action->resume,
                                                          .status = status,
                                                          .pairs = scan.pairs,
                                                          .pair_count = scan.count,
                                                          .more = scan.more});
    free(scan.pairs);
    arena_free(&scan.arena);
    return is_read;
}

void ledger_scan_action(struct ledger *ledger, const struct action *action)
{
    ledger_read_begin(ledger_read_new(ledger, action, scan_run), true);
}
