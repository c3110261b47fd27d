/* search: see search.h. */
#include "sim/gate/search.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "sim/broken.h"

enum { STUCK_CPU_S = 120 };

enum outcome { MISSED, CAUGHT, CONTROL_FAILED };

/* Runs one seed in a child process, because the core may abort. Prints the reason of a failure. */
static bool seed_passes(const struct search *search, uint64_t seed, bool control)
{
    const char *run = control ? "also fails without the break" : "fails";
    int status;
    fflush(stdout);
    pid_t child = fork();
    if (child == 0) {
        static struct sim sim;
        setrlimit(RLIMIT_CPU, &(struct rlimit){STUCK_CPU_S, STUCK_CPU_S + 1});
        /* The faults depend on sim.broken, so the control run sets it too. */
        sim = (struct sim){.seed = seed,
                           .broken = search->rule,
                           .sloppy = search->sloppy,
                           .all_workloads = search->all_workloads,
                           .slow_reads = search->slow_reads,
                           .flavour = search->flavour};
        broken_rule = control ? 0 : search->rule;
        bool passes = sim_run(&sim);
        if (!passes)
            printf("seed %" PRIu64 " %s: %s\n", seed, run, sim.reason);
        sim_free(&sim);
        fflush(stdout);
        _exit(passes ? 0 : 1);
    }
    if (child < 0 || waitpid(child, &status, 0) != child) {
        perror("FAILED: cannot run a seed");
        exit(2);
    }
    if (WIFSIGNALED(status)) {
        printf("seed %" PRIu64 " %s: signal %d\n", seed, run, WTERMSIG(status));
        /* These depend on the machine's speed and memory, so they are neither a catch nor a miss.
         */
        if (WTERMSIG(status) == SIGXCPU || WTERMSIG(status) == SIGKILL) {
            printf("FAILED: seed %" PRIu64 " ran out of CPU time or memory\n", seed);
            exit(2);
        }
    }
    return status == 0;
}

static enum outcome seed_try(const struct search *search, uint64_t seed)
{
    if (seed_passes(search, seed, false))
        return MISSED;
    if (seed_passes(search, seed, true))
        return CAUGHT;
    printf("FAILED: seed %" PRIu64 " has found a real fault; replace --caught with "
           "--control --seed %" PRIu64 " --trace to see it\n",
           seed, seed);
    return CONTROL_FAILED;
}

bool search_first(const struct search *search)
{
    for (uint64_t seed = search->first; seed <= search->last; seed++) {
        enum outcome outcome = seed_try(search, seed);
        if (outcome == CAUGHT)
            printf("caught by seed %" PRIu64 "\n", seed);
        if (outcome != MISSED)
            return outcome == CAUGHT;
    }
    printf("FAILED: seeds %" PRIu64 "-%" PRIu64 " do not catch the broken build; give its row in "
           "tests/sim/broken.def a scenario or a better flavour\n",
           search->first, search->last);
    return false;
}

bool search_rate(const struct search *search)
{
    unsigned counts[CONTROL_FAILED + 1] = {0};
    for (uint64_t seed = search->first; seed <= search->last; seed++)
        counts[seed_try(search, seed)]++;
    printf("%u of %" PRIu64 " seeds catch the broken build\n", counts[CAUGHT],
           search->last - search->first + 1);
    return counts[CAUGHT] > 0 && counts[CONTROL_FAILED] == 0;
}
