/* stories: the accidents, and what must hold after each; see accidents.h. */
#include "sim/accidents/accidents.h"

#include "core/move/move.h"
#include "core/state/state.h"
#include "core/view/view.h"

#include <stdlib.h>

enum { PATIENCE_US = 120 * SECOND };

static unsigned minority(const struct sim *sim)
{
    return (sim->plan.replicas - 1) / 2;
}

static struct sim_node *only_node(struct sim *sim, uint32_t nodes)
{
    return &sim->nodes[__builtin_ctz(nodes)];
}

static void start_all_and_settle(struct sim *sim, const char *when)
{
    machines_start(sim, machines_storing(sim), SECOND);
    sim_wait_for(sim, check_settled, PATIENCE_US, when);
    sim_wait_for(sim, check_replicas, PATIENCE_US, when);
}

static void check_no_loss(struct sim *sim, const char *when)
{
    if (machines_report_loss(sim))
        sim_fail(sim, "%s: a loss is reported, although nothing is lost", when);
}

/* ---- a minority that does not return ---- */

/* The majority must serve although the minority stays down: after a power cut of all nodes, also
 * during a rebalance or an earlier recovery, and after a mere restart. */
static void lose_minority(struct sim *sim)
{
    static const char when[] = "with a minority down";
    enum machine_end how = accidents_chance(sim, 850) ? END_POWER : END_KILL;
    if (sim->plan.storing < 5 && accidents_chance(sim, 250)) {
        node_start(sim, machines_add(sim, &sim->nodes[0]));
        accidents_wait(sim, 0, SECOND);
    }
    documents_disturb(sim);
    uint32_t survivors = machines_storing(sim) & ~machines_pick(sim, minority(sim), 0);
    machines_end(sim, machines_storing(sim), how);
    machines_start(sim, survivors, accidents_chance(sim, 500) ? 3 * SECOND : 5 * MS);
    if (accidents_chance(sim, 400)) {
        accidents_wait(sim, 0, SECOND);
        if (accidents_chance(sim, 500))
            machines_end(sim, survivors, how);
        else
            machines_end(sim, machines_pick(sim, 1, ~survivors), END_KILL);
        machines_start(sim, survivors, SECOND);
    }
    sim_wait_for(sim, machines_recovering, PATIENCE_US, when);
    documents_check(sim, when);
    documents_rewrite(sim, true);
    start_all_and_settle(sim, "after the minority has returned");
    documents_check(sim, "after the minority has returned");
    check_no_loss(sim, when);
}

/* ---- one node is rolled back ---- */

static void check_recovers_first(struct sim *sim, struct sim_node *node)
{
    if (node != sim->accidents->set_back || !node->core->started)
        return;
    sim->accidents->set_back = NULL;
    for (uint32_t partition = 0; partition < view_partition_count(node->core); partition++)
        if (view_owner(node->core, partition, node->core->id) && !view_mute(node->core, partition))
            sim_fail(sim, "node %u was rolled back, and serves before it has recovered",
                     node->index);
}

/* The last writes are only on the node that is rolled back, and on nodes that are down. The others
 * have missed them, but know that the node has been further. */
static void roll_back_one(struct sim *sim)
{
    static const char when[] = "after a rollback of one node";
    struct accidents *accidents = sim->accidents;
    uint32_t victim = machines_pick(sim, 1, 0);
    uint32_t behind = machines_pick(sim, minority(sim), victim);
    uint32_t writers = machines_pick(sim, minority(sim), victim | behind);
    struct sim_node *node = only_node(sim, victim);
    char text[600];
    disk_image_take(&accidents->images[0], node);
    if (accidents_chance(sim, 500))
        documents_rewrite(sim, true);
    /* A node that stores none of the documents advances its counters only every 3 s. */
    accidents_wait(sim, 8 * SECOND, 12 * SECOND);
    machines_end(sim, behind, (enum machine_end)accidents_between(sim, END_STOP, END_POWER));
    documents_rewrite(sim, true);
    machines_end(sim, victim | writers, END_KILL);
    disk_image_restore(sim, &accidents->images[0], node, accidents_chance(sim, 700));
    machines_start(sim, behind, SECOND);
    accidents_wait(sim, SECOND, 3 * SECOND);
    accidents->set_back = node;
    machines_start(sim, victim, 0);
    accidents_wait(sim, 3 * SECOND, 10 * SECOND);
    if (sim->node_count == sim->plan.replicas + sim->plan.gateways &&
        !move_describe_recovery_wait(node->core, text, sizeof text))
        sim_fail(sim, "%s: it does not say why it waits", when);
    documents_check_not_outdated(sim);
    start_all_and_settle(sim, when);
    documents_check_not_outdated(sim);
    if (sim->plan.witnesses != 0) /* it has stood in, so the only chunks may be rolled back */
        documents_rewrite(sim, true);
    documents_check(sim, when);
    documents_check_kept(sim, when);
    check_no_loss(sim, when);
}

