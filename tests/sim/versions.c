/* versions: a cluster of an older protocol version whose processes are replaced by newer ones, one
 * after the other, while things fail; and what must hold (core/version/negotiate.h):
 *   - no node ever answers a lower version than before, also after a restart;
 *   - once one answers the new version, every storing member refuses the old one, those that are
 *     down too, and nothing that is asked of an old process from then on is done, however long it
 *     has slept;
 *   - if the storage nodes have hold files, no member rejects the old version until one is asked to
 *     finish the upgrade;
 *   - when all is mended and upgraded, all get to the new version.
 * One seed in sixteen is of this kind, and half of those where mounts rename directories, which the
 * new version allows. What it needs is drawn apart, so that other seeds stay as they are.
 */
#include <stdio.h>
#include <stdlib.h>

#include "core/members/members.h"
#include "core/state/state.h"
#include "core/version/negotiate.h"
#include "core/view/view.h"
#include "sim/sim.h"
#include "wire/messages.h"

struct versions {
    uint32_t old, new;
    struct prng prng;
    enum { HOLD_NONE, HOLD_IN_FORCE, HOLD_FINISHING } hold;
    bool holds;      /* somebody has answered the new one */
    struct map late; /* calls that an old process was given since */
    struct {
        node_id id;
        uint32_t answered, lets_in;
        bool member; /* it has known a layout that it stands in */
    } nodes[NODES_MAX];
    char words[80];
};

static uint64_t between(struct sim *sim, uint64_t low, uint64_t high)
{
    return low + prng_below(&sim->versions->prng, high - low + 1);
}

/* ---- the plan ---- */

bool versions_drawn(const struct sim *sim)
{
    bool any = sim->flavour == FLAVOUR_NONE || sim->flavour == FLAVOUR_DRAWN;
    return sim->flavour == FLAVOUR_VERSIONS || (any && sim->seed % 16 == 14);
}

void versions_new(struct sim *sim, uint32_t old, uint32_t new)
{
    sim->versions = base_alloc(sizeof *sim->versions);
    *sim->versions = (struct versions){.old = old, .new = new};
    prng_seed(&sim->versions->prng, ~sim->seed);
}

uint32_t versions_old(const struct sim *sim)
{
    return sim->versions->old;
}

void versions_plan(struct sim *sim)
{
    struct plan *plan = &sim->plan;
    /* From the protocol version of each release to the newest one, unless that is the same. */
    static const uint32_t released[] = {1,
                                        3,
                                        PROTOCOL_SNAPSHOTS,
                                        PROTOCOL_SEALS,
                                        PROTOCOL_AUDITS,
                                        PROTOCOL_WITNESSES,
                                        PROTOCOL_TRASH};
    size_t count = ARRAY_COUNT(released) - (released[ARRAY_COUNT(released) - 1] == PROTOCOL_HIGH);
    versions_new(sim, released[sim->seed / 16 % count], PROTOCOL_HIGH);
    if (sim->seed / 16 / count % 4 == 3)
        sim->versions->hold = HOLD_IN_FORCE;
    plan->gateways = (unsigned)between(sim, 1, 2);
    plan->storing = (unsigned)between(sim, 1, 5);
    plan->joining = (unsigned)between(sim, 0, 2);
    plan->probe_interval_ms = (uint32_t)between(sim, 2, 5) * 10;
    plan->think_us = between(sim, 5, 100) * MS;
    plan->calls = 900;
    plan->safety_us = between(sim, 12, 30) * SECOND;
    plan->calm_start = true;
    if (plan->fault_every_us != 0)
        plan->fault_every_us = between(sim, 400, 3000) * MS;
}

/* ---- old and new processes ---- */

static bool is_old(const struct sim *sim, const struct sim_node *node)
{
    return node->config.protocol == sim->versions->old;
}

static void start_new(struct sim *sim, struct sim_event *event)
{
    struct sim_node *node = &sim->nodes[event->who];
    if (node->state == NODE_DOWN)
        node_start(sim, node);
}

static void upgrade(struct sim *sim, struct sim_event *event)
{
    struct sim_node *node = &sim->nodes[event->who];
    if (sim->healed)
        return;
    trace_say(sim, node, "is upgraded");
    node_kill(sim, node);
    node->config.protocol = sim->versions->new;
    sim_at(sim, sim->now_us + between(sim, 1, 500) * MS, start_new)->who = node->index;
}

/* A client that sleeps until the others have forgotten it, and wakes up in another cluster. */
static void wake_up(struct sim *sim, struct sim_event *event)
{
    node_resume(sim, &sim->nodes[event->who]);
}

static void fall_asleep(struct sim *sim, struct sim_event *event)
{
    struct sim_node *node = &sim->nodes[event->who];
    uint64_t probe_us = sim->plan.probe_interval_ms * MS;
    if (sim->healed || node->state != NODE_UP)
        return;
    node_pause(sim, node);
    sim_at(sim, sim->now_us + between(sim, 50, 300) * probe_us, wake_up)->who = node->index;
}

void versions_boot(struct sim *sim, struct sim_node *node)
{
    if (sim->versions != NULL && sim->versions->hold != HOLD_NONE && node->storing)
        negotiate_set_hold_file(node->core, "hold");
}

