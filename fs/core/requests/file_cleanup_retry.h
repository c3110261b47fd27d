/* file_cleanup_retry: finishes the cleanups that have failed in this process, or that an earlier
 * one has passed on (store/pending_file_cleanups.h). It works while a majority is reachable, and
 * has a file system of its own. Call these functions on the thread of its `struct store_face`. */
#ifndef TOYSTORE_FS_CORE_REQUESTS_FILE_CLEANUP_RETRY_H
#define TOYSTORE_FS_CORE_REQUESTS_FILE_CLEANUP_RETRY_H

#include "fs/core/store/pending_file_cleanups.h"

struct leftover_sweep {
    /* the process's pending cleanups, shared through store_face.leftovers */
    struct leftovers leftovers;
    struct fs *fs;
    uint64_t timer;
    unsigned reads; /* number of store reads in flight for the retried cleanups */
    /* How long a name whose unlink had an unknown outcome must still refer to its file before the
     * unlink counts as failed. 0 if the cleanups get only one attempt. */
    unsigned still_named_ms;
};

void leftover_sweep_init(struct leftover_sweep *sweep, struct store_face face);
/* Frees the retry state and the pending cleanups. Call it when the store answers no more
 * requests. */
void leftover_sweep_destroy(struct leftover_sweep *sweep);

/* Tries every pending cleanup now, whether it is due or not. */
void leftover_sweep_run_all(struct leftover_sweep *sweep);
/* Permanently stops starting cleanups. Those in progress go on. */
void leftover_sweep_halt(struct leftover_sweep *sweep);

/* ---- the end of the process ---- */

/* Sets shutdown mode, in which no garbage waits in this process for its grace period. */
void leftover_sweep_hurry(struct leftover_sweep *sweep, bool is_hurried);

enum sweep_progress {
    SWEEP_AT_REST,
    SWEEP_WORKS,
    SWEEP_WAITS_IN_VAIN /* no majority is reachable, or the store has stopped answering */
};
/* During shutdown, returns whether background deletions are running, finished, or stalled on an
 * unreachable cluster. Ignores a mount's own file system. */
enum sweep_progress leftover_sweep_progress(struct leftover_sweep *sweep);

/* Returns true if this process has yet to delete some unused file record or chunk. Deletions that a
 * mount's handover passes to the next process do not count. */
bool leftover_sweep_has_cleanups(const struct leftover_sweep *sweep);

/* Records a pending cleanup for each chunk that still waits for its deletion in any file system. */
void leftover_sweep_collect(struct leftovers *leftovers);

#endif
