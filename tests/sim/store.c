/* store: carries a core's loads, commits and scans out on a simulated disk, one after the other; a
 * durable commit is answered later than what follows it. With --slow-reads, so are some reads. */
#include "sim/sim.h"

#include "base/hash.h"
#include "rules/listing_index_rows.h"

#include <stdlib.h>

static void fsynced(struct sim *sim, struct sim_event *event)
{
    struct sim_node *node = &sim->nodes[event->who];
    disk_sync(&node->disk, event->a);
    node->config.store_repaired = false; /* the first durable commit notes it */
    rot_synced(sim, node);
    node_deliver(sim, node, &event->event);
}

static void run_load(struct sim *sim, struct sim_node *node, struct action *action)
{
    struct core_event event = {.type = EVENT_LOADED, .resume = action->resume};
    struct blob *value = disk_get(&node->disk, action->space, blob_slice(action->key));
    event.status = value ? 0 : -ENOENT;
    event.bytes = blob_ref(value);
    node_deliver(sim, node, &event);
}

/* With slow reads, a bounded scan stops before one row in four, as if among removed rows. Returns
 * the key at which it stops, or NULL. */
static struct blob *stop_before(const struct sim *sim, const struct action *action, struct slice row,
                                struct slice previous)
{
    struct listing removed;
    struct slice key = slice_of(row.data, row.size - 1);
    if (!sim->slow_reads || !action->may_stop || (hash64(row) + sim->seed) % 4 != 0 ||
        slice_compare(key, previous) <= 0 || !listing_row_decode_name(key, &removed))
        return NULL;
    return blob_copy(key);
}

static void run_scan(struct sim *sim, struct sim_node *node, struct action *action)
{
    struct core_event event = {.type = EVENT_SCANNED, .resume = action->resume};
    const struct disk_space *space = &node->disk.spaces[action->space];
    size_t at = disk_find(&node->disk, action->space, blob_slice(action->key));
    struct slice end = blob_slice(action->end);
    size_t room = min_size(action->limit, space->count - at);
    struct scan_pair *pairs = base_alloc(room * sizeof *pairs + 1);
    size_t count = 0;
    for (; at < space->count; at++) {
        struct slice key = blob_slice(space->pairs[at].key);
        if (end.size != 0 && slice_compare(key, end) >= 0)
            break;
        if (count < action->limit)
            event.bytes = stop_before(sim, action, key,
                                      count > 0 ? pairs[count - 1].key : blob_slice(action->key));
        if (count == action->limit || event.bytes != NULL) {
            event.more = true;
            break;
        }
        pairs[count].key = slice_of(base_copy(key.data, key.size), key.size);
        struct slice value = blob_slice(space->pairs[at].value);
        pairs[count++].value = slice_of(base_copy(value.data, value.size), value.size);
    }
    event.pairs = pairs;
    event.pair_count = count;
    node_deliver(sim, node, &event);
}

static uint64_t disk_time(struct sim *sim, uint64_t low_us, uint64_t high_us)
{
    return sim->plan.steady ? low_us : sim_between(sim, STREAM_DISK, low_us, high_us);
}

/* On a slow disk one sync runs at a time, and the next one serves all that came meanwhile. */
static uint64_t sync_end(struct sim *sim, struct sim_node *node)
{
    if (node->sync_us == 0)
        return sim->now_us + disk_time(sim, 300, 6 * MS);
    if (sim->now_us >= node->synced_at) /* none runs */
        node->synced_at = sim->now_us + node->sync_us;
    else if (sim->now_us > node->synced_at - node->sync_us) /* one runs, and none waits for it */
        node->synced_at += node->sync_us;
    return node->synced_at;
}

/* As in io/store/ledger.c, the reserve is kept for the node's own state and for tiny records. */
static bool exceeds_reserve(const struct batch *batch)
{
    enum { TINY = 512 };
    size_t added = 0;
    for (size_t i = 0; i < batch->count; i++)
        if (batch->writes[i].space == TOYSTORE_RECORDS || batch->writes[i].space == TOYSTORE_HINTS)
            added += blob_slice(batch->writes[i].value).size;
    return added > TINY && batch->need == BATCH_ADDS;
}

