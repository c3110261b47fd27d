/* acknowledged_loss_sync: keeps the cluster's list of acknowledged lost parts in step with this
 * node's findings (protocol/losses.md#acknowledged-losses). A reported finding enters the list once
 * its loss is acknowledged. It leaves the list when the part is no longer lost, so that a part
 * which is lost again is reported again. */
#ifndef TOYSTORE_CORE_REPORT_ACKNOWLEDGED_LOSS_SYNC_H
#define TOYSTORE_CORE_REPORT_ACKNOWLEDGED_LOSS_SYNC_H

#include "core/state/state.h"

/* The lost parts that this node tracks, as sorted ids (rules/lost_data_id_list.h). Starts zeroed.
 */
struct lost_upkeep {
    struct buf reported; /* ids of reported losses that are not on the acknowledged list */
    struct buf present;  /* ids on the acknowledged list that this node has itself found lost */
};

/* The chunks, pages and records that a node currently finds lost, as sorted lists of ids. */
struct lost_findings {
    struct slice reported; /* ids of losses that are reported, but not acknowledged */
    struct slice acknowledged;
    /* True if the node has searched all nodes for every chunk, page and record that it lacks. */
    bool is_complete;
    bool has_new; /* true if some losses are not reported yet */
};

void lost_upkeep_clear(struct lost_upkeep *upkeep);
/* Updates the cluster's list of acknowledged losses from `findings`, if that is due, and then calls
 * `done`. With new findings, an update is due unless the list has just been read. */
void lost_upkeep_update(struct core *core, struct lost_upkeep *upkeep,
                        const struct lost_findings *findings,
                        void (*done)(struct core *core, bool has_changed));
/* Returns true if reported data losses await acknowledgement, and the cluster's list of
 * acknowledged losses is not full. */
bool lost_upkeep_is_waiting(const struct core *core, const struct lost_upkeep *upkeep);

#endif
