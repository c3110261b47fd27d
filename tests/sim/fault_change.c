/* fault_change: members come, leave, are removed, weigh something else, stand in another zone, and
 * other numbers of copies are wanted: what makes the layouts of a cluster follow one another
 * (protocol/rebalancing.md#layout-changes). */
#include <stdio.h>

#include "core/move/move.h"
#include "core/view/view.h"
#include "sim/fault.h"
#include "sim/sim.h"

static uint64_t between(struct sim *sim, uint64_t low, uint64_t high)
{
    return sim_between(sim, STREAM_FAULT, low, high);
}

static bool serves(const struct sim_node *node)
{
    return node_answers(node) && node->storing && view_newest(node->core) != NULL;
}

/* One of the storing members, any of them with the same chance; NULL: not one that serves. */
static struct sim_node *pick_storing(struct sim *sim)
{
    struct sim_node *node = &sim->nodes[between(sim, 0, sim->plan.storing + sim->plan.joining - 1)];
    return serves(node) && strcmp(move_place(node->core), "in") == 0 ? node : NULL;
}

/* Who has left or was removed comes back as another member, on an empty disk, or joins again as it
 * is. Broken cores are caught by the first alone. */
void fault_join(struct sim *sim)
{
    for (unsigned i = 0; i < sim->node_count; i++) {
        if (!check_has_left(&sim->nodes[i]))
            continue;
        if (sim->broken == 0 && sim_chance(sim, STREAM_FAULT, 500)) {
            trace_say(sim, &sim->nodes[i], "is asked to join again");
            struct core_change change = {.what = slice_str("join")};
            node_change(sim, &sim->nodes[i], &change);
        } else {
            node_replace(sim, &sim->nodes[i]);
        }
    }
    struct sim_node *node = fault_pick(sim, NODE_NEW);
    if (node != NULL)
        node_start(sim, node);
}

void fault_away(struct sim *sim)
{
    struct sim_node *node = pick_storing(sim);
    if (node == NULL)
        return;
    trace_say(sim, node, "is asked to leave the layout");
    sim->members_have_left = true;
    struct core_change change = {.what = slice_str("leave")};
    node_change(sim, node, &change);
}

static struct sim_node *pick_any_storing(struct sim *sim)
{
    return &sim->nodes[between(sim, 0, sim->plan.storing + sim->plan.joining - 1)];
}

static void remove_gently(struct sim *sim, struct sim_node *asked, const struct sim_node *member)
{
    char id[17];
    snprintf(id, sizeof id, "%016llx", (unsigned long long)member->id);
    trace_say(sim, asked, "is told that %u is removed", member->index);
    sim->members_have_left = true;
    struct core_change change = {.what = slice_str("remove"), .member = slice_str(id)};
    node_change(sim, asked, &change);
}

/* By another member: one that is up, or one that is down and never comes back. Such a loss is like
 * that of power: of one member at a time (fault.c). */
void fault_remove(struct sim *sim)
{
    struct sim_node *asked = pick_storing(sim), *member = pick_any_storing(sim);
    if (asked == NULL || member == asked || member->id == 0 || member->state == NODE_NEW)
        return;
    if (member->state != NODE_DOWN)
        remove_gently(sim, asked, member);
    else if (fault_may_forget(sim, member))
        node_remove_by_force(sim, asked, member);
}

/* No guard can know of damage that no node has noticed. */
static bool has_unnoticed_damage(const struct sim *sim)
{
    for (unsigned i = 0; i < sim->node_count; i++)
        for (size_t at = 0; at < sim->nodes[i].bodies.count; at++)
            if (sim->nodes[i].bodies.bodies[at].state == MODEL_BAD_UNNOTICED)
                return true;
    return false;
}

/* An administrator who is sure that a node is dead, whatever else is: only the guard decides. The
 * command is repeated `event->a` times. */
static void remove_recklessly(struct sim *sim, struct sim_event *event)
{
    struct sim_node *asked = pick_storing(sim), *member = &sim->nodes[event->who];
    if (sim->healed || member->state != NODE_DOWN || member->id == 0)
        return;
    if (event->a > 0) {
        struct sim_event *again =
            sim_at(sim, sim->now_us + between(sim, 1, 2 * SECOND), remove_recklessly);
        again->who = event->who;
        again->a = event->a - 1;
    }
    if (asked != NULL && sim_chance(sim, STREAM_FAULT, 150))
        remove_gently(sim, asked, member);
    else if (asked != NULL && !has_unnoticed_damage(sim))
        node_remove_by_force(sim, asked, member);
}

static void stop_for_long(struct sim *sim, struct sim_node *node, bool is_given_up)
{
    if (node->state != NODE_UP)
        return;
    node_kill(sim, node);
    node->restart_delay_us = between(sim, 3 * SECOND, 25 * SECOND);
    faults_start_later(sim, node);
    if (!is_given_up)
        return;
    struct sim_event *event = sim_at(sim, sim->now_us + between(sim, 1, 2 * SECOND), remove_recklessly);
    event->who = node->index;
    event->a = between(sim, 0, 8);
}

/* Up to three nodes stop, for long enough to be declared dead. */
void fault_outage(struct sim *sim)
{
    uint64_t count = sim_chance(sim, STREAM_FAULT, 600) ? 1 : between(sim, 2, 3);
    for (; count > 0; count--)
        stop_for_long(sim, pick_any_storing(sim), sim_chance(sim, STREAM_FAULT, 750));
}

/* As `toystore replace --force`: a new node starts, and a dead one is removed. */
void fault_replace(struct sim *sim)
{
    struct sim_node *member = pick_storing(sim), *newcomer = fault_pick(sim, NODE_NEW);
    if (member == NULL || newcomer == NULL)
        return;
    stop_for_long(sim, member, true);
    node_start(sim, newcomer);
}

/* It is started anew with other options. */
void fault_weight(struct sim *sim)
{
    struct sim_node *node = pick_storing(sim);
    if (node == NULL)
        return;
    if (sim_chance(sim, STREAM_FAULT, 700))
        node->config.weight = (uint32_t)between(sim, 1, 8) * 50;
    else
        snprintf(node->config.zone, sizeof node->config.zone, "z%u", (unsigned)between(sim, 0, 2));
    node_kill(sim, node);
    trace_say(sim, node, "will weigh %u in zone \"%s\"", node->config.weight, node->config.zone);
    faults_start_later(sim, node);
}

/* Of any node, one without storage too. */
void fault_copies(struct sim *sim)
{
    char copies[4];
    struct sim_node *asked = fault_pick(sim, NODE_UP);
    if (asked == NULL || !node_answers(asked))
        return;
    snprintf(copies, sizeof copies, "%u", (unsigned)between(sim, 1, 5));
    trace_say(sim, asked, "is told that %s copies are wanted", copies);
    struct core_change change = {.what = slice_str("copies"), .member = slice_str(copies)};
    node_change(sim, asked, &change);
}
