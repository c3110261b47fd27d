/* cluster_health: see cluster_health.h. A *refresh* reads the cluster's records and the report
 * "cluster", and then makes a verdict. A request is served by the first refresh that is recent
 * enough for it.
 *
 * A scrape gives a refresh GRACE_MS to end. Once a refresh has taken longer, scrapes do not wait at
 * all, and refreshes repeat in the background until one is quick again, or nothing scrapes. */
#include "http/cluster_health.h"

#include "base/clock.h"
#include "base/name_quoting.h"
#include "rules/key.h"
#include "embed/embedded_store_backend.h"

#include <jansson.h>
#include <stdlib.h>

enum {
    GRACE_MS = 500,
    RECORDS_DEADLINE_MS = 2000,
    REUSE_MAX_MS = 5000,
    CURRENT_MS = 20000, /* older evidence counts as unknown */
    BACKGROUND_PAUSE_MS = 3000,
    BACKGROUND_MS = 5 * 60000 /* background refreshes stop this long after the last scrape */
};

struct waiter {
    struct list link;
    struct exchange *exchange;
    cluster_reply_fn *reply;
    uint64_t since_ms; /* a refresh that began then, or later, is recent enough */
    uint64_t timer;    /* the timer that ends a scrape's wait; 0 for other requests */
    struct cluster_cache *cache;
};

struct cluster_cache {
    struct toystore **node;
    struct list waiters;
    unsigned open_steps; /* unfinished steps of the running refresh; 0: none is running */
    uint64_t began_ms;   /* start time of the latest refresh */
    /* The members' status reports, as read by the running refresh. */
    struct cluster_report *evidence;
    struct verdict_records records;
    uint64_t records_ms; /* start time of the refresh that read `records` */
    struct verdict verdict;
    uint64_t verdict_ms; /* start time of the refresh that made `verdict` */
    bool was_slow;       /* the last refresh took longer than GRACE_MS */
    uint64_t scraped_ms, background_timer;
};

struct cluster_cache *cluster_cache_new(struct toystore **node)
{
    struct cluster_cache *cache = base_alloc(sizeof *cache);
    cache->node = node;
    list_init(&cache->waiters);
    return cache;
}

/* The node has ended all requests, and with them all waits. */
void cluster_cache_free(struct cluster_cache *cache)
{
    report_free(cache->evidence);
    verdict_records_clear(&cache->records);
    verdict_clear(&cache->verdict);
    free(cache);
}

/* ---- replies ---- */

static struct cluster_view current_view(const struct cluster_cache *cache)
{
    static const struct verdict_records unknown;
    uint64_t now = monotonic_ms(), age_ms = now - cache->verdict_ms;
    return (struct cluster_view){.verdict = age_ms <= CURRENT_MS ? cache->verdict.report : NULL,
                                 .age_s = (double)age_ms / 1000,
                                 .records = now - cache->records_ms <= CURRENT_MS ? &cache->records
                                                                                  : &unknown};
}

static void waiter_end(struct waiter *waiter)
{
    struct exchange *exchange = waiter->exchange;
    struct cluster_view view = current_view(waiter->cache);
    if (waiter->timer != 0)
        toystore_cancel(*waiter->cache->node, waiter->timer);
    list_remove(&waiter->link);
    exchange_submit_done(exchange);
    if (!exchange->gone)
        waiter->reply(exchange, &view);
    free(waiter);
    exchange_wake(exchange);
}

static void waiter_on_timer(void *arg)
{
    struct waiter *waiter = arg;
    waiter->timer = 0;
    waiter_end(waiter);
}

/* ---- refreshing ---- */

static void refresh_start(struct cluster_cache *cache);

static void background_on_timer(void *arg)
{
    struct cluster_cache *cache = arg;
    cache->background_timer = 0;
    refresh_start(cache);
}

/* For a node that cannot ask the others, as before it has joined. They then count as unknown. */
static struct cluster_report *load_local_evidence(struct toystore *node)
{
    return verdict_local_evidence(toystore_report(node, "status"), toystore_report(node, "members"),
                                  toystore_report(node, "ring"), toystore_wall_ns() / 1000000000);
}

