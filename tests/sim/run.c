/* run: one seed: a cluster stands up, works while things fail, is mended, and must then agree. */
#include "sim/files.h"
#include "sim/client.h"
#include "sim/emptied.h"
#include "sim/fault.h"
#include "sim/guards.h"
#include "sim/references.h"
#include "sim/sim.h"

#include "core/state/limits.h"

/* The longest pause of an owner that was deposed, and some time to find that out. */
enum { LED_AFTER_US = 12 * SECOND };

static void cluster_new(struct sim *sim)
{
    const struct plan *plan = &sim->plan;
    sim->node_count = plan->storing + plan->joining + plan->gateways;
    for (unsigned i = 0; i < sim->node_count; i++)
        node_init(sim, i, i < plan->storing + plan->joining, 0);
    for (unsigned i = 0; i < sim->node_count; i++)
        if (i < plan->storing || i >= plan->storing + plan->joining)
            node_start(sim, &sim->nodes[i]);
}

void sim_wait_for(struct sim *sim, const char *(*missing)(struct sim *), uint64_t limit_us,
                  const char *when)
{
    uint64_t end = sim->now_us + limit_us;
    const char *words;
    while ((words = missing(sim)) != NULL) {
        if (sim->now_us >= end)
            sim_fail(sim, "%s: %s", when, words);
        sim_loop_until(sim, sim->now_us + 50 * MS);
        clients_check_deadlines(sim);
    }
}

static const char *calls_open(struct sim *sim)
{
    return clients_open(sim) != 0 ? "calls are not answered" : NULL;
}

static void safety_phase(struct sim *sim)
{
    faults_start(sim);
    guards_start(sim);
    if (sim->retired != NULL)
        retired_start(sim);
    if (sim->versions != NULL)
        versions_start(sim);
    if (sim->movers != NULL)
        movers_start(sim);
    if (sim->plan.runs[WORKLOAD_SNAPSHOTS])
        snapshots_start(sim);
    clients_start(sim);
    uint64_t end = sim->now_us + sim->plan.safety_us;
    struct concurrent_check concurrent = {0};
    while (sim->now_us < end) {
        sim_loop_until(sim, sim->now_us + 200 * MS);
        movers_run(sim);
        references_check_concurrently(sim, &concurrent);
        clients_check_deadlines(sim);
        snapshots_cut_power_if_due(sim);
        if (sim->clients->asked >= sim->plan.calls && clients_open(sim) == 0)
            break;
    }
    references_stop(&concurrent);
}

/* A leader's one round has a turn above 0, other rounds begin with turn 0. (Who leads begins anew
 * when the epoch rises, as for a collection.) */
static bool second_put_is_led(struct sim *sim)
{
    struct ballot ballots[2];
    for (unsigned i = 0; i < 2; i++) {
        clients_put_last(sim);
        sim_wait_for(sim, calls_open, 20 * SECOND, "a put at the end");
        ballots[i] = check_last_ballot(sim);
    }
    return ballots[1].turn > 0 || era_compare(ballots[0].era, ballots[1].era) != 0;
}

/* Who has missed the gossip that a member is far no more differs on who is first, until the next
 * full exchange. */
static void put_twice(struct sim *sim)
{
    if (second_put_is_led(sim))
        return;
    sim_loop_until(sim, sim->now_us + 35 * SECOND);
    if (!second_put_is_led(sim))
        sim_fail(sim, "the second put of a key takes more than one round");
}

/* While a former storage node is silent, it may have a chunk that all others have lost. Each read
 * of such a chunk waits for it until the deadline. */
static uint64_t ruined_reads_us(const struct sim *sim)
{
    uint64_t total_us = 0;
    for (unsigned i = 0; sim->files != NULL && i < sim->files->chunk_count; i++)
        total_us += sim->files->chunks[i].ruined ? GET_DEADLINE_MS * MS : 0;
    return total_us;
}