static void run_commit(struct sim *sim, struct sim_node *node, struct action *action)
{
    struct core_event event = {.type = EVENT_COMMITTED, .resume = action->resume};
    bool full = sim->now_us < node->disk_full_until;
    /* Of every other one the write is made, and its sync fails. */
    event.written = !full || (action->durable && sim->now_us % 2 == 0);
    if (sim->now_us < node->disk_reserve_until && exceeds_reserve(&action->batch)) {
        full = true;
        event.written = false;
    }
    sim->disk_was_full = sim->disk_was_full || full;
    if (full)
        event.status = event.written ? -EIO : -ENOSPC;
    if (event.written) {
        check_write(sim, &action->batch);
        check_hints(sim, node, &action->batch);
        check_covered(sim, node, &action->batch);
        check_stood(sim, &action->batch);
        body_model_commit(&node->disk, &action->batch.body, &action->batch);
        disk_write(&node->disk, &action->batch);
        movers_on_write(sim, node, &action->batch);
    }
    if (action->durable && !full) {
        struct sim_event *later = sim_at_node(sim, sync_end(sim, node), fsynced, node);
        later->a = node->disk.writes;
        later->event = event;
        return;
    }
    uint64_t at = sim->now_us + disk_time(sim, 1, 30);
    sim_at_node(sim, at, node_fire, node)->event = event;
}

void store_measure(struct sim *sim, struct sim_node *node, struct core_event *ret_event)
{
    bool full = sim->now_us < max_u64(node->disk_full_until, node->disk_reserve_until);
    *ret_event = (struct core_event){.type = EVENT_ROOM,
                                     .room_size = sim->plan.disk_size,
                                     .room_free = sim->plan.disk_size / (full ? 100 : 2),
                                     .bodies = body_model_report(&node->bodies, &node->disk)};
    sim->disk_was_full = sim->disk_was_full || full;
    space_report_pools(sim, node, ret_event);
}

static void run_room(struct sim *sim, struct sim_node *node, struct action *action)
{
    struct core_event event;
    store_measure(sim, node, &event);
    event.resume = action->resume;
    node_deliver(sim, node, &event);
}

static void run_read(struct sim *sim, struct sim_event *event)
{
    struct sim_node *node = &sim->nodes[event->who];
    if (event->action.type == ACTION_LOAD)
        run_load(sim, node, &event->action);
    else
        run_scan(sim, node, &event->action);
}

/* Returns how long a read waits for the disk, or 0 if it hits the cache. The seed sets the share of
 * misses. While faults go on, a few of them queue behind others for long. */
static uint64_t miss_time(struct sim *sim, const struct action *action)
{
    static const unsigned miss_percents[] = {2, 10, 30, 60, 100};
    struct prng *prng = &sim->read_stream;
    if (!sim->slow_reads ||
        !prng_chance(prng, miss_percents[sim->seed % ARRAY_COUNT(miss_percents)], 100))
        return 0;
    bool is_scan = action->type == ACTION_SCAN;
    if (!sim->healed && prng_chance(prng, is_scan ? 100 : 10, 1000))
        return 1 + prng_below(prng, (is_scan ? 300 : 60) * MS);
    return 1 + prng_below(prng, 1 * MS);
}

/* As in core/state/disk.h, a slow read leaves the queue, and takes effect when it is answered. */
static void begin_read(struct sim *sim, struct sim_event *event)
{
    uint64_t took_us = miss_time(sim, &event->action);
    if (took_us == 0) {
        run_read(sim, event);
        return;
    }
    sim_at_node(sim, sim->now_us + took_us, run_read, &sim->nodes[event->who])->action =
        event->action;
    event->action = (struct action){.type = event->action.type};
}

static void run(struct sim *sim, struct sim_event *event)
{
    struct sim_node *node = &sim->nodes[event->who];
    if (event->action.type == ACTION_LOAD || event->action.type == ACTION_SCAN)
        begin_read(sim, event);
    else if (event->action.type == ACTION_ROOM)
        run_room(sim, node, &event->action);
    else if (event->action.type == ACTION_BODY)
        bodies_run(sim, node, &event->action);
    else if (event->action.type == ACTION_PURGE) /* the simulated disk has no files to search */
        node_deliver(sim, node,
                     &(struct core_event){.type = EVENT_PURGED, .resume = event->action.resume});
    else
        run_commit(sim, node, &event->action);
}

void store_act(struct sim *sim, struct sim_node *node, struct action *action)
{
    if (action->type == ACTION_COMMIT) { /* by what was known when it was made */
        check_rules(sim, node, &action->batch);
        bodies_check_commit(sim, node, &action->batch);
        retired_write(sim, node, &action->batch);
    }
    bool slow = !sim->healed && sim_chance(sim, STREAM_DISK, sim->plan.disk_slow_chance);
    uint64_t took = slow ? disk_time(sim, 2 * MS, 60 * MS) : disk_time(sim, 2, 60);
    node->disk_free_at = max_u64(node->disk_free_at, sim->now_us) + took;
    struct sim_event *event = sim_at_node(sim, node->disk_free_at, run, node);
    event->action = *action;
    *action = (struct action){.type = action->type};
}
