/* reported_files: the cluster's list of the files whose loss has been reported (PROTOCOL 19).
 * Checks and storage nodes find the same losses at different times, and share this list.
 *
 * The list is a sequence of ids, which are hashes of FILEIDs. A file that it lacks, because it is
 * full or cannot be read, is reported again: a repeated warning is better than none. */
#ifndef TOYSTORE_CORE_CHECK_REPORTED_FILES_H
#define TOYSTORE_CORE_CHECK_REPORTED_FILES_H

#include "core/ask/ask.h"

enum { REPORTED_ID_SIZE = 8, REPORTED_IDS_MAX = TOYSTORE_VALUE_SIZE_MAX / REPORTED_ID_SIZE };

struct reported_id {
    uint8_t bytes[REPORTED_ID_SIZE]; /* the lowest bit: it is lost in the live tree too */
};

/* `key` is that of what is lost: a record, a chunk or an extent page. */
struct reported_id reported_id_of(struct slice key, bool is_live);
/* Returns true if the list has the id, or for a loss in snapshots, the id of the live file. */
bool reported_files_cover(struct slice list, struct reported_id id);

/* Each calls `done` exactly once, never before it returns. */
void reported_files_get(struct core *core, ask_done_fn *done);
void reported_files_put(struct core *core, struct slice list, ask_done_fn *done);
/* Returns the list in the result of a get, which is empty if the get has failed. */
struct slice reported_files_of(const struct toystore_result *result);

#endif
