/* reported_lost_files: the cluster's list of the files whose loss has been reported
 * (protocol/checks.md#automatic-checks). Checks and storage nodes find the same losses at different
 * times, and share this list.
 *
 * The list is a sequence of ids, which are hashes of FILEIDs. A file that it lacks, because it is
 * full or cannot be read, is reported again: a repeated warning is better than none. */
#ifndef TOYSTORE_CORE_CHECK_REPORTED_LOST_FILES_H
#define TOYSTORE_CORE_CHECK_REPORTED_LOST_FILES_H

#include "core/ask/ask.h"
#include "rules/reported_lost_files.h"

/* reported_files_get() reads the cluster's list of files reported lost, and reported_files_put()
 * writes it. Each calls `done` once, later. */
void reported_files_get(struct core *core, ask_done_fn *done);
void reported_files_put(struct core *core, struct slice list, ask_done_fn *done);
/* Returns the ids of lost files in a reported_files_get() result; empty if the get failed. */
struct slice reported_files_of(const struct toystore_result *result);

#endif