static void liveness_phase(struct sim *sim)
{
    clients_stop(sim);
    snapshots_stop(sim);
    faults_heal(sim);
    sim_wait_for(sim, check_settled, 120 * SECOND, "after everything is mended");
    sim_wait_for(sim, calls_open, 20 * SECOND + sim->plan.again_max_us,
                 "after everything is mended");
    sim_wait_for(sim, snapshots_busy, 120 * SECOND, "after everything is mended");
    if (sim->movers != NULL)
        sim_wait_for(sim, movers_busy, 120 * SECOND, "after everything is mended");
    if (sim->versions != NULL)
        sim_wait_for(sim, versions_unsettled, 120 * SECOND, "after everything is upgraded");
    sim_wait_for(sim, check_replicas, 120 * SECOND, "when all is quiet");
    sim_loop_until(sim, max_u64(sim->now_us, sim->healed_us + RECONNECTED_AFTER_US));
    if (sim->plan.runs[WORKLOAD_SNAPSHOTS]) {
        snapshots_verify(sim);
        snapshots_cut_power_at_last(sim);
    }
    if (sim->movers != NULL) /* its files are in the snapshots */
        references_check(sim);
    snapshots_turn_off(sim); /* deleted data must be gone in the checks below */
    sim->history_is_off = true;
    sim_wait_for(sim, check_replicas, 120 * SECOND, "when history is off");
    if (sim->mounts != NULL) {
        sim_wait_for(sim, mounts_unswept, 600 * SECOND, "when all is quiet");
        sim_wait_for(sim, mounts_unrepaired, 600 * SECOND, "after a repair");
        sim_wait_for(sim, check_replicas, 120 * SECOND, "when all is swept");
    }
    if (sim->movers != NULL) {
        movers_unseen(sim); /* a workload may take long to verify its end */
        sim_wait_for(sim, movers_unseen, 120 * SECOND, "when all is quiet");
        sim_wait_for(sim, movers_mounted, 120 * SECOND, "when all was seen");
        sim_wait_for(sim, check_replicas, 120 * SECOND, "when all was seen");
    }
    check_trees(sim);
    check_listing_indexes(sim);
    clients_read_all(sim);
    sim_wait_for(sim, calls_open, 20 * SECOND + ruined_reads_us(sim), "reads at the end");
    check_history(sim);
    sim_wait_for(sim, check_alive, 120 * SECOND, "when all is quiet");
    sim_loop_until(sim, sim->now_us + LED_AFTER_US);
    /* Who leads begins anew when a collection has just raised the epoch. */
    sim_wait_for(sim, check_leaders, 10 * SECOND, "some seconds after the last fault");
    put_twice(sim);
    guards_survey_at_rest(sim);
    /* The last one to be retired or repaired may take some dozen syncs, one after the other. */
    sim_wait_for(sim, check_queues_empty, 60 * SECOND + 60 * sim->plan.sync_max_us,
                 "when all is quiet");
    references_check(sim);
}

static void phases(struct sim *sim)
{
    cluster_new(sim);
    if (sim->plan.calm_start) {
        sim_wait_for(sim, check_settled, 120 * SECOND, "before anything fails");
        trace_say(sim, NULL, "the cluster stands");
        snapshots_configure(sim);
    }
    if (sim->plan.stripe != 0 && sim->plan.weights[FAULT_STRIPE] == 0) {
        fault_stripe(sim);
        sim_loop_until(sim, sim->now_us + 5 * SECOND);
        sim_wait_for(sim, check_settled, 120 * SECOND, "after the stripe was set");
    }
    movers_prepare(sim);
    safety_phase(sim);
    liveness_phase(sim);
    if (sim->plan.flavour == FLAVOUR_ACCIDENTS)
        accidents_run(sim);
    else
        emptied_check(sim);
}

bool sim_run(struct sim *sim)
{
    for (unsigned i = 0; i < STREAM_SEEDED; i++)
        prng_seed(&sim->streams[i], sim->seed * STREAM_SEEDED + i);
    for (unsigned i = STREAM_SEEDED; i < STREAM_COUNT; i++)
        prng_seed(&sim->streams[i], ~sim->seed * STREAM_COUNT + i);
    prng_seed(&sim->read_stream, sim->seed << 32);
    plan_draw(sim);
    if (sim->print)
        plan_print(sim);
    sim->now_us = SECOND;
    sim->net = net_new();
    sim->clients = clients_new(sim);
    sim->checks = checks_new();
    if (setjmp(sim->failure) != 0) {
        accidents_free(sim->accidents);
        return false;
    }
    phases(sim);
    accidents_free(sim->accidents);
    return true;
}
