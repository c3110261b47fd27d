/* actors: starts the writers, readers and administrator of the snapshot workload at random times,
 * and delivers the replies to their requests. */
#include "sim/snapshots/snapshots.h"

#include <stdlib.h>

#define CALL_OF_SNAPSHOTS (1ULL << 58)

/* A process knows least in its first seconds, so these get extra writes. */
enum { START_WRITES = 6, START_US = 2500 * MS };

uint64_t snapshots_between(struct sim *sim, uint64_t low, uint64_t high)
{
    return low + prng_below(&sim->snapshots->prng, high - low + 1);
}

bool snapshots_chance(struct sim *sim, unsigned percent)
{
    return snapshots_between(sim, 0, 99) < percent;
}

void snapshots_new(struct sim *sim)
{
    sim->snapshots = base_alloc(sizeof *sim->snapshots);
    sim->snapshots->stopped = true;
    sim->snapshots->admin = admin_new();
    prng_seed(&sim->snapshots->prng, ~sim->seed * 11);
}

void snapshots_free(struct snapshots *snapshots)
{
    if (snapshots != NULL)
        free(snapshots->admin);
    free(snapshots);
}

/* ---- requests ---- */

static bool is_busy(const struct actor *actor)
{
    return actor->on_reply != NULL || actor->next != NULL;
}

struct actor *actor_begin(struct sim *sim, unsigned first, unsigned count)
{
    struct sim_node *node = &sim->nodes[snapshots_between(sim, 0, sim->node_count - 1)];
    for (unsigned i = first; i < first + count && node_answers(node); i++) {
        struct actor *actor = &sim->snapshots->actors[i];
        if (is_busy(actor))
            continue;
        *actor = (struct actor){.node = node, .life = node->life, .calls = actor->calls};
        return actor;
    }
    return NULL;
}

struct actor *actor_await(struct sim *sim, unsigned index)
{
    struct actor *actor = NULL;
    assert(!is_busy(&sim->snapshots->actors[index]));
    while (actor == NULL)
        actor = actor_begin(sim, index, 1);
    return actor;
}

static uint64_t call_of(const struct sim *sim, const struct actor *actor)
{
    return CALL_OF_SNAPSHOTS | (uint64_t)(actor - sim->snapshots->actors) << 32 | actor->calls;
}

bool snapshots_is_call(uint64_t call)
{
    return call >> 58 == 1;
}

void actor_call(struct sim *sim, struct actor *actor, const struct toystore_request *request,
                actor_reply_fn *on_reply)
{
    actor->calls++;
    actor->on_reply = on_reply;
    node_call(sim, actor->node, call_of(sim, actor), request);
}

static void actor_on_delay(struct sim *sim, struct sim_event *event)
{
    struct actor *actor = &sim->snapshots->actors[event->a];
    actor_step_fn *next = actor->next;
    actor->next = NULL;
    if (node_answers(actor->node) && actor->node->life == actor->life)
        next(sim, actor);
}

void actor_continue(struct sim *sim, struct actor *actor, uint64_t delay_us, actor_step_fn *next)
{
    actor->next = next;
    sim_at(sim, sim->now_us + delay_us, actor_on_delay)->a =
        (uint64_t)(actor - sim->snapshots->actors);
}

static void actor_deliver(struct sim *sim, struct actor *actor,
                          const struct toystore_result *result)
{
    actor_reply_fn *on_reply = actor->on_reply;
    actor->on_reply = NULL;
    on_reply(sim, actor, result);
}

void snapshots_on_reply(struct sim *sim, const struct sim_node *node, uint64_t call,
                        const struct toystore_result *result)
{
    struct actor *actor = &sim->snapshots->actors[call >> 32 & 0xff];
    if (actor->on_reply == NULL || call != call_of(sim, actor) || actor->node != node)
        sim_fail(sim, "node %u answers a snapshot request that is not open", node->index);
    actor_deliver(sim, actor, result);
}

void snapshots_on_death(struct sim *sim, const struct sim_node *node)
{
    static const struct toystore_result unknown = {.status = TOYSTORE_INDETERMINATE, .message = ""};
    for (unsigned i = 0; i < SNAPSHOT_ACTORS; i++) {
        struct actor *actor = &sim->snapshots->actors[i];
        if (actor->on_reply != NULL && actor->node == node)
            actor_deliver(sim, actor, &unknown);
    }
}

const char *snapshots_busy(struct sim *sim)
{
    for (unsigned i = 0; i < SNAPSHOT_ACTORS; i++)
        if (is_busy(&sim->snapshots->actors[i]))
            return "a request of the snapshot workload is not answered";
    return NULL;
}

/* ---- when actors begin ---- */

enum role { ROLE_WRITER, ROLE_READER, ROLE_ADMIN, ROLE_COUNT };

static void on_turn(struct sim *sim, struct sim_event *event);

static void schedule_turn(struct sim *sim, uint64_t role)
{
    uint64_t mean_us = sim->plan.snapshot_think_us * (role == ROLE_ADMIN ? 6 : 1);
    sim_at(sim, sim->now_us + snapshots_between(sim, 1, 2 * mean_us), on_turn)->a = role;
}

static void on_turn(struct sim *sim, struct sim_event *event)
{
    static void (*const begin[ROLE_COUNT])(struct sim *) = {
        [ROLE_WRITER] = snapshots_write, [ROLE_READER] = snapshots_read, [ROLE_ADMIN] = admin_act};
    if (sim->snapshots->stopped)
        return;
    schedule_turn(sim, event->a);
    begin[event->a](sim);
}

static void on_extra_write(struct sim *sim, struct sim_event *event)
{
    (void)event;
    if (!sim->snapshots->stopped)
        snapshots_write(sim);
}

void snapshots_on_start(struct sim *sim)
{
    for (unsigned i = 0; sim->plan.flavour == FLAVOUR_SNAPSHOTS && i < START_WRITES; i++)
        sim_at(sim, sim->now_us + snapshots_between(sim, 1, START_US), on_extra_write);
}

void snapshots_start(struct sim *sim)
{
    sim->snapshots->stopped = false;
    for (unsigned role = 0; role < ROLE_COUNT; role++)
        schedule_turn(sim, role);
}

void snapshots_stop(struct sim *sim)
{
    sim->snapshots->stopped = true;
}
