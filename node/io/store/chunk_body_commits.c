/* chunk_body_commits: connects a body store (io/disks/body_store_backend.h) to the core, and to the
 * group commits and syncs of ledger.c. */
#include <stdlib.h>

#include "base/text_file.h"
#include "core/members/identity.h"
#include "core/data_directory_rollback_status.h"
#include "core/losses/losses.h"
#include "io/disks/body_store_backend.h"
#include "io/store/ledger.h"
#include "io/store/stores.h"
#include "rules/key.h"
#include "wire/cursor.h"

enum {
    BODIES_PROTOCOL = 5,
    REPORT_DELAY_MS = 50, /* delay that combines many changes into one report */
    UPGRADE_TICKS = 10,   /* a new cluster agrees on its version within this time */
    LOSS_SPREAD_MS = 3000 /* time for this node to learn of a loss that another node has found */
};

/* The core must get, for each missing body, a key that has a head. The action carries the list in
 * its `body`: whether more follow, and then a position and a key for each of `limit` bodies. */
static bool find_holders(struct ledger_read *read)
{
    struct cursor list = cursor_of(blob_slice(read->action->body));
    struct arena arena = {0};
    struct scan_pair *pairs = arena_alloc(&arena, read->action->limit * sizeof *pairs);
    struct core_event event = {
        .type = EVENT_SCANNED, .resume = read->action->resume, .pairs = pairs};
    struct slice position, key;
    wire_get_BOOL(&list, &event.more);
    ledger_read_attempt(read, JOB_BACKGROUND);
    while (wire_get_BYTES(&list, &position) && wire_get_BYTES(&list, &key)) {
        struct blob *holder = sharing_holder(&read->ledger->bodies.sharing, key);
        pairs[event.pair_count++] =
            (struct scan_pair){position, arena_copy(&arena, blob_slice(holder))};
        blob_unref(&holder);
    }
    bool is_read = attempt_end(&read->attempt);
    if (is_read)
        driver_event(read->ledger->driver, &event);
    arena_free(&arena);
    return is_read;
}

static void answer_with_holders(struct ledger *ledger, const struct core_event *listed)
{
    struct buf list = {0};
    wire_put_BOOL(&list, listed->more);
    for (size_t i = 0; i < listed->pair_count; i++) {
        wire_put_BYTES(&list, listed->pairs[i].key);
        wire_put_BYTES(&list, listed->pairs[i].value);
    }
    struct action action = {
        .resume = listed->resume, .limit = listed->pair_count, .body = buf_take(&list)};
    ledger_read_begin(ledger, &action, false, find_holders);
    blob_unref(&action.body);
}

static void on_answer(void *arg, struct core_event *event)
{
    struct ledger *ledger = arg;
    if (ledger->driver->closing)
        return;
    if (event->type == EVENT_SCANNED && event->status == 0 && event->pair_count > 0)
        answer_with_holders(ledger, event);
    else
        driver_event(ledger->driver, event);
}

static void on_log(void *arg, int level, const char *line)
{
    driver_log(((struct ledger *)arg)->driver, level, "%s", line);
}

static void on_want_sync(void *arg)
{
    struct ledger *ledger = arg;
    if (!ledger->dirty)
        ledger_soil(ledger);
}

static void report_on_timer(uv_timer_t *timer)
{
    struct ledger *ledger = timer->data;
    if (!ledger->driver->closing)
        ledger_room_action(ledger, &(struct action){.type = ACTION_ROOM});
}

void ledger_report_soon(struct ledger *ledger)
{
    if (!uv_is_active((uv_handle_t *)&ledger->bodies.report_timer))
        uv_timer_start(&ledger->bodies.report_timer, report_on_timer, REPORT_DELAY_MS, 0);
}

static void on_changed(void *arg)
{
    ledger_report_soon(arg);
}

static void on_reclaimed(void *arg)
{
    ledger_purge_resume(arg);
}

/* Activates the pack files, if the node has an id and the cluster's protocol version allows bodies,
 * or if `is_asked` (the core is staging a body). Returns false if not, or if the node has no pack
 * store. */
