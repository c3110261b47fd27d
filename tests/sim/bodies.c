/* bodies: a node's body store in simulated time, and the invariants of heads and bodies
 * (protocol/chunks.md#heads-and-bodies). Requests take effect in the order of the node's other disk
 * actions, and are answered after a delay of their own. */
#include "core/members/protocol_version.h"
#include "core/repair/chunk_format_conversion.h"
#include "core/view/view.h"
#include "rules/chunk.h"
#include "rules/key.h"
#include "sim/broken.h"
#include "sim/sim.h"

#include <stdio.h>

void bodies_report(struct sim *sim, struct sim_node *node)
{
    if (node->state != NODE_UP)
        return;
    struct sim_event *event = sim_at_node(sim, sim->now_us + 1, node_fire, node);
    store_measure(sim, node, &event->event);
}

void bodies_run(struct sim *sim, struct sim_node *node, const struct action *action)
{
    const struct body_call *call = &action->body_call;
    struct core_event event = {.type = EVENT_BODY, .resume = action->resume};
    bool full = sim->now_us < node->disk_full_until ||
                (sim->now_us < node->disk_reserve_until && (call->flags & BODY_REPLACES) == 0);
    if (call->kind == BODY_STAGE && full) {
        event.status = -ENOSPC;
        sim->disk_was_full = true;
    } else if (body_model_serve(&node->bodies, &node->disk, action, &event)) {
        bodies_report(sim, node);
    }
    bool seeks = call->kind == BODY_STAGE || call->kind == BODY_LOAD || call->flags != 0;
    uint64_t took_us = seeks && !sim->plan.steady
                           ? sim_between(sim, STREAM_DISK, 20, sim->plan.seek_max_us + 200)
                           : 1;
    sim_at_node(sim, sim->now_us + took_us, node_fire, node)->event = event;
}

/* The store verifies unsynced bodies at the next start, so a torn one is known to be missing. */
void bodies_lose_power(struct sim *sim, struct sim_node *node)
{
    for (size_t i = 0; i < node->bodies.count; i++) {
        struct model_body *body = &node->bodies.bodies[i];
        if (body->synced || body->state != MODEL_INTACT)
            continue;
        if (sim_chance(sim, STREAM_DISK, 500))
            body->synced = true;
        else
            body->state = BROKEN(tail_unverified) ? MODEL_BAD_UNNOTICED : MODEL_BAD;
    }
}

/* ---- invariants ---- */

static struct slice record_in(const struct blob *stored)
{
    struct entry entry;
    return stored != NULL && entry_decode(blob_slice(stored), &entry) == 0 ? entry.record
                                                                           : slice_of(NULL, 0);
}

static struct slice origin_of(const struct sim *sim, struct slice key)
{
    const struct blob *origin = map_get(&sim->origins, key);
    return origin != NULL ? blob_slice(origin) : key;
}

void bodies_free(struct sim *sim)
{
    MAP_EACH(entry, &sim->origins)
    {
        struct blob *origin = entry->value;
        blob_unref(&origin);
    }
    map_free(&sim->origins);
}

static bool discards_body(const struct sim_node *node, struct slice key)
{
    return node->config.witness && key_is_file_chunk(key);
}

/* Returns true if the node has at some time had the body on a disk for sure, or a record of the key
 * that needs none. */
static bool has_ever_kept(const struct sim *sim, const struct sim_node *node, struct slice key)
{
    for (size_t i = 0; i < node->bodies.count; i++)
        if (node->bodies.bodies[i].synced && !node->bodies.bodies[i].is_falsely_confirmed &&
            slice_equal(origin_of(sim, blob_slice(node->bodies.bodies[i].key)),
                        origin_of(sim, key)))
            return true;
    return map_get(&node->bodiless, key) != NULL;
}

static void check_drop(struct sim *sim, const struct sim_node *node, struct slice key)
{
    node_id owners[REPLICAS_MAX];
    bool was_head = chunk_body_size(record_in(disk_get(&node->disk, TOYSTORE_RECORDS, key))) > 0;
    /* In an emptied store, a chunk that nobody can complete is abandoned
     * (protocol/orphaned-chunks.md#incomplete-chunks). */
    if (sim->is_emptied || !was_head || !body_model_has(&node->bodies, &node->disk, key) ||
        view_newest(node->core) == NULL)
        return;
    size_t count =
        layout_owners(view_newest(node->core), view_partition_of(node->core, key), owners);
    for (size_t i = 0; i < count; i++)
        for (unsigned other = 0; other < sim->node_count; other++)
            if (sim->nodes[other].id == owners[i] && !discards_body(&sim->nodes[other], key) &&
                !has_ever_kept(sim, &sim->nodes[other], key))
                sim_fail(sim, "node %u drops the body of %.*s, which replica %u has never synced",
                         node->index, (int)key.size, (const char *)key.data, other);
}

void bodies_check_commit(struct sim *sim, struct sim_node *node, const struct batch *batch)
{
    if (batch->body.kind == BODY_SHARE &&
        map_get(&sim->origins, blob_slice(batch->body.key)) == NULL)
        map_put(&sim->origins, blob_slice(batch->body.key), blob_ref(batch->body.origin));
    for (size_t i = 0; i < batch->count; i++) {
        const struct batch_write *write = &batch->writes[i];
        struct slice key = blob_slice(write->key);
        if (sim->on_layouts != NULL && write->space == TOYSTORE_META &&
            slice_equal(key, slice_str("layouts")))
            sim->on_layouts(sim, node);
        if (write->space != TOYSTORE_RECORDS || !key_is_immutable(key))
            continue;
        if (write->remove)
            check_drop(sim, node, key);
        else if (chunk_body_size(record_in(write->value)) == 0)
            map_put(&node->bodiless, key, node);
    }
}

