/* loss_record: the cluster's record of losses, as a command reads and changes it
 * (protocol/losses.md#recording-a-loss). It needs only gets and puts, so it works through a node of
 * an earlier release too. */
#ifndef TOYSTORE_FS_CLIENT_LOSSES_LOSS_RECORD_H
#define TOYSTORE_FS_CLIENT_LOSSES_LOSS_RECORD_H

#include "client/connection/remote.h"
#include "rules/loss_list.h"

/* Each returns TOYSTORE_STOPPING if the connection is lost. `deadline_ms` is for each request, and
 * may be 0. */

/* Replaces *list with the cluster's unacknowledged data losses. Returns OK also if none is
 * recorded. */
enum toystore_status loss_record_read(struct remote *remote, unsigned deadline_ms,
                                      struct loss_list *list);
/* Like loss_record_read(), for the losses that have been acknowledged, in that order. */
enum toystore_status loss_record_read_acknowledged(struct remote *remote, unsigned deadline_ms,
                                                   struct loss_list *list);
/* Durably marks the data losses up to `number` as acknowledged, and replaces *list with those that
 * remain. Returns NOT_FOUND if no loss has had that number yet. */
enum toystore_status loss_record_acknowledge(struct remote *remote, uint64_t number,
                                             struct loss_list *list);
/* Durably adds `losses` to the cluster's record of data losses. */
enum toystore_status loss_record_add(struct remote *remote, unsigned deadline_ms,
                                     const struct loss_list *losses);
/* Adds to the cluster's record of data losses those that mounts have saved in local files on this
 * machine. `cluster` is the cluster's id. Appends the losses that cannot be recorded to
 * *undelivered. Returns true if any were recorded. */
bool loss_record_deliver(struct remote *remote, unsigned deadline_ms, const char *cluster,
                         struct loss_list *undelivered);

#endif
