/* fault_disk: sectors and whole disks of the body store fail, at one node at a time. */
#include "core/view/view.h"
#include "sim/broken.h"
#include "sim/fault.h"
#include "sim/files.h"
#include "sim/sim.h"

#include <stdio.h>

static uint64_t between(struct sim *sim, uint64_t low, uint64_t high)
{
    return sim_between(sim, STREAM_FAULT, low, high);
}

/* Returns NULL if no node may lose anything now. */
static struct sim_node *victim(struct sim *sim)
{
    struct sim_node *node = fault_pick(sim, NODE_UP);
    return node != NULL && node->storing && fault_may_forget(sim, node) ? node : NULL;
}

static void scrub(struct sim *sim, struct sim_event *event)
{
    struct sim_node *node = &sim->nodes[event->who];
    if (body_model_scrub(&node->bodies))
        bodies_report(sim, node);
}

/* A clone has the same body. */
static void mark_ruined(struct sim *sim, unsigned index)
{
    for (unsigned i = 0; i < sim->files->chunk_count; i++)
        sim->files->chunks[i].ruined |=
            sim->files->chunks[i].number == sim->files->chunks[index].number;
}

/* If the ring has shrunk to one replica, a bad sector that it has not noticed ruins the chunk. */
static void ruin_at_sole_replica(struct sim *sim, const struct sim_node *node)
{
    char room[128];
    const struct layout *newest = view_newest(node->core);
    if (sim->files == NULL || newest == NULL || layout_owner_count(newest) > 1 ||
        layout_find(newest, node->id) == NULL)
        return;
    for (unsigned i = 0; i < sim->files->chunk_count; i++) {
        const struct model_body *body = body_model_find(
            &node->bodies, &node->disk, slice_public(files_chunk_key(sim, i, room)));
        if (body != NULL && body->state == MODEL_BAD_UNNOTICED)
            mark_ruined(sim, i);
    }
}

static void spoil(struct sim *sim, struct sim_node *node, struct model_body *body)
{
    if (body == NULL || body->state != MODEL_INTACT)
        return;
    trace_say(sim, node, "has a bad sector in %.*s", (int)body->key->size, body->key->data);
    body->state = MODEL_BAD_UNNOTICED;
    sim->on_layouts = ruin_at_sole_replica;
    sim_at(sim, sim->now_us + between(sim, 10 * MS, 5 * SECOND), scrub)->who = node->index;
}

void fault_sector(struct sim *sim)
{
    struct sim_node *node = victim(sim);
    const struct disk_space *index = node != NULL ? &node->disk.spaces[DISK_BODIES] : NULL;
    if (index == NULL || index->count == 0)
        return;
    struct slice key = blob_slice(index->pairs[between(sim, 0, index->count - 1)].key);
    spoil(sim, node, body_model_find(&node->bodies, &node->disk, key));
}

/* Every copy of one chunk's body. Reads of it must fail, and everything else must go on. */
void fault_all_sectors(struct sim *sim)
{
    char room[128];
    if (sim->files->chunk_count == 0)
        return;
    unsigned index = (unsigned)between(sim, 0, sim->files->chunk_count - 1);
    struct slice key = slice_public(files_chunk_key(sim, index, room));
    mark_ruined(sim, index);
    for (unsigned i = 0; i < sim->node_count; i++) {
        struct sim_node *node = &sim->nodes[i];
        spoil(sim, node, body_model_find(&node->bodies, &node->disk, key));
    }
}

/* Event fields: a is the disk, b its next state. */
static void disk_changes(struct sim *sim, struct sim_event *event)
{
    struct sim_node *node = &sim->nodes[event->who];
    if (node->bodies.disks[event->a] == DISK_OK) /* the machine was replaced */
        return;
    trace_say(sim, node, "disk %u is %s", (unsigned)event->a,
              event->b == DISK_OK ? "back" : "given up");
    node->bodies.disks[event->a] = (enum disk_state)event->b;
    bodies_report(sim, node);
}

static void change_later(struct sim *sim, const struct sim_node *node, unsigned disk,
                         enum disk_state state, uint64_t after_us)
{
    struct sim_event *event = sim_at(sim, sim->now_us + after_us, disk_changes);
    event->who = node->index;
    event->a = disk;
    event->b = state;
}

static void gains_space(struct sim *sim, struct sim_event *event)
{
    sim->nodes[event->who].bodies.is_tight = false;
}

/* The node's disks are so full for a while that a refetch pauses. */
static void tighten(struct sim *sim, struct sim_node *node)
{
    trace_say(sim, node, "has no space for a refetch");
    node->bodies.is_tight = true;
    sim_at(sim, sim->now_us + between(sim, 100 * MS, 4 * SECOND), gains_space)->who = node->index;
}

/* The absent disk is replaced by an older copy of itself, which the store reads back later. */
static void roll_back(struct sim *sim, struct sim_node *node, unsigned disk, uint64_t absent_us)
{
    trace_say(sim, node, "disk %u will have older contents", disk);
    node->bodies.trusts_index = BROKEN(outdated_trusted);
    body_model_roll_back(&node->bodies, disk, between(sim, 0, node->bodies.count));
    sim_at(sim, sim->now_us + absent_us + between(sim, 10 * MS, 5 * SECOND), scrub)->who =
        node->index;
}

/* A loose cable, a disk that is restored from an older copy, or a dead disk, which a new one may
 * replace. Each node keeps one that works. */
void fault_disk(struct sim *sim)
{
    struct sim_node *node = victim(sim);
    unsigned disk = (unsigned)between(sim, 1, MODEL_DISKS - 1);
    if (node == NULL || node->bodies.disks[disk] != DISK_OK)
        return;
    bool dies = sim_chance(sim, STREAM_FAULT, 450);
    uint64_t absent_us = between(sim, 50 * MS, 2 * SECOND);
    trace_say(sim, node, "disk %u %s", disk, dies ? "dies" : "is unplugged");
    node->bodies.disks[disk] = DISK_ABSENT;
    for (size_t i = 0; dies && i < node->bodies.count; i++)
        if (node->bodies.bodies[i].disk == disk)
            node->bodies.bodies[i].state = MODEL_BAD_UNNOTICED;
    if (!dies && sim_chance(sim, STREAM_FAULT, 600))
        roll_back(sim, node, disk, absent_us);
    if (sim_chance(sim, STREAM_FAULT, 200))
        tighten(sim, node);
    bodies_report(sim, node);
    change_later(sim, node, disk, dies ? DISK_FAILED : DISK_OK, absent_us);
    if (!dies || sim_chance(sim, STREAM_FAULT, 300))
        return;
    uint64_t replaced_us = absent_us + between(sim, 1 * MS, 3 * SECOND);
    sim_at(sim, sim->now_us + replaced_us, scrub)->who = node->index;
    change_later(sim, node, disk, DISK_OK, replaced_us);
}

/* An administrator switches erasure coding on, through any node. */
void fault_stripe(struct sim *sim)
{
    char stripe[12];
    struct sim_node *asked = fault_pick(sim, NODE_UP);
    if (asked == NULL || !node_answers(asked))
        return;
    snprintf(stripe, sizeof stripe, "%u", sim->plan.stripe);
    struct core_change change = {.what = slice_str("stripe"), .member = slice_str(stripe)};
    node_change(sim, asked, &change);
}
