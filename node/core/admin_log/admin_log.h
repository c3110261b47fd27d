/* admin_log: adds the administrative changes that this node makes, or that a command announces to
 * it, to the cluster's log (protocol/admin-log.md#adding-an-entry). No change waits for the log; an
 * entry stays pending until it can be added. */
#ifndef TOYSTORE_CORE_ADMIN_LOG_H
#define TOYSTORE_CORE_ADMIN_LOG_H

#include "core/rpc/rpc.h"
#include "rules/admin_change_log.h"

#define META_ADMIN_LOG "admin-log"

struct admin_log *admin_log_new(struct core *core);
void admin_log_free(struct admin_log *log);
/* Restores the undelivered log entries at startup, from the value of META_ADMIN_LOG. */
void admin_log_restore(struct core *core, struct slice value);

/* Serves the RPC method Log, by which a command announces an administrative change and then its
 * outcome. */
void admin_log_handle(struct core *core, const struct rpc_request *request);
/* Logs, with an unknown outcome, the changes that commands announced before they disconnected. */
void admin_log_on_closed(struct core *core);

/* ---- changes that nodes make by themselves (automatic_change_entries.c) ---- */

/* Enables logging of the changes that nodes make without a command: cluster creation, new layouts
 * and early snapshot expiry. Without this call, only the changes of commands are logged. */
void admin_log_record_own_changes(struct core *core);
void admin_log_on_founded(struct core *core, const struct layout *layout);
/* Adds the differences between the live layouts to the log of administrative changes. */
void admin_log_on_view_changed(struct core *core);

enum expiry_cause { EXPIRY_FOR_SPACE, EXPIRY_FOR_LIMIT, EXPIRY_CAUSES };
/* Records that `count` snapshots, which may be 0, were expired early. Expiries that follow each
 * other closely share one entry. */
void admin_log_on_expiry(struct core *core, enum expiry_cause cause, uint64_t count);
/* Records that a power cut has torn the new files with these paths. Calls with the same `id` share
 * one log entry. */
void admin_log_on_torn(struct core *core, uint64_t id, char *const *paths, size_t count);

#endif
