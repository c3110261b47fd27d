/* snapshot_loss_log: logs the paths of the files of which a snapshot has lost a version
 * (protocol/snapshots.md#gaps). */
#ifndef TOYSTORE_CORE_REPORT_SNAPSHOT_LOSS_LOG_H
#define TOYSTORE_CORE_REPORT_SNAPSHOT_LOSS_LOG_H

#include "core/report/report.h"

struct gap_log *gap_log_new(void);
void gap_log_free(struct gap_log *log);
/* Schedules a log message with the path of `key`, whose version a snapshot has lost, unless one was
 * logged recently. */
void gap_log_add(struct core *core, struct slice key);

#endif