/* Repeats the request at random members, until a storage node has stored it. */
static void finish_upgrade(struct sim *sim, struct sim_event *event)
{
    struct versions *versions = sim->versions;
    struct sim_node *node = &sim->nodes[between(sim, 0, sim->node_count - 1)];
    bool has_begun = false;
    (void)event;
    for (unsigned i = 0; i < sim->node_count; i++)
        has_begun |= sim->nodes[i].state == NODE_UP && versions->nodes[i].lets_in >= versions->new;
    if (!has_begun && node->state == NODE_UP && node->ready && !node->paused) {
        versions->hold = HOLD_FINISHING;
        node_change(sim, node, &(struct core_change){.what = slice_str("upgrade")});
    }
    if (!versions->holds)
        sim_at(sim, sim->now_us + SECOND, finish_upgrade);
}

/* Most are upgraded soon. Some clients never are, and sleep; some newcomers come with the old
 * version, whenever that is. */
void versions_start(struct sim *sim)
{
    if (sim->versions->hold != HOLD_NONE)
        sim_at(sim, sim->now_us + between(sim, 1, 2 * sim->plan.safety_us), finish_upgrade);
    for (unsigned i = 0; i < sim->node_count; i++) {
        uint64_t at_us = sim->now_us + between(sim, 1, sim->plan.safety_us / 6);
        bool stays = between(sim, 0, 1) == 0;
        if (!sim->nodes[i].storing && stays)
            sim_at(sim, at_us, fall_asleep)->who = i;
        else if (sim->nodes[i].state != NODE_NEW || !stays)
            sim_at(sim, at_us, upgrade)->who = i;
    }
}

/* The last ones; they are started again with all that is down. */
void versions_heal(struct sim *sim)
{
    for (unsigned i = 0; i < sim->node_count; i++)
        if (is_old(sim, &sim->nodes[i])) {
            node_kill(sim, &sim->nodes[i]);
            sim->nodes[i].config.protocol = sim->versions->new;
        }
}

void versions_free(struct versions *versions)
{
    if (versions == NULL)
        return;
    map_free(&versions->late);
    free(versions);
}

/* ---- what must hold ---- */

/* Of a member that was removed for good, or set up anew, nobody knows any more what it lets in. */
static bool counts(const struct sim *sim, const struct sim_node *observer, unsigned index)
{
    const struct versions *versions = sim->versions;
    return versions->nodes[index].member && !sim->nodes[index].removed &&
           !gone_is(observer->core, versions->nodes[index].id);
}

static void check_refused(struct sim *sim, const struct sim_node *observer)
{
    for (unsigned i = 0; i < sim->node_count; i++)
        if (counts(sim, observer, i) && sim->versions->nodes[i].lets_in < sim->versions->new)
            sim_fail(sim, "node %u answers the new version, and node %u lets old ones in",
                     observer->index, i);
}

void versions_step(struct sim *sim, const struct sim_node *node)
{
    struct versions *versions = sim->versions;
    if (versions == NULL || !node->core->started)
        return;
    const struct core *core = node->core;
    uint32_t answers = core_protocol(core);
    if (versions->nodes[node->index].id != core->id) {
        versions->nodes[node->index].id = core->id;
        versions->nodes[node->index].answered = 0;
        versions->nodes[node->index].member = false;
    }
    if (answers < versions->nodes[node->index].answered)
        sim_fail(sim, "node %u goes back to protocol version %u", node->index, answers);
    if (versions->hold == HOLD_IN_FORCE && core->protocol.lets_in > versions->old)
        sim_fail(sim, "node %u rejects the old version despite the holds", node->index);
    bool first = answers >= versions->new && versions->nodes[node->index].answered < versions->new;
    versions->nodes[node->index].answered = answers;
    versions->nodes[node->index].lets_in = core->protocol.lets_in_noted;
    if (view_newest(core) != NULL && layout_find(view_newest(core), core->id) != NULL)
        versions->nodes[node->index].member = true;
    versions->holds = versions->holds || answers >= versions->new;
    if (first)
        check_refused(sim, node);
}

void versions_call(struct sim *sim, const struct sim_node *node, uint64_t call)
{
    if (sim->versions != NULL && sim->versions->holds && is_old(sim, node))
        map_put(&sim->versions->late, slice_of(&call, sizeof call), sim);
}

void versions_reply(struct sim *sim, const struct sim_node *node, uint64_t call,
                    enum toystore_status status)
{
    if (sim->versions != NULL && status == TOYSTORE_OK &&
        map_get(&sim->versions->late, slice_of(&call, sizeof call)) != NULL)
        sim_fail(sim, "old node %u takes part after the new version holds", node->index);
}

const char *versions_unsettled(struct sim *sim)
{
    struct versions *versions = sim->versions;
    for (unsigned i = 0; i < sim->node_count; i++) {
        const struct sim_node *node = &sim->nodes[i];
        if (node->state == NODE_UP && core_protocol(node->core) < versions->new) {
            snprintf(versions->words, sizeof versions->words, "node %u stays with the old version",
                     i);
            return versions->words;
        }
    }
    return NULL;
}
