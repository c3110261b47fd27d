/* rename: the parts of a rename: files, directories, the cycle check, the cluster-wide lock and the
 * intent records. */
#ifndef TOYSTORE_FS_RENAME_RENAME_H
#define TOYSTORE_FS_RENAME_RENAME_H

#include "fs/core/inodes/inode.h"

/* ---- rename/file.c ---- */
/* Renames `source`, the entry read at `from`, which must not be a directory. `target` is the entry
 * read at `to`, or NULL if it has not been read. `flags` are FS_RENAME_ bits. The keys must remain
 * valid until `done`. -EAGAIN: `from` now has another file, and nothing was moved. */
void rename_file(struct fs *fs, struct slice from, struct slice to, unsigned flags,
                 const struct seen *source, const struct seen *target,
                 void (*done)(void *arg, int error), void *arg);

/* ---- rename/directory.c ---- */
/* One end of a rename: a key, and the kernel's node for its parent directory. */
struct move_end {
    uint64_t parent;
    struct slice key;
    uint64_t shown; /* node id of the directory that the kernel has at this name; 0: none */
    /* FILEID that the source must have, for fs_rename_at_trash(); otherwise none */
    struct toystore_op file;
};
/* Renames a directory or, with FS_RENAME_EXCHANGE, exchanges two entries of any kind. */
void fs_move(struct fs *fs, const struct move_end *from, const struct move_end *to, unsigned flags,
             fs_done_fn *done, void *arg);

/* ---- rename/ancestors.c ---- */
/* Walks from `key` up to the root to check that the directory `below` is not among its ancestors.
 * Errors: -EINVAL if it is; -ENOENT if an ancestor was removed; -EBUSY if concurrent renames
 * prevent the walk. `key` and `below` must remain valid until `done`. */
void ancestors_walk(struct fs *fs, struct slice key, const struct toystore_op *below,
                    void (*done)(void *arg, int error), void *arg);

/* ---- rename/global_lock.c ---- */
struct rename_lock;
/* Acquires the cluster-wide rename lock, waiting if needed, and passes it to `done`. Errors: -EIO
 * if the lock record's replicas are unavailable; -ETIMEDOUT if the lock is granted too late. */
void rename_lock_acquire(struct fs *fs,
                         void (*done)(void *arg, int error, struct rename_lock *turn), void *arg);
void rename_lock_release(struct rename_lock *turn);
/* Returns the session that holds the lock. Puts under the lock must be conditional on that session,
 * because another mount may get the lock once that session has ended. */
struct toystore_op rename_lock_session(const struct rename_lock *turn);

/* ---- rename/directory_rename_steps.c ---- */
struct rename_steps_args {
    struct slice from, to;
    /* the entries read at the two names; the target's kind is TOMBSTONE if there is none */
    const struct seen *source, *target;
    bool exchange; /* swap the entries instead of replacing the target */
    bool whiteout; /* leave a whiteout at the old name */
    /* the puts are rejected once this session has ended; NULL: no such condition */
    const struct toystore_op *session;
    /* the caller's cluster-wide rename lock; a successful rename may take it over and release it */
    struct rename_lock **turn;
};
/* Performs the puts of a directory rename or an exchange (protocol/directory-rename.md#steps).
 * -EAGAIN: one of the names has changed, and nothing was moved. A directory rename that is not an
 * exchange calls `done` at the commit, and finishes in the background. Source and target may come
 * from rename_committed_entry(). */
void rename_steps_run(struct fs *fs, const struct rename_steps_args *of,
                      void (*done)(void *arg, int error), void *arg);
/* Returns the attributes of a whiteout: character device 0/0, which hides lower layers in
 * overlayfs. */
struct toystore_attributes rename_whiteout(struct fs *fs);

#endif