static bool allow_packs(struct ledger *ledger, bool is_asked)
{
    const struct core *core = ledger->driver->core;
    if (ledger->bodies.packs == NULL ||
        (!is_asked && (core_protocol(core) < BODIES_PROTOCOL || core_id(core) == 0)))
        return false;
    if (ledger->reserve == 0)
        ledger_measure_room(ledger);
    packs_allow(ledger->bodies.packs, core_id(core), ledger_free_reserve(ledger));
    return true;
}

/* Replicas that were all set back recover from each other, and record a loss. The bodies that they
 * do not know are then the only copies. */
static void update_standing(struct ledger *ledger)
{
    struct ledger_bodies *bodies = &ledger->bodies;
    struct core *core = ledger->driver->core;
    enum index_standing standing = index_standing(core);
    uint64_t now_ms = uv_now(&ledger->driver->loop);
    bool has_recovered = packs_await_recovery(bodies->packs) &&
                         (standing == INDEX_RECOVERED || standing == INDEX_CONFIRMED);
    if (!has_recovered || losses_may_include(core, LOSS_OUTDATED))
        bodies->lossy_until_ms = now_ms + LOSS_SPREAD_MS;
    packs_set_recovery_lossy(bodies->packs, now_ms < bodies->lossy_until_ms);
    packs_set_standing(bodies->packs, standing);
}

static void tick_on_timer(uv_timer_t *timer)
{
    struct ledger *ledger = timer->data;
    struct driver *driver = ledger->driver;
    if (driver->closing)
        return;
    if (!allow_packs(ledger, false) && driver->options.disks != NULL && core_ready(driver->core) &&
        ++ledger->bodies.old_protocol_ticks == UPGRADE_TICKS)
        driver_log(driver, 1,
                   "--disk is not used yet: chunks stay in %s until all members have been "
                   "upgraded to protocol version %d",
                   ledger->data, BODIES_PROTOCOL);
    update_standing(ledger);
    packs_tick(ledger->bodies.packs, time(NULL));
}

/* ---- starting and stopping ---- */

/* Returns the node's id from the start files, or 0 if they have none. They have the identity even
 * if the database has lost it. */
static uint64_t stored_node_id(const struct ledger *ledger)
{
    for (size_t i = 0; i < ledger->start.pair_count; i++) {
        struct cursor cursor = cursor_of(ledger->start.pairs[i].value);
        uint32_t count;
        uint64_t format, id;
        if (slice_equal(ledger->start.pairs[i].key, slice_str(META_IDENTITY)) &&
            cursor_array(&cursor, &count) && cursor_u64(&cursor, &format) &&
            cursor_u64(&cursor, &id))
            return id;
    }
    return 0;
}

int ledger_bodies_open(struct ledger *ledger, char *error, size_t error_size)
{
    struct ledger_bodies *bodies = &ledger->bodies;
    const struct driver_options *options = &ledger->driver->options;
    const struct bodies_host host = {ledger->store, ledger->workers, on_answer,
                                     on_log,        on_want_sync,    on_changed,
                                     on_reclaimed,  ledger,          ledger->readers};
    if (ledger->store == NULL)
        return 0;
    uv_timer_init(&ledger->driver->loop, &bodies->report_timer);
    uv_timer_init(&ledger->driver->loop, &bodies->tick_timer);
    bodies->report_timer.data = bodies->tick_timer.data = ledger;
    if (ledger->store->ops != &store_rocksdb || ledger->data == NULL) {
        bodies->store = plain_bodies_new(&host);
        sharing_open(&bodies->sharing, ledger->store, TOYSTORE_LISTING);
        return 0;
    }
    char *data = text_path(ledger->data);
    for (size_t end = strlen(data); end > 1 && data[end - 1] == '/'; end--)
        data[end - 1] = '\0';
    const struct packs_options packs = {
        .data = data,
        .disks = options->disks,
        .cluster = options->core.cluster_name,
        .node = options->core.name,
        .node_id = stored_node_id(ledger),
        .random_seed = ~options->core.random_seed,
        .probe_interval_ms = options->core.probe_interval_ms,
        .repaired = options->core.store_repaired,
        .is_witness = options->core.witness,
        .mounts = {options->disk_is_unmounted, options->disk_note_mount}};
    int status = packs_open(&host, &packs, &bodies->packs, error, error_size);
    free(data);
    bodies->store = bodies->packs;
    sharing_open(&bodies->sharing, ledger->store, ROCKSDB_BODY_INDEX);
    uint64_t tick_ms = packs_tick_ms(bodies->packs);
    uv_timer_start(&bodies->tick_timer, tick_on_timer, tick_ms, tick_ms);
    return status;
}

