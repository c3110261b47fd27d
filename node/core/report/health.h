/* health: the health warnings and their remedies, as this node sees them. This one list feeds its
 * status report, log, health endpoint and metrics. fs/verdict combines the lists of all members. */
#ifndef TOYSTORE_CORE_REPORT_HEALTH_H
#define TOYSTORE_CORE_REPORT_HEALTH_H

#include "core/state/state.h"
#include "rules/health_warning_text.h"

struct health_warning {
    const char *what; /* machine-readable identifier of the warning, from health.def */
    node_id member;   /* the affected member, or 0 */
    bool holds;       /* true if the problem blocks other pending work until it is fixed */
    bool ends;        /* true if the problem resolves itself, so that a caller may wait for it */
    bool advisory;    /* true if everything still works, so that `status` does not fail */
    struct warning_line line;
};

typedef void health_warning_fn(void *arg, const struct health_warning *trouble);
void health_for_each_warning(struct core *core, health_warning_fn *report, void *arg);

/* Starts the periodic health check, which logs new warnings. Does nothing on a client. */
void health_start(struct core *core);
/* Runs the periodic health check early. Call it after a corrupt copy was found. */
void health_check_soon(struct core *core);
/* Records the state of this node's disk from an EVENT_ROOM, and logs new warnings. */
void health_on_disk_measured(struct core *core, const struct core_event *event);

struct status_report;
void health_report(struct core *core, struct arena *arena, struct status_report *status);

struct health_checks;
struct health_checks *health_checks_new(void);
void health_checks_free(struct health_checks *troubles);

#endif
