/* power_cut_torn_search: after a crash of its machine, a storage node searches the file records for
 * new files that were torn before any fsync. It lists and reports each one, and empties it
 * (protocol/losses.md#torn-files). */
#ifndef TOYSTORE_CORE_REPORT_POWER_CUT_TORN_SEARCH_H
#define TOYSTORE_CORE_REPORT_POWER_CUT_TORN_SEARCH_H

#include "core/report/report.h"

struct torn_search *torn_search_new(void);
void torn_search_free(struct torn_search *search);
/* Starts the search for torn files (new files that lost unsynced data) if the store has the record
 * of a power cut. Later calls do nothing. */
void torn_search_start(struct core *core);

/* Returns the state of the file that the search for power cut damage is visiting
 * (power_cut_torn_file.c). */
struct torn_file *torn_search_file(const struct core *core);
void torn_search_on_progress(struct core *core);

#endif
