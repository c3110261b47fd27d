/* lost_file_publication: adds the files whose loss this node has reported to the cluster's list of
 * them (core/check/reported_lost_files.h), so that no check reports them again. The ids that wait
 * for the list are stored, and survive a restart. */
#ifndef TOYSTORE_CORE_REPORT_LOST_FILE_PUBLICATION_H
#define TOYSTORE_CORE_REPORT_LOST_FILE_PUBLICATION_H

#include "core/state/state.h"
#include "rules/reported_lost_files.h"

#define META_LOST_UNSHARED "lost_unshared"

/* The ids of lost files that wait to be added to the cluster's list. Starts zeroed. */
struct lost_sharing {
    struct buf ids;   /* ids of lost files that the cluster's list may lack */
    size_t sent_size; /* bytes at the start of `ids` that are being added to the cluster's list */
};

void lost_sharing_clear(struct lost_sharing *sharing);
/* Loads the ids of lost files (META_LOST_UNSHARED) that are yet to be published to the cluster. */
void lost_sharing_restore(struct core *core, struct slice value);
/* Queues the ids of lost files for the cluster's list of reported files. Call it after
 * losses_save(), so that a crash cannot keep the ids without the loss report. */
void lost_sharing_add(struct core *core, const struct reported_id *ids, size_t count);
/* Starts to publish the queued ids of files reported lost, unless a loss report is pending. */
void lost_sharing_update(struct core *core);
bool lost_sharing_is_waiting(const struct core *core);

#endif