/* ---- a rollback that is noticed late ---- */

static uint32_t mounts_of(const struct sim *sim)
{
    return ((1U << sim->node_count) - 1) & ~machines_storing(sim);
}

static enum machine_end any_end(struct sim *sim)
{
    return (enum machine_end)accidents_between(sim, END_STOP, END_POWER);
}

/* The members that know of the rollback are down while the node serves with those that do not. When
 * they return, it may be down itself, or have restarted. The nodes must all be replicas. */
static void roll_back_unnoticed(struct sim *sim)
{
    static const char when[] = "after a rollback that was noticed late";
    uint32_t victim = machines_pick(sim, 1, 0), all = machines_storing(sim);
    uint32_t ignorant = machines_pick(sim, minority(sim), victim);
    uint32_t knowing = (all & ~victim & ~ignorant) | mounts_of(sim);
    machines_end(sim, ignorant | victim, END_STOP);
    disk_image_take(&sim->accidents->images[0], only_node(sim, victim));
    machines_start(sim, victim, 0);
    documents_rewrite(sim, true);
    accidents_wait(sim, 8 * SECOND, 12 * SECOND);
    machines_end(sim, knowing | victim, any_end(sim));
    disk_image_restore(sim, &sim->accidents->images[0], only_node(sim, victim), false);
    machines_start(sim, victim | ignorant, SECOND);
    accidents_wait(sim, 3 * SECOND, 6 * SECOND);
    documents_diverge(sim);
    documents_disturb(sim);
    if (accidents_chance(sim, 500))
        machines_end(sim, accidents_chance(sim, 600) ? victim : ignorant, any_end(sim));
    machines_start(sim, knowing, SECOND);
    accidents_wait(sim, 0, accidents_chance(sim, 500) ? 20 * SECOND : SECOND);
    if (accidents_chance(sim, 300))
        machines_end(sim, machines_pick(sim, 1, 0), any_end(sim));
    start_all_and_settle(sim, when);
    documents_check_kept(sim, when);
    check_no_loss(sim, when);
}

/* ---- all machines are restored ---- */

static const char *records_unreadable(struct sim *sim)
{
    return documents_unreadable(sim, false);
}

/* A majority has older images than the other nodes, and starts first. */
static void restore_all(struct sim *sim)
{
    static const char when[] = "after a restore from images";
    struct disk_image *images = sim->accidents->images;
    uint32_t all = machines_storing(sim), newer = machines_pick(sim, minority(sim), 0);
    /* A record and its chunk may be on different nodes, and a witness has no chunks. */
    bool may_lose = __builtin_popcount(all) > (int)sim->plan.replicas || sim->plan.witnesses != 0;
    /* Without an fsync between them, the older images look like a power cut. */
    bool durable = may_lose || accidents_chance(sim, 600);
    for (unsigned i = 0; i < sim->node_count; i++)
        if (((all & ~newer) >> i & 1) != 0)
            disk_image_take(&images[i], &sim->nodes[i]);
    accidents_wait(sim, 50 * MS, 100 * MS);
    documents_rewrite(sim, durable);
    accidents_wait(sim, 50 * MS, accidents_chance(sim, 500) ? 5 * SECOND : 100 * MS);
    machines_end(sim, newer, durable && accidents_chance(sim, 500) ? END_STOP : END_KILL);
    machines_end(sim, all, END_KILL);
    for (unsigned i = 0; i < sim->node_count; i++) {
        if ((newer >> i & 1) != 0)
            disk_image_take(&images[i], &sim->nodes[i]);
        if ((all >> i & 1) != 0)
            disk_image_restore(sim, &images[i], &sim->nodes[i], false);
    }
    if (!durable || accidents_chance(sim, 600)) {
        uint32_t mounts = mounts_of(sim); /* they would know better */
        machines_end(sim, mounts, END_KILL);
        machines_start(sim, mounts | (all & ~newer), SECOND);
        sim_wait_for(sim, machines_recovering, PATIENCE_US, when);
        if (durable && accidents_chance(sim, 600))
            documents_touch(sim);
    }
    start_all_and_settle(sim, when);
    sim_wait_for(sim, records_unreadable, PATIENCE_US, when);
    if (durable && !machines_report_loss(sim))
        sim_fail(sim, "%s: most nodes were set back, and no loss is reported", when);
    const char *unreadable = documents_unreadable(sim, true);
    if (unreadable != NULL && !(may_lose && machines_report_loss(sim)))
        sim_fail(sim, "%s: %s", when, unreadable);
    if (durable)
        documents_check_kept(sim, when);
}

/* ---- clones ---- */

static bool owns_any(const struct sim_node *node)
{
    for (uint32_t partition = 0; partition < view_partition_count(node->core); partition++)
        if (view_owner(node->core, partition, node->core->id))
            return true;
    return false;
}

