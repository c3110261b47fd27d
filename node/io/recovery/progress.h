/* progress: tells each step of a repair when to report how far it is, and to save a checkpoint from
 * which a restart can go on. */
#ifndef TOYSTORE_IO_RECOVERY_PROGRESS_H
#define TOYSTORE_IO_RECOVERY_PROGRESS_H

#include "base/base.h"

#define REPAIR_PROGRESS_PREFIX "repairing the database: " /* of each reported line */

/* Schedules a database repair's progress reports and checkpoints. Zeroed, it reports nothing. */
struct repair_progress {
    void (*report)(void *arg, const char *line);
    void *arg;
    uint64_t interval_rows; /* if not 0, it is also due after so many rows; for tests */
    uint64_t due_ms, rows;  /* `rows`: since it was last due */
};

/* Counts `rows` more processed rows. Returns true every 10 s: a report and checkpoint are due. */
bool progress_is_due(struct repair_progress *progress, uint64_t rows);
__attribute__((format(printf, 2, 3))) void progress_report(const struct repair_progress *progress,
                                                           const char *format, ...);

/* Replaces the file at `path` with `size` bytes of `state`, atomically. Errors are ignored: an
 * earlier checkpoint, or none, only makes a restart repeat more. */
void checkpoint_save(const char *path, const void *state, size_t size);
/* Returns true if the file has an intact checkpoint of this size, which is then in `ret_state`.
 * Otherwise that is zeroed. */
bool checkpoint_load(const char *path, void *ret_state, size_t size);

#endif
