/* unlink_sync_batch: makes the removal of names durable, before their file record drops them or is
 * deleted. A name that returned after a power cut would otherwise refer to nothing.
 *
 * A SYNC costs every replica an fdatasync, however few keys it has, so removals can share one. The
 * first removal after a pause is synced at once. Later ones wait until NAME_SYNC_INTERVAL_MS have
 * passed since the previous batch, or until NAME_SYNC_BATCH_MAX of them wait. One key can fail a
 * whole SYNC, so each name of a failed batch is tried once more, alone, unless the SYNC has
 * reported its removal as lost. */
#ifndef TOYSTORE_FS_CORE_CHUNKS_UNLINK_SYNC_BATCH_H
#define TOYSTORE_FS_CORE_CHUNKS_UNLINK_SYNC_BATCH_H

#include "fs/core/store/fs_priv.h"

#include "wire/hard_link_list.h"

enum { NAME_SYNC_INTERVAL_MS = 250, NAME_SYNC_BATCH_MAX = 64 };

/* The removed names of one file system that wait for a shared SYNC. */
struct name_sync {
    /* batch of removed names whose SYNC has not been sent yet; NULL: none */
    struct name_batch *waiting;
    uint64_t timer;   /* timer that sends the waiting batch; runs only while there is one */
    uint64_t next_ns; /* earliest time at which a batch that is not full is sent */
};

/* Makes each directory entry in `names` durable, in the version that was read (names[i].shown),
 * without batching. Calls `done` with 0 or a negative errno, never before returning. */
void name_sync_now(struct fs *fs, const struct file_name *names, size_t count, waitq_fn *done,
                   void *arg);
/* Makes the removal of one name durable, in a SYNC shared with other removals. Calls `done` like
 * name_sync_now(), and borrows the name's key until then. */
void name_sync_batched(struct fs *fs, const struct file_name *name, waitq_fn *done, void *arg);
/* Returns true if the result of any SYNC names `key` as lost, so that a retry would be in vain. */
bool sync_reports_lost(const struct toystore_result *result, struct slice key);
/* Sends the SYNC for the names that name_sync_batched() has queued, without further delay. */
void name_sync_flush(struct fs *fs);
/* Returns true if name_sync_batched() has unsent names. `fs` must outlive their SYNC's reply. */
bool name_sync_is_waiting(const struct fs *fs);

#endif
