/* fs: the file system on a store_face, without FUSE. There is one function for each kernel request,
 * and each request is answered exactly once. Node ids come from a table with generations; 1 is the
 * root.
 *
 * Everything runs on one thread. `done` may be called before the function that took it returns. */
#ifndef TOYSTORE_FS_REQUESTS_FS_H
#define TOYSTORE_FS_REQUESTS_FS_H

#include "fs/core/listing/listing.h"

/* Creates a file system. May run on any thread, so it must neither set a timer nor submit a
 * request. */
struct fs *fs_new(const struct fs_config *config);
/* Starts the background scan for stale NFS handle records of an exported mount. Call it once, on
 * the store's thread. */
void fs_start(struct fs *fs);
/* Publishes the changes of all handles. Calls `done` when that has succeeded or failed, and the
 * background work (directory times, locks, deletion of replaced data) has ended too. A file system
 * that ends its session waits for the background work only while nodes answer, so some of it may
 * still be in flight. */
void fs_drain(struct fs *fs, void (*done)(void *arg), void *arg);
/* Reports as lost the changes that are still unpublished when the file system ends. It sends no
 * request, so the store may have stopped. */
void fs_report_unpublished(struct fs *fs);
/* Reports that a request which bypassed this layer has removed `name` from a chunked file. Deletes
 * the file if that was its last name. */
void fs_unnamed(struct fs *fs, const struct toystore_op *file, struct slice name);
/* Returns true if no store request is in flight or about to be repeated. */
bool fs_idle(const struct fs *fs);
void fs_free(struct fs *fs);           /* Frees the file system. No request may be in flight. */
bool fs_has_open(const struct fs *fs); /* Returns true if any file or directory is open. */
/* Returns true if the file with this FILEID is open in this file system. */
bool fs_has_file_open(struct fs *fs, const struct toystore_op *file);
/* Returns true if the kernel holds no inode and no open handle of this file system. */
bool fs_forgotten(const struct fs *fs);
/* Returns true if the file is open in any file system of the process, including those of its HTTP
 * and S3 requests. They write under the same session. */
bool fs_process_has_file_open(struct fs *fs, const struct toystore_op *file);

/* Replies with the cluster's total capacity for files, and its free space. */
void fs_statfs(struct fs *fs, fs_done_fn *done, void *arg);
/* Replies with the capacity and free space, limited by any quota that applies to `node`. */
void fs_statfs_at(struct fs *fs, uint64_t node, fs_done_fn *done, void *arg);

/* ---- nodes ---- */
void fs_lookup(struct fs *fs, uint64_t parent, const char *name, struct fs_caller caller,
               fs_done_fn *done, void *arg);
void fs_forget(struct fs *fs, uint64_t node, uint64_t count);
/* Reports that the kernel did not get the answer to a change of the node's data or size, so that
 * its pages and attributes may differ from the file. */
void fs_change_unacknowledged(struct fs *fs, uint64_t node);
/* Looks up "." of a node from an NFS file handle, which the kernel may have forgotten; the next
 * function looks up "..". -ESTALE: the file no longer exists, or never had a handle record. */
void fs_lookup_node(struct fs *fs, uint64_t node, fs_done_fn *done, void *arg);
void fs_lookup_parent(struct fs *fs, uint64_t node, fs_done_fn *done, void *arg);
/* Stores the NFS handle record of `node`, if needed. With config.exports, call this before
 * returning a node to the kernel. Calls `done`, possibly before returning, when other mounts can
 * resolve the node's handle too, or the store has failed. */
void fs_export_node(struct fs *fs, uint64_t node, void (*done)(void *arg), void *arg);
/* Returns the node's generation for NFS file handles; 0 if its id is valid only in this mount. */
uint32_t fs_generation(struct fs *fs, uint64_t node);
/* Sets the limit of the read cache from `bytes`, the free memory of this machine. The cache may use
 * part of it. */
void fs_set_free_memory(struct fs *fs, uint64_t bytes);
/* Returns the st_ino of a node, from local memory; 0 if the node is unknown. */
uint64_t fs_inode_number(struct fs *fs, uint64_t node);
/* Appends the node's path below the root, for a message, from local memory. The path begins with a
 * key prefix if an ancestor is unknown. It is empty for the root or an unknown node. */
struct buf;
void fs_node_path(struct fs *fs, uint64_t node, struct buf *out);
/* Returns the time of the last progress of an upload, sync, or read or rewrite of extent pages for
 * the open file `node`, or 0 (chunks_note_progress()). */
uint64_t fs_progress_ns(struct fs *fs, uint64_t node);
/* Replies with the attributes of `node`, revalidated if the cached ones are too old. `handle` is 0
 * if there is none. */