void bodies_check_synced(struct sim *sim, const struct sim_node *asked, struct slice key)
{
    unsigned copies = 0;
    for (unsigned i = 0; i < sim->node_count; i++)
        copies += has_ever_kept(sim, &sim->nodes[i], key);
    unsigned needed = key_is_coded(key) ? sim->plan.stripe + 1 : 2;
    if (copies < needed && sim->plan.checks_copies && !sim->members_have_left)
        sim_fail(sim, "node %u reports %.*s as durable, and %u nodes have synced its body",
                 asked->index, (int)key.size, (const char *)key.data, copies);
}

/* Returns true if the chunk could be put together from the nodes that are not gone for good. */
static bool is_recoverable(const struct sim *sim, struct slice key)
{
    bool seen[UINT8_MAX + 1] = {false};
    unsigned count = 0;
    for (unsigned i = 0; i < sim->node_count; i++) {
        const struct sim_node *node = &sim->nodes[i];
        const struct model_body *body = body_model_find(&node->bodies, &node->disk, key);
        if (body == NULL || body->state != MODEL_INTACT || node->removed)
            continue;
        count += !seen[body->bytes->data[0]];
        seen[body->bytes->data[0]] = true;
    }
    return count >= (key_is_coded(key) ? sim->plan.stripe : 1);
}

/* Two replicas with the same shard would count twice in a quorum, and once in a read. */
static bool shares_a_point(const struct sim *sim, const struct sim_node *node, struct slice key)
{
    const struct model_body *own = body_model_find(&node->bodies, &node->disk, key);
    for (unsigned i = 0; own != NULL && key_is_coded(key) && i < node->index; i++) {
        const struct model_body *other =
            body_model_find(&sim->nodes[i].bodies, &sim->nodes[i].disk, key);
        if (other != NULL && !sim->nodes[i].removed && other->bytes->data[0] == own->bytes->data[0])
            return true;
    }
    return false;
}

bool bodies_must_stay(const struct sim *sim, const struct sim_node *node)
{
    const struct layout *newest = view_newest(node->core);
    const struct disk_space *index = &node->disk.spaces[DISK_BODIES];
    for (size_t at = 0; at < index->count; at++) {
        struct slice key = blob_slice(index->pairs[at].key);
        if (key_is_coded(key) && body_model_has(&node->bodies, &node->disk, key) &&
            (newest->member_count < newest->stripe + newest->n - 1 || !is_recoverable(sim, key)))
            return true;
    }
    return false;
}

bool bodies_are_lacking(const struct sim *sim, const struct sim_node *node)
{
    const struct disk_space *index = &node->disk.spaces[DISK_BODIES];
    for (size_t at = 0; at < index->count; at++) {
        struct slice key = blob_slice(index->pairs[at].key);
        if (!body_model_has(&node->bodies, &node->disk, key) && is_recoverable(sim, key))
            return true;
    }
    return false;
}

bool bodies_are_lost(const struct sim *sim)
{
    for (unsigned i = 0; i < sim->node_count; i++) {
        const struct disk_space *index = &sim->nodes[i].disk.spaces[DISK_BODIES];
        for (size_t at = 0; at < index->count && !sim->nodes[i].removed; at++)
            if (!is_recoverable(sim, blob_slice(index->pairs[at].key)))
                return true;
    }
    return false;
}

/* A head and its entry in the body store's index exist together. */
static const char *check_record(const struct sim_node *node, const struct disk_pair *pair)
{
    struct slice key = blob_slice(pair->key), record = record_in(pair->value);
    bool indexed = disk_get(&node->disk, DISK_BODIES, key) != NULL;
    if (!key_is_immutable(key) || record.size == 0)
        return NULL;
    if (discards_body(node, key))
        return indexed ? "is a witness, and has or wants the body of a file chunk" : NULL;
    if (chunk_body_size(record) > 0)
        return indexed ? NULL : "has a head whose body is neither stored nor listed";
    return indexed ? "has a body whose record is no head" : NULL;
}

static const char *check_node(const struct sim *sim, const struct sim_node *node)
{
    const struct disk_space *records = &node->disk.spaces[TOYSTORE_RECORDS];
    const struct disk_space *index = &node->disk.spaces[DISK_BODIES];
    for (size_t at = 0; at < records->count; at++)
        if (check_record(node, &records->pairs[at]) != NULL)
            return check_record(node, &records->pairs[at]);
    for (size_t at = 0; at < index->count; at++)
        if (disk_get(&node->disk, TOYSTORE_RECORDS, blob_slice(index->pairs[at].key)) == NULL)
            return "has a body without a record";
    for (size_t at = 0; at < index->count && !node->removed; at++)
        if (shares_a_point(sim, node, blob_slice(index->pairs[at].key)))
            return "has the same shard as another node";
    if (bodies_are_lacking(sim, node) && !node->removed)
        return "lacks a body that another node has";
    if (convert_status(node->core).state != CONVERT_DONE && view_newest(node->core) != NULL &&
        protocol_allows(node->core, PROTOCOL_BODIES))
        return "has not converted its chunks";
    return NULL;
}

const char *bodies_unsettled(struct sim *sim)
{
    static char words[120];
    for (unsigned i = 0; i < sim->node_count; i++) {
        const char *problem = sim->nodes[i].state == NODE_UP && sim->nodes[i].storing
                                  ? check_node(sim, &sim->nodes[i])
                                  : NULL;
        if (problem != NULL) {
            snprintf(words, sizeof words, "node %u %s", i, problem);
            return words;
        }
    }
    return NULL;
}
