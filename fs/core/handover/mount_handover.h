/* mount_handover: quiesces a file system, and moves its state to another process, without the
 * kernel noticing. The state is what the kernel refers to: inodes, handles with their open files,
 * and locks. It also has the pending work that would otherwise be lost: chunks to delete, names to
 * sync. Caches are not passed.
 *
 * The old process calls fs_handover_begin(), stops sending requests, calls fs_handover_publish(),
 * waits until fs_handover_unfinished() returns NULL, parks the locks, waits again, and calls
 * fs_handover_state(). Until it exits, it can go back to serving with fs_handover_resume(). The new
 * process calls fs_handover_state() on a new file system, and then fs_handover_resume(). */
#ifndef TOYSTORE_FS_CORE_HANDOVER_MOUNT_HANDOVER_H
#define TOYSTORE_FS_CORE_HANDOVER_MOUNT_HANDOVER_H

#include "fs/core/store/fs_types.h"
#include "fs/core/store/mount_handover_encoding.h"

/* Begins to hand the mount over to a new process: starts returning this mount's lock delegations,
 * and takes no new ones. */
void fs_handover_begin(struct fs *fs);

/* Receives the result of fs_handover_publish(). `failure` (borrowed) describes the failed step and
 * its cause, and is NULL on success. */
typedef void fs_handover_done_fn(void *arg, const char *failure);

/* Publishes all files and directory times, ends the delegations of directories, and checks that a
 * quorum answers. Requests may go on meanwhile. Calls `done` once, never before returning. */
void fs_handover_publish(struct fs *fs, fs_handover_done_fn *done, void *arg);

/* Describes the work that fs_handover_publish() is waiting for, for a timeout's message. */
const char *fs_handover_describe_publishing(const struct fs *fs);

/* Stops or restarts the deletion of unused chunks, which could keep the file system busy for long.
 * A request may wait for that deletion. */
void fs_handover_hold_deletions(struct fs *fs, bool is_held);

/* Returns NULL if the file system is quiescent: nothing is unpublished or in progress. Otherwise
 * describes the pending work, for a timeout's message. */
const char *fs_handover_unfinished(const struct fs *fs);

/* Returns the reason why a handover of this quiescent file system would lose data, or NULL. */
const char *fs_handover_obstacle(struct fs *fs);

/* Starts *parking* the locks of a quiescent file system: moving them to the session `placeholder`,
 * which outlives this process (locks/locks_during_mount_handover.h). Returns false if no lock is
 * held. */
bool fs_handover_park_locks(struct fs *fs, struct toystore_op placeholder);

/* Writes the state of a quiescent file system, after fs_handover_park_locks(), or reads it into a
 * new one. After a read, even of a malformed state, nothing is deleted until
 * fs_handover_resume(). */
void fs_handover_state(struct state_io *io, struct fs *fs);

/* Keeps the pending deletions of this file system and of its open files from being saved to disk at
 * exit: another process would then delete data that the mount's next process still reads. Call it
 * once the state is written. */
void fs_handover_release_leftovers(struct fs *fs);

/* Frees the restored inodes that only the old process held. Call it after the restored inotify
 * watches and entered snapshots have taken their inode references again. */
void fs_handover_release_unused(struct fs *fs);

/* Resumes chunk deletion after a mount's handover, and starts taking over the mount's locks. */
void fs_handover_resume(struct fs *fs);
/* Returns true while a lock record is being updated, as when locks are taken over after a
 * handover. */
bool fs_handover_is_adopting_locks(const struct fs *fs);

#endif
