/* references: runs the cluster's own checker (protocol/checks.md#invariants), which must find
 * nothing lost. */
#ifndef TOYSTORE_SIM_REFERENCES_H
#define TOYSTORE_SIM_REFERENCES_H

#include "sim/sim.h"

struct concurrent_check {
    struct sim_node *node; /* NULL: none is running */
    uint64_t life, id;
    unsigned count;
};

/* Returns true if the node waits for a former storage node that was wiped, but never removed. */
bool references_miss_a_node(const struct sim *sim, const struct sim_node *node);
/* Checks a healthy cluster. The check must be complete exactly if all storage nodes exist. */
void references_check(struct sim *sim);
/* Like references_check(), and also fails if a file or directory has no name. */
void references_check_reachable(struct sim *sim);
/* Keeps a check running among the writers and faults of a plan with mounts. It need not be
 * complete, but what it finds must be true. */
void references_check_concurrently(struct sim *sim, struct concurrent_check *running);
void references_stop(struct concurrent_check *running);

#endif
