/* lost_data: adds to the record of losses the files of which this node has found a chunk or a
 * record on no replica (protocol/losses.md#recording-a-loss). Each finding is reported once, also
 * across restarts. */
#ifndef TOYSTORE_CORE_REPORT_LOST_DATA_H
#define TOYSTORE_CORE_REPORT_LOST_DATA_H

#include "core/report/report.h"

#define META_LOST_DATA "lost_data"
/* Prefix of the stored notes from lost_data_add() that are not yet reported; the lost key
 * follows. */
#define META_DROPPED "dropped/"

struct lost_data *lost_data_new(void);
void lost_data_free(struct lost_data *lost);
/* Returns the state of the search for torn files (power_cut_torn_search.c). */
struct torn_search *lost_data_torn_search(const struct core *core);
/* Restores, from the value of META_LOST_DATA, which lost chunks and records have been reported. */
void lost_data_restore(struct core *core, struct slice value);
/* Restores, at startup, one unreported lost key from `meta_key`, which begins with META_DROPPED. */
void lost_data_restore_dropped(struct core *core, struct slice meta_key);

/* Starts to find the files of newly lost chunks and records, if there are any. Call it after each
 * report of the disks. */
void lost_data_update(struct core *core);
/* Records a loss that could not be detected again: `key` was corrupt, and no replica has it. Call
 * this before the key is dropped, so that the note is durable first. */
void lost_data_add(struct core *core, struct slice key);
struct status_report;
/* Adds to the status report how many files were found lost, and whether more are being examined. */
void lost_data_report(const struct core *core, struct status_report *status);

#endif
