/* losses: reports each loss of acknowledged data that this process finds
 * (protocol/losses.md#recording-a-loss).
 *
 * A loss is *pending* until the cluster's record has it. A storage node keeps its pending losses in
 * its store; the process of a mount keeps them in a file (fs/embed/data_loss_spool.h). Both the
 * pending losses and the record, as this node has last read it, are health warnings. */
#ifndef TOYSTORE_CORE_LOSSES_H
#define TOYSTORE_CORE_LOSSES_H

#include "core/coord/coord.h"
#include "rules/loss_list.h"

#define META_LOSSES "losses"

struct losses *losses_new(struct core *core);
void losses_free(struct losses *losses);
/* Restores the pending losses at startup, from the value of META_LOSSES. */
void losses_restore(struct core *core, struct slice value);

/* Logs the loss of `path`, which may be empty, and queues it for the cluster's record of losses.
 * Call it once for each finding. Paths with the same cause and reason are listed together. */
__attribute__((format(printf, 4, 5))) void losses_add(struct core *core, enum loss_cause cause,
                                                      struct slice path, const char *format, ...);

/* Commits the pending losses to a storage node's store now, instead of at the end of this step. */
void losses_save(struct core *core);

/* Pauses (`is_held`) or resumes the delivery of pending losses to the cluster's record, so that
 * none can be acknowledged before its paths are known. A restart ends the pause. */
void losses_hold(struct core *core, bool is_held);

/* Adds the pending losses to `batch`, so that they are stored together with their cause. */
void losses_put(struct core *core, struct batch *batch);

/* Serves a get of KEY_LOSSES like coord_get(), and caches the result. It fails at once if too few
 * replicas are alive. */
void losses_read(struct core *core, const struct toystore_request *request, ask_done_fn *done,
                 uint64_t handle);

/* The functions below cause no action, and so may also be called between steps and after the
 * last. */

/* Queues a data loss like losses_add(), but without logging it. */
void losses_keep(struct core *core, enum loss_cause cause, struct slice path, const char *reason);
/* Queues the data losses in `list`, which an earlier process found but could not add to the
 * cluster's record. */
void losses_adopt(struct core *core, const struct loss_list *list);
struct status_report;
/* Adds the numbers of losses to the status report. Schedules a reread of the record of losses for
 * the next report, unless that was done within the last second. */
void losses_report(struct core *core, struct status_report *status);

/* Returns true if a loss of this cause is pending or on record, or if the record has not been read.
 * Schedules a reread, like losses_report(). */
bool losses_may_include(struct core *core, enum loss_cause cause);

const struct loss_list *losses_pending(const struct core *core);
/* Returns the cluster's record of losses as it was last read, or NULL if no read has succeeded
 * yet. */
const struct loss_list *losses_recorded(const struct core *core);
/* These return this node's cached lists of acknowledged losses (acknowledged_losses.c) and of files
 * torn by a power cut (torn_file_list.c). */
struct acknowledged *losses_acknowledged(const struct core *core);
struct torn_list *losses_torn(const struct core *core);
/* Returns true if enough replicas of the record of losses are alive to update it. */
bool losses_have_quorum(const struct core *core);
/* Returns the number of paths that the mount of this process has lost. */
uint64_t losses_of_mount(const struct core *core);

#endif
