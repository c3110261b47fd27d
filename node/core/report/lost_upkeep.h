/* lost_upkeep: keeps the cluster's list of acknowledged lost parts in step with this node's
 * findings (PROTOCOL 18). A reported finding enters the list once its loss is acknowledged. It
 * leaves the list when it has ended, so that a part which is lost again is reported again. */
#ifndef TOYSTORE_CORE_REPORT_LOST_UPKEEP_H
#define TOYSTORE_CORE_REPORT_LOST_UPKEEP_H

#include "core/state/state.h"

/* Starts zeroed. The buffers are sorted lists of ids (rules/lost_parts.h). */
struct lost_upkeep {
    struct buf reported; /* findings that are reported, and that the list lacks */
    struct buf present;  /* parts of the list that this node has found to be lost */
};

/* What a node has found now. The lists are sorted. */
struct lost_findings {
    struct slice reported; /* but not acknowledged */
    struct slice acknowledged;
    bool is_complete; /* the node lacks no part that it has not looked for on all nodes */
    bool has_new;     /* some are not reported yet */
};

void lost_upkeep_clear(struct lost_upkeep *upkeep);
/* Starts an exchange with the cluster (core/losses/acknowledged.h) if one is due. With new
 * findings, one is due unless the list has just been read. */
void lost_upkeep_update(struct core *core, struct lost_upkeep *upkeep,
                        const struct lost_findings *findings,
                        void (*done)(struct core *core, bool has_changed));
/* Returns true if an acknowledgement would still change what this node counts as lost. */
bool lost_upkeep_is_waiting(const struct core *core, const struct lost_upkeep *upkeep);

#endif
