/* directory_change_subscriptions: change notification. A mount that watches a directory is notified
 * of other sessions' changes in it shortly after they happen
 * (protocol/change-notification.md#subscriptions). A lost notification is not resent. */
#ifndef TOYSTORE_CORE_LEASE_DIRECTORY_CHANGE_SUBSCRIPTIONS_H
#define TOYSTORE_CORE_LEASE_DIRECTORY_CHANGE_SUBSCRIPTIONS_H

#include "core/rpc/rpc.h"

struct subscriptions;
struct subscriptions *subscriptions_new(void);
void subscriptions_free(struct subscriptions *follows);

/* Notifies the subscribers after an operation has changed the key's record at this replica.
 * `before` is the previous record as it was stored. */
void subscriptions_notify(struct core *core, struct slice key, struct slice before,
                          const struct record *now);

void subscriptions_handle_follow(struct core *core, const struct rpc_request *request);
void subscriptions_handle_changed(struct core *core, const struct rpc_request *request);

#endif
