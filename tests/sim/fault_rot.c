/* fault_rot: a member's disk loses what it had synced, while it is down (rot.c). */
#include "sim/fault.h"
#include "sim/sim.h"

/* NULL: nobody may forget anything now. */
static struct sim_node *victim(struct sim *sim)
{
    struct sim_node *node = fault_pick(sim, NODE_UP);
    if (node == NULL || !rot_loses(node) || !fault_may_forget(sim, node))
        return NULL;
    return node;
}

static void end(struct sim *sim, struct sim_node *node)
{
    node_kill(sim, node);
    node->forgot = true;
    faults_start_later(sim, node);
}

void fault_lose_log(struct sim *sim)
{
    struct sim_node *node = victim(sim);
    if (node == NULL)
        return;
    end(sim, node);
    trace_say(sim, node, "its log is lost");
    rot_lose_log(node);
}

void fault_lose_table(struct sim *sim)
{
    struct sim_node *node = victim(sim);
    if (node == NULL)
        return;
    end(sim, node);
    trace_say(sim, node, "its own state is lost");
    rot_lose_table(node);
}

void fault_lose_hour(struct sim *sim)
{
    struct sim_node *node = victim(sim);
    if (node == NULL)
        return;
    end(sim, node);
    trace_say(sim, node, "an older copy takes the place of its directory");
    rot_lose_hour(node);
    /* A founder's copy may know no other member, and then needs a seed
     * (protocol/rollbacks.md#missing-layouts). */
    if (node->config.seed_count == 0)
        node_seed_with_all(sim, node);
}