static void await_refusal(struct sim *sim, struct sim_node *duplicate)
{
    size_t records = duplicate->disk.spaces[TOYSTORE_RECORDS].count;
    duplicate->is_duplicate = true;
    for (unsigned i = 0; i < 3; i++) { /* as a supervisor does */
        node_start(sim, duplicate);
        for (uint64_t end = sim->now_us + 10 * SECOND; duplicate->state == NODE_UP;
             sim_loop_until(sim, sim->now_us + 10 * MS))
            if (sim->now_us > end)
                sim_fail(sim, "node %u runs beside another process of its member",
                         duplicate->index);
        accidents_wait(sim, SECOND, 3 * SECOND);
    }
    if (duplicate->disk.spaces[TOYSTORE_RECORDS].count < records)
        sim_fail(sim, "node %u has deleted records as a duplicate", duplicate->index);
    duplicate->is_duplicate = false;
}

/* Old clones of one node, or of two, start at other addresses and take over. The originals have the
 * only copies if the cluster keeps one. */
static void clone_nodes(struct sim *sim)
{
    static const char when[] = "after a clone";
    uint32_t originals = machines_pick(sim, accidents_chance(sim, 300) ? 2 : 1, 0), clones = 0;
    unsigned node_count = sim->node_count;
    if (accidents_chance(sim, 500))
        machines_end(sim, originals, END_STOP);
    for (uint32_t left = originals; left != 0; left &= left - 1) {
        struct sim_node *clone = machines_add(sim, only_node(sim, left));
        disk_image_take(&sim->accidents->images[0], only_node(sim, left));
        disk_image_restore(sim, &sim->accidents->images[0], clone, false);
        clones |= 1U << clone->index;
    }
    machines_start(sim, originals, 0);
    documents_rewrite(sim, true);
    accidents_wait(sim, 8 * SECOND, 12 * SECOND);
    if (accidents_chance(sim, 400)) {
        await_refusal(sim, only_node(sim, clones));
        documents_check(sim, when);
        check_no_loss(sim, when);
    }
    machines_end(sim, originals, END_STOP);
    accidents_wait(sim, SECOND, 3 * SECOND);
    machines_start(sim, clones, SECOND);
    accidents_wait(sim, 5 * SECOND, 10 * SECOND);
    sim_wait_for(sim, machines_recovering, PATIENCE_US, when);
    if (sim->plan.replicas == 1 && owns_any(only_node(sim, clones)) && !machines_report_loss(sim))
        sim_fail(sim, "%s: it has the only copies, and reports no loss", when);
    await_refusal(sim, only_node(sim, originals));
    machines_end(sim, clones, END_STOP);
    while (sim->node_count > node_count)
        node_free(&sim->nodes[--sim->node_count]);
    accidents_wait(sim, SECOND, 3 * SECOND);
    start_all_and_settle(sim, when);
    documents_check(sim, when);
    documents_check_kept(sim, when);
}

/* A node and its clone start at once from the same state. Neither is behind, yet only one may run.
 */
static void start_twins(struct sim *sim)
{
    uint32_t twins = machines_pick(sim, 1, 0);
    struct sim_node *original = only_node(sim, twins), *clone = machines_add(sim, original);
    machines_end(sim, twins, END_STOP);
    disk_image_take(&sim->accidents->images[0], original);
    disk_image_restore(sim, &sim->accidents->images[0], clone, false);
    original->is_duplicate = clone->is_duplicate = true;
    machines_start(sim, twins | 1U << clone->index, accidents_chance(sim, 500) ? 5 * MS : SECOND);
    accidents_wait(sim, 15 * SECOND, 15 * SECOND);
    if (original->state == NODE_UP && clone->state == NODE_UP)
        sim_fail(sim, "nodes %u and %u run as one member", original->index, clone->index);
    if (sim->plan.replicas > 1)
        documents_check(sim, "after twins have started");
}

void accidents_run(struct sim *sim)
{
    sim->accidents = base_alloc(sizeof *sim->accidents);
    sim->on_reply = documents_on_reply;
    sim->on_step = check_recovers_first;
    documents_rewrite(sim, true);
    sim_wait_for(sim, check_replicas, PATIENCE_US, "before the accidents");
    if (sim->plan.replicas > 1) {
        lose_minority(sim);
        roll_back_one(sim);
    }
    bool all_are_replicas = __builtin_popcount(machines_storing(sim)) == (int)sim->plan.replicas;
    if (sim->plan.replicas > 1 && all_are_replicas && accidents_chance(sim, 500))
        roll_back_unnoticed(sim);
    else if (sim->plan.replicas > 1 && accidents_chance(sim, 600))
        restore_all(sim);
    else if (accidents_chance(sim, 700))
        clone_nodes(sim);
    else
        start_twins(sim);
}

void accidents_free(struct accidents *accidents)
{
    for (unsigned i = 0; accidents != NULL && i < NODES_MAX; i++)
        disk_image_free(&accidents->images[i]);
    free(accidents);
}