void fs_getattr(struct fs *fs, uint64_t node, uint64_t handle, fs_done_fn *done, void *arg);

enum {
    FS_SET_MODE = 1,
    FS_SET_UID = 2,
    FS_SET_GID = 4,
    FS_SET_SIZE = 8,
    FS_SET_ATIME = 16,
    FS_SET_MTIME = 32,
    FS_SET_ATIME_NOW = 64,
    FS_SET_MTIME_NOW = 128
};
void fs_setattr(struct fs *fs, uint64_t node, uint64_t handle, const struct stat *attr,
                unsigned set, struct fs_caller caller, fs_done_fn *done, void *arg);
void fs_readlink(struct fs *fs, uint64_t node, fs_done_fn *done, void *arg);

/* ---- files: flags are those of open(2) ---- */
/* A flag of fs_open(), with O_TRUNC: the caller publishes the file once, and checks then whether
 * the file still has its name. The open therefore gives a small file no record
 * (requests/promote_inline_file.c), which would change its version. */
enum { FS_OPEN_WHOLE = 1 << 30 };
void fs_open(struct fs *fs, uint64_t node, int flags, struct fs_caller caller, fs_done_fn *done,
             void *arg);
void fs_create(struct fs *fs, uint64_t parent, const char *name, mode_t mode, int flags,
               struct fs_caller caller, fs_done_fn *done, void *arg);
void fs_read(struct fs *fs, uint64_t handle, uint64_t offset, size_t size, fs_done_fn *done,
             void *arg);
/* Writes `data` to the open file at `offset`, or at its end with O_APPEND, and replies with the
 * size written. `data` is copied before the call returns. */
void fs_write(struct fs *fs, uint64_t handle, uint64_t offset, struct slice data, int flags,
              struct fs_caller caller, fs_done_fn *done, void *arg);
/* A position in an open file. */
struct fs_position {
    struct fs *fs;
    uint64_t handle, offset;
};
/* Copies a range between open files, as copy_file_range(2) does. The file systems may differ if
 * they are on one store. Shares chunks where it can, and keeps holes. The answer's `size` may be
 * less than requested; it is 0 only at the end of the source. */
void fs_copy_range(struct fs_position from, struct fs_position to, uint64_t size,
                   struct fs_caller caller, fs_done_fn *done, void *arg);
/* Returns true if fs_copy_range() may share chunks, and false if it would only copy bytes. */
bool fs_copy_may_share(struct fs_position from, struct fs_position to, uint64_t size);
void fs_flush(struct fs *fs, uint64_t handle, fs_done_fn *done, void *arg);
/* Handles close(2): flushes the handle like fs_flush(), and releases the locks of `owner`. `thread`
 * is one of that owner's threads. */
void fs_flush_by(struct fs *fs, uint64_t handle, uint64_t owner, uint32_t thread, fs_done_fn *done,
                 void *arg);
void fs_fsync(struct fs *fs, uint64_t handle, fs_done_fn *done, void *arg);
void fs_release(struct fs *fs, uint64_t handle, fs_done_fn *done, void *arg);

/* Extends the open file or zeroes a range of it, as fallocate(2) does, but reserves no space.
 * Modes: 0, KEEP_SIZE, PUNCH_HOLE, ZERO_RANGE. */
void fs_allocate(struct fs *fs, uint64_t handle, int mode, uint64_t offset, uint64_t size,
                 struct fs_caller caller, fs_done_fn *done, void *arg);
/* Replies with the offset of the next data (SEEK_DATA) or hole (SEEK_HOLE) at or after `offset`, as
 * lseek(2) does. -ENXIO if there is none. Only whole blocks of `block_size` count as holes. */
void fs_seek(struct fs *fs, uint64_t handle, uint64_t offset, int whence, unsigned block_size,
             fs_done_fn *done, void *arg);
/* Creates and opens an unnamed file, as O_TMPFILE does. fs_link() can give it a name. */
void fs_tmpfile(struct fs *fs, uint64_t parent, mode_t mode, int flags, struct fs_caller caller,
                fs_done_fn *done, void *arg);

/* ---- locks ---- */
/* Takes or releases a lock. Errors: -EAGAIN if another lock conflicts and `waits` is false;
 * -EDEADLK if waiting would deadlock; -ENOLCK if the replicas of the lock record are
 * unreachable. */
void fs_lock(struct fs *fs, uint64_t node, const struct fs_lock *lock, bool waits, fs_done_fn *done,
             void *arg);
void fs_lock_test(struct fs *fs, uint64_t node, const struct fs_lock *lock, fs_done_fn *done,
                  void *arg);
