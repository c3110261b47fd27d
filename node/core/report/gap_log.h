/* gap_log: logs the paths of the files of which a snapshot has lost a version (PROTOCOL 12). */
#ifndef TOYSTORE_CORE_REPORT_GAP_LOG_H
#define TOYSTORE_CORE_REPORT_GAP_LOG_H

#include "core/report/report.h"

struct gap_log *gap_log_new(void);
void gap_log_free(struct gap_log *log);
/* Has the path of `key` logged soon, unless that was done lately. */
void gap_log_add(struct core *core, struct slice key);

#endif
