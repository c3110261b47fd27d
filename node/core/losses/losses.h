/* losses: reports each loss of acknowledged data that this process finds (PROTOCOL 18).
 *
 * A loss is *pending* until the cluster's record has it. A storage node keeps its pending losses in
 * its store; the process of a mount keeps them in a file (fs/embed/loss_spool.h). Both the pending
 * losses and the record, as this node has last read it, are health warnings. */
#ifndef TOYSTORE_CORE_LOSSES_H
#define TOYSTORE_CORE_LOSSES_H

#include "core/coord/coord.h"
#include "rules/loss_list.h"

#define META_LOSSES "losses"

struct losses *losses_new(struct core *core);
void losses_free(struct losses *losses);
/* Restores the pending losses at startup, from the value of META_LOSSES. */
void losses_restore(struct core *core, struct slice value);

/* Logs the loss of `path`, which may be empty, and has it delivered to the record. Call it once for
 * each finding. Paths with the same cause and reason are listed together. */
__attribute__((format(printf, 4, 5))) void losses_add(struct core *core, enum loss_cause cause,
                                                      struct slice path, const char *format, ...);

/* Commits the pending losses to a storage node's store now, instead of at the end of this step. */
void losses_save(struct core *core);

/* While held, losses stay pending, so that none can be acknowledged before it has its paths. A
 * restart ends the hold. */
void losses_hold(struct core *core, bool is_held);

/* Adds the pending losses to `batch`, so that they are stored together with their cause. */
void losses_put(struct core *core, struct batch *batch);

/* Serves a get of KEY_LOSSES like coord_get(), and notes the result. It fails at once if too few
 * replicas are alive. */
void losses_read(struct core *core, const struct toystore_request *request, ask_done_fn *done,
                 uint64_t handle);

/* The rest causes no action, and so may also be called between steps and after the last one. */

/* Like losses_add(), for a caller that logs the loss itself. */
void losses_keep(struct core *core, enum loss_cause cause, struct slice path, const char *reason);
/* Takes over the pending losses of an earlier process. */
void losses_adopt(struct core *core, const struct loss_list *list);
struct status_report;
/* Adds the numbers of losses to the status report. Has the record read again for the next report,
 * unless that was done within the last second. */
void losses_report(struct core *core, struct status_report *status);

/* Returns true if a loss of this cause is pending or on record, or if the record is unknown. Has
 * the record read again, like losses_report(). */
bool losses_may_include(struct core *core, enum loss_cause cause);

const struct loss_list *losses_pending(const struct core *core);
/* Returns the record as it was last read, or NULL if no read has succeeded yet. */
const struct loss_list *losses_recorded(const struct core *core);
struct acknowledged *losses_acknowledged(const struct core *core); /* for acknowledged.c */
struct torn_list *losses_torn(const struct core *core);            /* see torn_list.h */
/* Returns true if enough replicas of the record are alive for a delivery. */
bool losses_have_quorum(const struct core *core);
/* Returns the number of paths that the mount of this process has lost. */
uint64_t losses_of_mount(const struct core *core);

#endif