/* Cancels the waiting lock request whose callback argument is `arg`. It fails at once with
 * -EINTR, unless it is being granted. Returns false if no such request is queued. */
bool fs_lock_cancel(struct fs *fs, const void *arg);
/* Makes the kernel write back and drop the pages of every file that may be mapped for writing. This
 * is the fallback when the mappings of a process that releases a lock cannot be found. `done` may
 * be called before the function returns. */
void fs_write_back_all(struct fs *fs, void (*done)(void *arg), void *arg);

/* ---- extended attributes, for every kind of inode; flags are those of setxattr(2) ---- */
/* An extra flag of fs_setxattr(): setting an access ACL also clears S_ISGID. */
enum { FS_XATTR_KILLS_SET_GID = 1 << 16 };
void fs_setxattr(struct fs *fs, uint64_t node, const char *name, struct slice value, int flags,
                 fs_done_fn *done, void *arg);
void fs_getxattr(struct fs *fs, uint64_t node, const char *name, fs_done_fn *done, void *arg);
void fs_listxattr(struct fs *fs, uint64_t node, fs_done_fn *done, void *arg);
void fs_removexattr(struct fs *fs, uint64_t node, const char *name, fs_done_fn *done, void *arg);

/* ---- names ---- */
/* Creates a hard link to `node` as `name` in `parent`, and replies with the new entry. */
void fs_link(struct fs *fs, uint64_t node, uint64_t parent, const char *name, fs_done_fn *done,
             void *arg);
void fs_mknod(struct fs *fs, uint64_t parent, const char *name, mode_t mode, dev_t device,
              struct fs_caller caller, fs_done_fn *done, void *arg);
void fs_mkdir(struct fs *fs, uint64_t parent, const char *name, mode_t mode,
              struct fs_caller caller, fs_done_fn *done, void *arg);
void fs_symlink(struct fs *fs, uint64_t parent, const char *name, const char *target,
                struct fs_caller caller, fs_done_fn *done, void *arg);
void fs_unlink(struct fs *fs, uint64_t parent, const char *name, fs_done_fn *done, void *arg);
/* Unlinks `name`, but fails with -ECANCELED unless the file has `version` (that of its file record,
 * if it has one). */
void fs_unlink_version(struct fs *fs, uint64_t parent, const char *name,
                       const struct toystore_op *version, fs_done_fn *done, void *arg);
/* Unlinks `name` if the file has `version`. Unlike fs_unlink_version(), it cannot miss a write to
 * the file record just before the delete, once protocol version 7 is active. It costs one more put,
 * and may change the file's version even if it fails. */
void fs_unlink_unwritten(struct fs *fs, uint64_t parent, const char *name,
                         const struct toystore_op *version, fs_done_fn *done, void *arg);
void fs_rmdir(struct fs *fs, uint64_t parent, const char *name, fs_done_fn *done, void *arg);
/* Like fs_rmdir(), but -ECANCELED unless the directory has the extended attribute `mark` when it is
 * removed. `mark` must last until `done`. `fs` must use only strict quorums. */
void fs_rmdir_marked(struct fs *fs, uint64_t parent, const char *name, const char *mark,
                     fs_done_fn *done, void *arg);
enum { FS_RENAME_NOREPLACE = 1, FS_RENAME_EXCHANGE = 2, FS_RENAME_WHITEOUT = 4 };
void fs_rename(struct fs *fs, uint64_t parent, const char *name, uint64_t new_parent,
               const char *new_name, unsigned flags, fs_done_fn *done, void *arg);
/* Moves the directory with the FILEID `file` into or out of the trash (entries/trash.h), without
 * replacing a name. -ESTALE: `name` is another entry. Takes no rename lock: no program can move a
 * directory into the trash, so these moves form no cycle. */
void fs_rename_at_trash(struct fs *fs, uint64_t parent, const char *name,
                        const struct toystore_op *file, uint64_t new_parent, const char *new_name,
                        fs_done_fn *done, void *arg);
/* Handles a rename of `node` (0: none) that the kernel missed because the calling process was
 * killed first. The kernel still has the node under its old name, so a lookup of the new name will
 * get another node. */
void fs_rename_unacknowledged(struct fs *fs, uint64_t node);

/* ---- directories: listing/listing.h ---- */
/* Makes the open directory's entry and the names that this mount has put in it durable.
 * `with_times` (fsync(2), not fdatasync(2)) also stores its times, which other mounts see from then
 * on. */
void fs_fsyncdir(struct fs *fs, uint64_t handle, bool with_times, fs_done_fn *done, void *arg);

#endif
