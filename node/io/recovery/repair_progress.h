/* repair_progress: decides when a step of a database repair reports its progress, and saves a
 * checkpoint from which a restart can go on. */
#ifndef TOYSTORE_IO_RECOVERY_REPAIR_PROGRESS_H
#define TOYSTORE_IO_RECOVERY_REPAIR_PROGRESS_H

#include "base/base.h"

#define REPAIR_PROGRESS_PREFIX "repairing the database: " /* begins each progress line */

/* Schedules a database repair's progress reports and checkpoints. Zeroed, it reports nothing. */
struct repair_progress {
    void (*report)(void *arg, const char *line);
    void *arg;
    uint64_t interval_rows; /* for tests: if not 0, a report is also due after this many rows */
    uint64_t due_ms, rows;  /* time of the next report, and rows processed since the last one */
};

/* Counts `rows` more processed rows. Returns true every 10 s: a report and checkpoint are due. */
bool progress_is_due(struct repair_progress *progress, uint64_t rows);
__attribute__((format(printf, 2, 3))) void progress_report(const struct repair_progress *progress,
                                                           const char *format, ...);

/* Replaces the file at `path` with `size` bytes of `state`, atomically. Errors are ignored: an
 * earlier checkpoint, or none, only makes a restart repeat more. */
void checkpoint_save(const char *path, const void *state, size_t size);
/* Loads a checkpoint of exactly `size` bytes from `path` into `ret_state`. Returns false, and
 * zeroes `ret_state`, if the file has no such intact checkpoint. */
bool checkpoint_load(const char *path, void *ret_state, size_t size);

#endif