void ledger_stop_workers(struct ledger *ledger)
{
    if (ledger->bodies.packs != NULL)
        packs_close(ledger->bodies.packs);
    workers_stop(ledger->workers);
}

/* ---- requests and commits ---- */

/* Returns true if a new body must be refused because the metadata disk's free space is below its
 * reserve: each body adds a head record there. A body that replaces another is never refused. */
static bool metadata_disk_is_full(struct ledger *ledger, const struct body_call *call)
{
    ledger_refresh_room(ledger);
    return (call->flags & BODY_REPLACES) == 0 && ledger->room < ledger->reserve;
}

/* Whether an unwritten commit may change the key's body, or the key under which it is stored. */
static bool change_is_pending(const struct ledger *ledger, struct slice key)
{
    if (ledger->sharing_groups > 0)
        return true;
    LIST_ITEMS (const struct ledger_group, group, &ledger->groups, link)
        for (size_t i = 0; i < group->change_count; i++)
            if (slice_equal(blob_slice(group->changes[i].key), key))
                return true;
    return false;
}

static bool request_by_origin(struct ledger_read *read)
{
    struct ledger *ledger = read->ledger;
    const struct action *action = read->action;
    struct action resolved = *action;
    ledger_read_attempt(read, (action->body_call.flags & BODY_BACKGROUND) != 0 ? JOB_BACKGROUND
                                                                               : JOB_CLIENT);
    struct blob *key = sharing_resolve(&ledger->bodies.sharing, blob_slice(action->key));
    bool is_read = attempt_end(&read->attempt);
    resolved.key = key != NULL ? key : action->key;
    if (is_read && (key != NULL || action->body_call.kind == BODY_STAGE))
        ledger->bodies.store->ops->request(ledger->bodies.store, &resolved);
    else if (is_read)
        on_answer(ledger, &(struct core_event){
                              .type = EVENT_BODY, .resume = action->resume, .status = -ENOENT});
    blob_unref(&key);
    return is_read;
}

static bool measure(struct ledger_read *read)
{
    struct ledger_bodies *bodies = &read->ledger->bodies;
    const struct action *action = read->action;
    struct core_event event = {.type = EVENT_BODY, .resume = action->resume};
    ledger_read_attempt(read, JOB_BACKGROUND);
    struct blob *stored = sharing_resolve(&bodies->sharing, blob_slice(action->key));
    if (stored != NULL)
        event.status = bodies->store->ops->measure(bodies->store, blob_slice(stored), &event.usage,
                                                   &event.bytes);
    if (stored != NULL && sharing_is_origin(&bodies->sharing, blob_slice(stored))) {
        if (event.bytes != NULL) /* its keys would be miscounted as bodies of the group */
            event.usage = (struct body_usage){0};
        blob_unref(&event.bytes);
        event.bytes = blob_ref(stored);
        if ((action->body_call.flags & BODY_COUNTS_KEYS) != 0)
            event.usage.keys = sharing_count_keys(&bodies->sharing, blob_slice(stored));
    }
    bool is_read = attempt_end(&read->attempt);
    if (is_read)
        on_answer(read->ledger, &event);
    blob_unref(&event.bytes);
    blob_unref(&stored);
    return is_read;
}

static bool pass_on(struct ledger_read *read)
{
    struct bodies *store = read->ledger->bodies.store;
    store->ops->request(store, read->action);
    return true;
}

