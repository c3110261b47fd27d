/* async_store_reads: the core's loads and scans, as core/state/disk.h promises them.
 *
 * A read that hits the caches is answered before the next action runs. Otherwise threads fetch its
 * rows (reader_threads.h), and the read is repeated on the loop, so its result is current when the
 * core gets it. A load finds the commits that are not yet written in their groups; a scan waits
 * until they are written. The core's pools bound the number of reads. Once the node closes, the
 * reads that are left get no answer.
 *
 * A scan of the listing index can take seconds (deletion_markers.h), and its request is then
 * repeated. So a scan that equals a waiting one starts no further thread, but gets the same result.
 */
#include <stdlib.h>

#include "io/store/ledger.h"
#include "io/store/stores.h"
#include "rules/key.h"

enum { SCAN_RECORD_BYTES_MAX = 4 << 20 };

/* ---- any read ---- */

/* A read that has to wait. One that hits the caches allocates nothing. */
struct waiting_read {
    struct ledger_read read;
    struct action action; /* copy of the load or scan action, with references to its blobs */
};

static void read_keep(struct ledger_read *read, struct list *list)
{
    struct waiting_read *kept = base_alloc(sizeof *kept);
    kept->read =
        (struct ledger_read){.ledger = read->ledger, .action = &kept->action, .run = read->run};
    kept->action = *read->action;
    blob_ref(kept->action.key);
    blob_ref(kept->action.end);
    blob_ref(kept->action.body);
    attempt_move(&kept->read.attempt, &read->attempt);
    list_push_back(list, &kept->read.link);
}

static void read_free(struct ledger_read *read)
{
    struct waiting_read *kept = container_of(read, struct waiting_read, read);
    attempt_release(&read->attempt);
    buf_free(&read->sharers);
    blob_unref(&kept->action.key);
    blob_unref(&kept->action.end);
    blob_unref(&kept->action.body);
    free(kept);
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

void ledger_read_begin(struct ledger *ledger, const struct action *action, bool follows_commits,
                       bool (*run)(struct ledger_read *read))
{
    struct ledger_read read = {.ledger = ledger, .action = action, .run = run};
    struct ledger_group *unwritten = follows_commits ? ledger_last_unwritten(ledger) : NULL;
    if (unwritten != NULL)
        read_keep(&read, &unwritten->followers);
    else if (!run(&read))
        read_keep(&read, &ledger->waiting_reads);
    else
        assert(read.attempt.rows.fetches == NULL);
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
    const struct action *action = read->action;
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
    ledger_read_begin(ledger, action, false, load_run);
}

/* ---- scans ---- */

struct scan {
    struct arena arena;
    struct scan_pair *pairs;
    size_t count, limit;
    /* Value bytes that the scan may still return; its last value may exceed this. */
    size_t bytes_left;
    bool more;
    struct blob *stop; /* last key covered if the scan stopped early, or NULL */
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

static bool scan_run(struct ledger_read *read);

static bool scans_are_equal(const struct action *a, const struct action *b)
{
    return a->space == b->space && a->limit == b->limit && a->keys_only == b->keys_only &&
           a->may_stop == b->may_stop && slice_equal(blob_slice(a->key), blob_slice(b->key)) &&
           slice_equal(blob_slice(a->end), blob_slice(b->end));
}

/* Returns true if a waiting scan will answer this one too. */
static bool share_waiting_scan(const struct ledger_read *read)
{
    LIST_ITEMS (struct ledger_read, other, &read->ledger->waiting_reads, link) {
        if (other->run == scan_run && scans_are_equal(other->action, read->action)) {
            assert(read->sharers.size == 0); /* equal scans never wait side by side */
            buf_append(&other->sharers, &read->action->resume, sizeof read->action->resume);
            return true;
        }
    }
    return false;
}

static void answer_scan(const struct ledger_read *read, int status, const struct scan *scan)
{
    struct slice bytes = buf_slice(&read->sharers);
    const struct resume *sharers = (const void *)bytes.data;
    for (size_t i = 0; i <= bytes.size / sizeof *sharers; i++)
        driver_event(read->ledger->driver,
                     &(struct core_event){.type = EVENT_SCANNED,
                                          .resume = i == 0 ? read->action->resume : sharers[i - 1],
                                          .status = status,
                                          .pairs = scan->pairs,
                                          .pair_count = scan->count,
                                          .more = scan->more || scan->stop != NULL,
                                          .bytes = scan->stop});
}

static bool scan_run(struct ledger_read *read)
{
    struct ledger *ledger = read->ledger;
    const struct action *action = read->action;
    if (action->space == TOYSTORE_LISTING && share_waiting_scan(read))
        return true;
    const struct store_page page = {
        .space = action->space,
        .from = blob_slice(action->key),
        .to = blob_slice(action->end),
        .rows = action->limit,
        .bytes = action->space == TOYSTORE_RECORDS ? SCAN_RECORD_BYTES_MAX : SIZE_MAX,
        .keys_only = action->keys_only,
        .may_stop = action->may_stop};
    struct scan scan = {.limit = page.rows, .bytes_left = page.bytes};
    scan.pairs = base_alloc(scan.limit * sizeof *scan.pairs);
    /* Clients scan only directories. */
    ledger_read_attempt(read, page.space == TOYSTORE_LISTING ? JOB_CLIENT : JOB_BACKGROUND);
    int status = ledger->store != NULL
                     ? store_scan_bounded(ledger->store, &page, add_pair, &scan, &scan.stop)
                     : 0;
    bool is_read = attempt_end(&read->attempt);
    if (is_read && status == -EUCLEAN && page.space == TOYSTORE_LISTING)
        ledger_names_unread(ledger);
    if (is_read)
        answer_scan(read, status, &scan);
    free(scan.pairs);
    blob_unref(&scan.stop);
    arena_free(&scan.arena);
    return is_read;
}

void ledger_scan_action(struct ledger *ledger, const struct action *action)
{
    ledger_read_begin(ledger, action, true, scan_run);
}
