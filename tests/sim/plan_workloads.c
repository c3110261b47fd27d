/* plan_workloads: switches some workloads of a seed off (swarm testing). The others then meet the
 * faults undisturbed, and a new workload does not slow down every seed. The workload that the
 * plan's flavour is about always runs. */
#include "sim/sim.h"

const char *const workload_names[WORKLOAD_COUNT] = {
#define W(constant, name) name,
    WORKLOADS(W)
#undef W
};

static bool is_subject(const struct sim *sim, enum workload workload)
{
    enum flavour flavour = sim->plan.flavour;
    bool is_about_snapshots = flavour == FLAVOUR_SNAPSHOTS || flavour == FLAVOUR_DENSE;
    switch (workload) {
    case WORKLOAD_KEYS:
        return sim->movers == NULL && !is_about_snapshots;
    case WORKLOAD_SNAPSHOTS:
        return is_about_snapshots;
    case WORKLOAD_SURVEYS:
        return flavour == FLAVOUR_ADMIN || flavour == FLAVOUR_WITNESS;
    default:
        return false;
    }
}

void plan_workloads(struct sim *sim)
{
    struct prng prng;
    prng_seed(&prng, ~sim->seed * 13);
    for (unsigned i = 0; i < WORKLOAD_COUNT; i++) {
        bool is_drawn = prng_chance(&prng, 1, 2);
        sim->plan.runs[i] = is_drawn || sim->all_workloads || is_subject(sim, (enum workload)i);
    }
}