void ledger_body_action(struct ledger *ledger, const struct action *action)
{
    const struct body_call *call = &action->body_call;
    allow_packs(ledger, call->kind == BODY_STAGE);
    if (call->kind == BODY_STAGE && metadata_disk_is_full(ledger, call))
        on_answer(ledger, &(struct core_event){
                              .type = EVENT_BODY, .resume = action->resume, .status = -ENOSPC});
    else if (call->kind == BODY_STAGE)
        ledger_read_begin(ledger, action, ledger->sharing_groups > 0, request_by_origin);
    else if (call->kind == BODY_LOAD || call->kind == BODY_CHECK)
        ledger_read_begin(ledger, action, change_is_pending(ledger, blob_slice(action->key)),
                          request_by_origin);
    else if (call->kind == BODY_MEASURE)
        ledger_read_begin(ledger, action, true, measure);
    else if (call->kind == BODY_LIST_MISSING || call->kind == BODY_FLUSH)
        ledger_read_begin(ledger, action, true, pass_on);
    else
        ledger->bodies.store->ops->request(ledger->bodies.store, action);
}

void ledger_body_refused(struct ledger *ledger, const struct body_change *change)
{
    if (change->kind == BODY_ATTACH)
        ledger->bodies.store->ops->request(
            ledger->bodies.store,
            &(struct action){.body_call = {.kind = BODY_UNSTAGE, .ticket = change->ticket}});
}

static void add_change(struct ledger_group *group, struct body_change change)
{
    ARRAY_RESERVE(group->changes, group->change_count, group->change_capacity, 16);
    group->changes[group->change_count++] = change;
}

void ledger_body_changes(struct ledger_group *group, const struct batch *batch)
{
    if (batch->body.kind != BODY_UNCHANGED)
        add_change(group, batch->body);
}

bool ledger_body_may_share(struct ledger *ledger, const struct body_change *change)
{
    struct attempt attempt = {0};
    if (change->kind == BODY_UNCHANGED)
        return false;
    if (ledger->sharing_groups > 0)
        return true;
    attempt_begin(&attempt, ledger->readers, JOB_CLIENT, NULL);
    bool concerns = sharing_concerns(&ledger->bodies.sharing, change);
    bool is_known = attempt_end(&attempt);
    attempt_release(&attempt); /* the group reads the rows again */
    return concerns || !is_known;
}

void ledger_body_translate(struct ledger *ledger, const struct body_change *change,
                           struct batch *ret)
{
    struct bodies *store = ledger->bodies.store;
    struct sharing sharing = ledger->bodies.sharing; /* a copy: the rows may never be written */
    ret->body = (struct body_change){change->kind, blob_ref(change->key), blob_ref(change->origin),
                                     change->ticket};
    if (sharing_concerns(&sharing, change))
        sharing_translate(&sharing, ret,
                          change->kind == BODY_SHARE &&
                              store->ops->knows(store, blob_slice(change->origin)));
}

void ledger_bodies_before_commit(struct ledger *ledger, const struct action *action)
{
    if (ledger->bodies.packs == NULL || !ledger->driver->leaving || !action->durable)
        return;
    for (size_t i = 0; i < action->batch.count; i++)
        if (action->batch.writes[i].space == TOYSTORE_META &&
            slice_equal(blob_slice(action->batch.writes[i].key), slice_str("boot")))
            packs_flush(ledger->bodies.packs); /* the mark of a clean shutdown */
}

void ledger_bodies_report(struct ledger *ledger, struct core_event *event,
                          struct body_report *report)
{
    struct ledger_bodies *bodies = &ledger->bodies;
    if (bodies->store == NULL)
        return;
    if (allow_packs(ledger, false))
        update_standing(ledger);
    bodies->store->ops->report(bodies->store, report);
    ledger_device_report(ledger, event, report);
    event->bodies = report;
    if (bodies->packs == NULL || event->status != 0)
        return;
    packs_pools(bodies->packs, (struct pool_space){event->room_size, event->room_free}, report);
    packs_space(bodies->packs, &event->room_size, &event->room_free);
}
