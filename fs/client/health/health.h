/* Collects the members' reports through the connected node, and judges the cluster's health. */
#ifndef TOYSTORE_FS_CLIENT_HEALTH_HEALTH_H
#define TOYSTORE_FS_CLIENT_HEALTH_HEALTH_H

#include "client/connection/remote.h"
#include "verdict/verdict.h"

struct health {
    /* The status report of the connected node, with the fault tolerance. NULL: the node has not
     * answered, and the health assessment (`verdict`) is empty. */
    struct status_report *status;
    char why[300]; /* error message, if the status report could not be fetched */
    struct verdict verdict;
    uint64_t work_mark; /* a number that changes whenever any node's rebalance progresses */
};

/* Assesses the cluster's health from its members' reports. Also records the data losses queued on
 * this machine, and passes the most relevant warning to waiting_because(). */
void health_ask(struct remote *remote, struct health *ret);
void health_free(struct health *health);

enum health_warnings { ALL_WARNINGS, WITHOUT_CONDITIONS };
/* Prints a line for each warning on standard error, the advisory ones first. */
void health_print_warnings(const struct health *health, enum health_warnings which);
/* Returns the text of the first warning about an absent member or work in progress, or "". */
const char *health_condition(const struct health *health);

/* Returns the first warning with this identifier, or NULL. */
const struct warning_info *health_find(const struct health *health, const char *id);

/* Assesses the cluster's health again, and returns true if it has a warning with this
 * identifier. */
bool health_ask_for(struct remote *remote, const char *id);

/* Classes of health warnings that can block work. Each class includes those before it. */
enum obstacle {
    OBSTACLE_BROKEN_STORE, /* a node answers, but its data directory or a disk fails */
    OBSTACLE_FULL_STORE,
    OBSTACLE_ANY /* any blocking warning, including a down or refused node and a postponed change */
};
/* Returns a warning of this kind, which can stop work until an administrator acts, or NULL. */
const struct warning_info *health_obstacle(const struct health *health, enum obstacle kind);

#endif
