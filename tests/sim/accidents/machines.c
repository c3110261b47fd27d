/* machines: stops, starts, images and restores whole nodes; see accidents.h. */
#include "sim/accidents/accidents.h"

#include "core/losses/losses.h"
#include "core/state/state.h"
#include "core/view/view.h"
#include "rules/key.h"

uint32_t machines_storing(const struct sim *sim)
{
    uint32_t nodes = 0;
    for (unsigned i = 0; i < sim->node_count; i++)
        nodes |= (uint32_t)sim->nodes[i].storing << i;
    return nodes;
}

/* Removes a random node from a set that is not empty, and returns its index. */
static unsigned take_one(struct sim *sim, uint32_t *nodes)
{
    uint32_t rest = *nodes;
    for (uint64_t i = accidents_between(sim, 1, (unsigned)__builtin_popcount(rest)); i > 1; i--)
        rest &= rest - 1;
    *nodes &= ~(rest & -rest);
    return (unsigned)__builtin_ctz(rest);
}

uint32_t machines_pick(struct sim *sim, unsigned count, uint32_t except)
{
    uint32_t left = machines_storing(sim) & ~except, picked = 0;
    while (count-- > 0)
        picked |= 1U << take_one(sim, &left);
    return picked;
}

void machines_end(struct sim *sim, uint32_t nodes, enum machine_end how)
{
    for (; nodes != 0; nodes &= nodes - 1) {
        struct sim_node *node = &sim->nodes[__builtin_ctz(nodes)];
        node->stays_down = true;
        if (how == END_POWER)
            node_lose_power(sim, node);
        else if (how == END_KILL)
            node_kill(sim, node);
        else
            node_deliver(sim, node, &(struct core_event){.type = EVENT_LEAVE});
        while (node->state == NODE_UP)
            sim_loop_until(sim, sim->now_us + MS);
    }
}

void machines_start(struct sim *sim, uint32_t nodes, uint64_t gap_us)
{
    while (nodes != 0) {
        struct sim_node *node = &sim->nodes[take_one(sim, &nodes)];
        if (node->state != NODE_UP)
            node_start(sim, node);
        if (nodes != 0)
            accidents_wait(sim, 0, gap_us);
    }
}

struct sim_node *machines_add(struct sim *sim, const struct sim_node *like)
{
    assert(sim->node_count < NODES_MAX);
    struct sim_node *node = &sim->nodes[sim->node_count];
    node_init(sim, sim->node_count++, true, 0);
    node->config.witness = like->config.witness;
    memcpy(node->config.zone, like->config.zone, sizeof node->config.zone);
    node->stays_down = true;
    return node;
}

const char *machines_recovering(struct sim *sim)
{
    for (unsigned i = 0; i < sim->node_count; i++) {
        const struct sim_node *node = &sim->nodes[i];
        if (node->state != NODE_UP || !node->storing)
            continue;
        if (!node->core->started)
            return "a node is starting";
        for (uint32_t partition = 0; partition < view_partition_count(node->core); partition++)
            if (view_mute(node->core, partition))
                return "a node is still recovering";
    }
    return NULL;
}

bool machines_report_loss(const struct sim *sim)
{
    for (unsigned i = 0; i < sim->node_count; i++) {
        const struct sim_node *node = &sim->nodes[i];
        if (node->state == NODE_UP &&
            (losses_pending(node->core)->count > 0 ||
             disk_get(&node->disk, TOYSTORE_RECORDS, slice_str(KEY_LOSSES)) != NULL))
            return true;
    }
    return false;
}

/* ---- images ---- */

static void copy_bodies(struct body_model *to, const struct body_model *from)
{
    body_model_free(to);
    *to = *from;
    to->report = (struct body_report){0};
    to->bodies = base_copy(from->bodies, from->count * sizeof *from->bodies);
    for (size_t i = 0; i < to->count; i++) {
        blob_ref(to->bodies[i].key);
        blob_ref(to->bodies[i].bytes);
    }
    body_model_sync(to);
}

void disk_image_take(struct disk_image *image, const struct sim_node *node)
{
    disk_copy(&image->disk, &node->disk);
    copy_bodies(&image->bodies, &node->bodies);
    image->boots = node->boots;
}

void disk_image_restore(struct sim *sim, const struct disk_image *image, struct sim_node *node,
                        bool in_place)
{
    assert(node->state != NODE_UP);
    trace_say(sim, node, "is restored from an image%s", in_place ? ", in place" : "");
    disk_copy(&node->disk, &image->disk);
    copy_bodies(&node->bodies, &image->bodies);
    node->boots = in_place ? image->boots : max_u64(node->boots, image->boots) + 1;
    rot_synced(sim, node); /* the start files are those of the image too */
}

void disk_image_free(struct disk_image *image)
{
    disk_wipe(&image->disk);
    body_model_free(&image->bodies);
}
