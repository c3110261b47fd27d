/* dir_change_log: a replica's log of the names that have changed in a directory
 * (protocol/change-notification.md#logs-of-changed-names).
 *
 * A log exists only while some member reads it, and only in memory. A log that expires, outgrows
 * its limit or is lost in a restart is replaced by one with another serial, which shows its readers
 * that they must list the directory again. */
#ifndef TOYSTORE_CORE_LEASE_DIR_CHANGE_LOG_H
#define TOYSTORE_CORE_LEASE_DIR_CHANGE_LOG_H

#include "core/rpc/rpc.h"

struct name_logs;
struct name_logs *name_logs_new(void);
void name_logs_free(struct name_logs *logs);

/* Adds the key's name to the log of its directory, if there is one. Call it after every commit that
 * changes the key's record, before the change is acknowledged. */
void name_log_note(struct core *core, struct slice key);

/* Serves a NameLog request: replies with the names that have changed in a directory. */
void name_log_handle(struct core *core, const struct rpc_request *request);

#endif