static void refresh_end_step(struct cluster_cache *cache)
{
    if (--cache->open_steps > 0)
        return;
    if (cache->evidence == NULL)
        cache->evidence = load_local_evidence(*cache->node);
    verdict_clear(&cache->verdict);
    verdict_make(&(struct verdict_evidence){cache->evidence, &cache->records, NULL},
                 &cache->verdict);
    report_free(cache->evidence);
    cache->evidence = NULL;
    cache->verdict_ms = cache->began_ms;
    cache->was_slow = monotonic_ms() - cache->began_ms > GRACE_MS;
    LIST_ITEMS (struct waiter, waiter, &cache->waiters, link)
        if (waiter->since_ms <= cache->began_ms)
            waiter_end(waiter);
    if (!list_empty(&cache->waiters))
        refresh_start(cache);
    else if (cache->was_slow && cache->background_timer == 0 && cache->scraped_ms != 0 &&
             monotonic_ms() - cache->scraped_ms < BACKGROUND_MS)
        cache->background_timer =
            toystore_after(*cache->node, BACKGROUND_PAUSE_MS, background_on_timer, cache);
}

static void refresh_on_records(void *arg)
{
    struct cluster_cache *cache = arg;
    cache->records_ms = cache->began_ms;
    refresh_end_step(cache);
}

static void refresh_on_evidence(void *arg, const struct toystore_result *result)
{
    struct cluster_cache *cache = arg;
    if (result->status == TOYSTORE_OK && result->version_count > 0)
        cache->evidence = REPORT_DECODE(cluster_report, slice_public(result->versions[0].value));
    refresh_end_step(cache);
}

/* Does nothing while a refresh runs. If the node is stopping, the refresh ends at once. */
static void refresh_start(struct cluster_cache *cache)
{
    struct toystore_request get = {.type = TOYSTORE_GET,
                                   .key = slice_to_public(slice_str(KEY_CLUSTER_REPORT))};
    if (cache->open_steps > 0)
        return;
    cache->began_ms = monotonic_ms();
    cache->open_steps = 1;
    cache->open_steps += verdict_records_read(&cache->records, backend_node(cache->node),
                                              RECORDS_DEADLINE_MS, refresh_on_records, cache);
    cache->open_steps += toystore_submit(*cache->node, &get, refresh_on_evidence, cache) == 0;
    refresh_end_step(cache);
}

/* ---- requests ---- */

/* Returns how long a verdict serves new requests. Every member may be scraped, and each refresh
 * asks all members, so this grows with the square: 4 ms for 3 members, and 5 s for 100. */
static uint64_t reuse_ms(const struct cluster_cache *cache)
{
    size_t members = cache->verdict.report ? cache->verdict.report->members.count : 0;
    return min_u64(members * members / 2, REUSE_MAX_MS);
}

static void await_verdict(struct exchange *exchange, cluster_reply_fn *reply, bool is_scrape)
{
    struct cluster_cache *cache = http_cluster_cache(exchange->http);
    uint64_t now = monotonic_ms(), since_ms = now - min_u64(reuse_ms(cache), now);
    struct waiter *waiter = base_alloc(sizeof *waiter);
    *waiter =
        (struct waiter){.exchange = exchange, .reply = reply, .since_ms = since_ms, .cache = cache};
    list_push_back(&cache->waiters, &waiter->link);
    exchange->asked++;
    exchange->waits = true;
    bool is_recent = cache->verdict.report != NULL && cache->verdict_ms >= since_ms;
    bool is_slow = cache->was_slow || (cache->open_steps > 0 && now - cache->began_ms > GRACE_MS);
    if (is_recent || (is_scrape && is_slow))
        waiter_end(waiter);
    else if (is_scrape)
        waiter->timer = toystore_after(*cache->node, GRACE_MS, waiter_on_timer, waiter);
    if (!is_recent)
        refresh_start(cache);
}

void cluster_peek(struct exchange *exchange, cluster_reply_fn *reply)
{
    http_cluster_cache(exchange->http)->scraped_ms = monotonic_ms();
    await_verdict(exchange, reply, true);
}

static void reply_verdict(struct exchange *exchange, const struct cluster_view *view)
{
    json_t *verdict = view->verdict ? json_deep_copy(report_source(view->verdict)) : NULL;
    json_object_set_new(verdict, FIELD_KEY(verdict_report, age_seconds),
                        json_integer((json_int_t)view->age_s));
    char *text = verdict ? json_dumps(verdict, 0) : NULL;
    if (text != NULL)
        reply_text(exchange, 200, "application/json", slice_str(quote_json(text)));
    else
        reply_problem(exchange, 503, "this node was too slow to collect a verdict; try again");
    free(text);
    json_decref(verdict);
}

void cluster_serve(struct exchange *exchange)
{
    await_verdict(exchange, reply_verdict, false);
}
