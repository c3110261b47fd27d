/* check_space: the space that a node with several disks reports, and the evidence that it needs
 * before it expires snapshots early (protocol/snapshot-expiry.md#early-expiry). */
#include "core/history/cluster_snapshots_priv.h"
#include "rules/chunk.h"
#include "sim/sim.h"

#include <stdlib.h>

enum { POOL_BYTES = 1 << 14 }; /* so that a few deleted chunks are worth an expiry */

static bool has_disk(const struct body_report *report, enum disk_state state)
{
    for (size_t i = 0; i < report->disk_count; i++)
        if (report->disks[i].state == state)
            return true;
    return false;
}

/* The disks that remain without an absent or failed one are just short of space. */
void space_report_pools(struct sim *sim, struct sim_node *node, const struct core_event *room)
{
    struct body_report *report = &node->bodies.report;
    node->bodies.has_own_devices = sim->plan.weights[FAULT_DISK] != 0;
    if (!node->bodies.has_own_devices)
        return;
    bool is_short = has_disk(report, DISK_ABSENT) || has_disk(report, DISK_FAILED);
    report->pools[SPACE_METADATA] = (struct pool_space){room->room_size, room->room_free};
    report->pools[SPACE_BODIES] =
        (struct pool_space){POOL_BYTES, POOL_BYTES / (is_short ? 11U : 2U)};
    sim->disk_was_full = sim->disk_was_full || has_disk(report, DISK_FAILED);
}

static bool is_deleted(const struct sim_node *node, struct slice key)
{
    const struct blob *stored = disk_get(&node->disk, TOYSTORE_RECORDS, key);
    struct arena arena = {0};
    struct entry entry;
    const struct record *head = stored != NULL && entry_decode(blob_slice(stored), &entry) == 0
                                    ? chunk_decode(&arena, entry.record)
                                    : NULL;
    bool deleted = head == NULL || head->chunk.deleted_us != 0;
    arena_free(&arena);
    return deleted;
}

/* Returns the bytes on working disks of the bodies that only deleted chunks have. */
static uint64_t freeable_bytes(const struct sim_node *node)
{
    const struct disk_space *index = &node->disk.spaces[DISK_BODIES];
    enum { UNUSED, DELETED, LIVE };
    uint8_t *uses = base_alloc(node->bodies.count + 1);
    uint64_t bytes = 0;
    for (size_t at = 0; at < index->count; at++) {
        struct slice key = blob_slice(index->pairs[at].key);
        const struct model_body *body = body_model_find(&node->bodies, &node->disk, key);
        if (body != NULL && uses[body - node->bodies.bodies] != LIVE)
            uses[body - node->bodies.bodies] = is_deleted(node, key) ? DELETED : LIVE;
    }
    for (size_t i = 0; i < node->bodies.count; i++) {
        const struct model_body *body = &node->bodies.bodies[i];
        if (uses[i] == DELETED && body->state != MODEL_BAD &&
            node->bodies.disks[body->disk] == DISK_OK)
            bytes += body->bytes->size;
    }
    free(uses);
    return bytes;
}

/* A node decides on measurements that are a little old, so evidence lasts for a minute. */
static void note_evidence(const struct sim *sim, struct sim_node *node,
                          const struct core_event *room)
{
    const struct pool_space *bodies = &room->bodies->pools[SPACE_BODIES];
    node->space.has_absent_disk = has_disk(room->bodies, DISK_ABSENT);
    if (room->room_free < room->room_size / 10 ||
        (bodies->free < bodies->size / 10 && freeable_bytes(node) > bodies->size / 100))
        node->space.evidence_until_us = sim->now_us + 60 * SECOND;
}

void space_check_step(struct sim *sim, struct sim_node *node, const struct core_event *event)
{
    bool expires = node->core->history->space.expiring > 0;
    if (event->type == EVENT_ROOM && event->bodies != NULL)
        note_evidence(sim, node, event);
    if (expires && !node->space.expires && node->space.has_absent_disk)
        sim_fail(sim, "node %u expires snapshots early while a disk is absent", node->index);
    if (expires && !node->space.expires && sim->now_us > node->space.evidence_until_us)
        sim_fail(sim, "node %u expires snapshots early, which frees nothing on a short disk",
                 node->index);
    node->space.expires = expires;
}
