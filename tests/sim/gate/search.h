/* search: finds the seeds that catch a broken build. A seed catches it if the run fails without the
 * rule, and the same plan passes with the rule (the control run). Seeds run in order, each in a new
 * process, so the result depends neither on the machine's load nor on its processors. */
#ifndef TOYSTORE_SIM_SEARCH_H
#define TOYSTORE_SIM_SEARCH_H

#include "sim/sim.h"

/* The budget. A rule that one seed in 50 catches escapes one such search in 400. */
enum { SEARCH_SEEDS = 300 };

struct search {
    unsigned rule; /* as broken_rule */
    enum flavour flavour;
    bool sloppy, all_workloads, slow_reads;
    uint64_t first, last; /* seeds */
};

/* Stops at the first seed that fails. Returns false if there is none, or if its control fails. */
bool search_first(const struct search *search);

/* Runs all seeds and prints how many catch the build. Returns false if none does, or if a control
 * fails. */
bool search_rate(const struct search *search);

#endif
