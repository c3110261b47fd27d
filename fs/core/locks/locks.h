/* locks: flock and fcntl locks that apply across all mounts of the cluster.
 *
 * Each locked file has a lock record, .toystore/locks/FILEID, which lists the locks of each mount
 * and changes only through exclusive, conditional puts. A mount that finds no other mount there
 * takes a *delegation*, and then grants and releases locks without network traffic. A second mount
 * that wants a lock adds itself to the record. The first mount has a lease on the record, so it is
 * notified at once and writes out its actual locks; from then on each lock is a put. The put that
 * releases a lock also grants the free ranges to waiting mounts. A mount that has found another one
 * in the record returns its next few delegations as soon as nothing is locked.
 *
 * Two mounts cannot share a file's memory. If processes use a file that way, the mount pins the
 * delegation for as long as the file has locks, and marks this in the record. Other mounts are
 * refused, even for blocking requests.
 *
 * Any mount may drop the entries of a mount whose session has ended, because every replica rejects
 * the puts that this session still had in flight. */
#ifndef TOYSTORE_FS_LOCKS_LOCKS_H
#define TOYSTORE_FS_LOCKS_LOCKS_H

#include "fs/core/inodes/inode.h"

/* How this mount's locks appear in the lock records. Only a handover leaves the first mode. */
enum locks_mode {
    LOCKS_SERVING,
    LOCKS_LISTED, /* each lock is listed in its lock record; only pinned delegations are kept */
    /* like LOCKS_LISTED, but under a placeholder session, for a handover
       (locks/locks_during_mount_handover.h) */
    LOCKS_PARKED
};

struct locks {
    enum locks_mode mode;
    /* temporary session that owns this mount's locks while the mount passes to a new process
     * (LOCKS_PARKED) */
    struct toystore_op placeholder;
    struct list files;  /* files that are locked, or were recently */
    struct map peers;   /* mounts found in lock records, by session (holder_liveness.c) */
    struct inode *turn; /* dummy inode of the cluster-wide rename lock (rename/global_lock.c) */
    uint64_t turns;
};

/* Checks, after the node's session has changed, whether the file's locks are still held. The result
 * appears in content->locked_by or content->lock_lost. */
void locks_check(struct inode *inode);
/* Returns true if `owner` holds a lock on the file, or a lock was taken through `handle`. */
bool locks_held(const struct inode *inode, uint64_t owner, uint64_t handle);
/* Decides, before a lock is released or downgraded, whether the process's mapped pages can skip
 * their writeback now. Returns true if the owner has no exclusive lock, or if this mount holds the
 * delegation and will keep it. In the second case, records the process, whose writeback is deferred
 * until before another mount gets a lock. */
bool locks_defer_writeback(struct inode *inode, const struct fs_lock *lock);
/* Starts releasing all locks at unmount. That is complete when fs->locks->files is empty. */
void locks_end(struct fs *fs);
void locks_free(struct fs *fs);

/* ---- locks/cache_coherence.c: revalidate on lock, publish on unlock ---- */

/* Returns the id of the thread's process; 0 if it is unknown. */
uint32_t lock_process_of(const struct fs *fs, uint32_t thread);

/* Publishes the locked file and the lock holder's changes to other files, then calls `done`. That
 * includes mapped pages, unless locks_defer_writeback() defers them. Never fails. */
void lock_flush(struct inode *inode, const struct fs_lock *lock, void (*done)(void *arg, int error),
                void *arg);
/* Writes back the mapped pages of these processes and publishes their changes, then calls `done`.
 * This completes the writeback that locks_defer_writeback() deferred. */
void lock_flush_deferred(struct inode *inode, const uint32_t *processes, size_t count,
                         void (*done)(void *arg, int error), void *arg);
/* Loads the newest version of the locked file, unless it is `current`, and of the other files that
 * the process (0: unknown) may have open. */
void lock_revalidate(struct inode *inode, bool current, uint32_t pid,
                     void (*done)(void *arg, int error), void *arg);

/* ---- locks/holder_liveness.c ---- */
enum session_state { SESSION_UNKNOWN, SESSION_LIVE, SESSION_ENDED };
/* Returns the state of another mount's session. SESSION_UNKNOWN means that a query is in flight;
 * locks_on_session_state() is called when it completes. */
enum session_state session_state(struct fs *fs, const uint8_t session[12]);
/* Calls `done` once the session's state has been queried, possibly before returning. */
void session_state_wait(struct fs *fs, const uint8_t session[12], waitq_fn *done, void *arg);
/* Returns when the session's end was reported, or 0 if it is live or its state is unknown. */
uint64_t session_ended_ns(struct fs *fs, const uint8_t session[12]);
void sessions_free(struct fs *fs);
void locks_on_session_state(struct fs *fs);

#endif
