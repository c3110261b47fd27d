/* requests: functions that the kernel requests share with each other and with rename. */
#ifndef TOYSTORE_FS_REQUESTS_REQUESTS_H
#define TOYSTORE_FS_REQUESTS_REQUESTS_H

#include "fs/core/inodes/inode.h"
#include "fs/core/requests/fs.h"

/* ---- requests/open_retry.c ---- */
/* Records that an open or a lookup of `node` by `thread` has failed with ESTALE. */
void open_retry_begin(struct fs *fs, uint32_t thread, uint64_t node);
void open_retry_end(struct open_retry *retry);
/* Returns the state of the open that `thread` is retrying, or NULL. An open that finds its file
 * gone returns ESTALE, and the kernel repeats the lookup. That lookup reads the whole file, and the
 * second open uses its result, so no program gets ESTALE for a name that other mounts replace
 * rapidly. */
struct open_retry *open_retry_of(struct fs *fs, uint32_t thread);
/* Records the result of a lookup by a thread that may be retrying an open after ESTALE; `node` is 0
 * after an error. */
void open_retry_note_lookup(struct fs *fs, uint32_t thread, uint64_t node);

/* ---- requests/release.c ---- */
/* Closes a file handle (RELEASE) and publishes its changes if needed. Does not release its
 * locks. */
void handle_release(struct fs *fs, uint64_t id, fs_done_fn *done, void *arg);

/* ---- requests/open.c ---- */
/* Creates a regular file without opening it, for mknod(2). */
void make_closed_file(struct inode *parent, const char *name, mode_t mode, struct fs_caller caller,
                      fs_done_fn *done, void *arg);

/* ---- requests/write.c ---- */
/* Writes to an open file like fs_write(), but the data is `piece`: an extent of a stored chunk of
 * this file, or a hole if it has no segment. */
void write_piece(struct fs *fs, uint64_t id, const struct extent *piece, struct fs_caller caller,
                 fs_done_fn *done, void *arg);

/* ---- requests/unlink.c ---- */
/* Records that the file has lost the name `key`. Open handles keep its content. */
void fs_name_removed(struct fs *fs, struct slice key, const struct seen *seen);

/* ---- requests/nfs_handles.c ---- */
/* Updates the inode's NFS handle record, if it has one, after its name has changed. */
void export_record_update(struct inode *inode);
void export_record_delete(struct inode *inode); /* deletes the handle record of a removed file */
/* For NFS, looks up the directory whose entries have the key prefix `prefix`, and replies with it.
 * -ESTALE: the directory is gone, or no stored record gives its name. */
void export_find_directory(struct fs *fs, struct slice prefix, fs_done_fn *done, void *arg);

/* ---- requests/nfs_handle_gc.c ---- */
void export_gc_start(struct fs *fs);
/* Stops the scan for stale NFS handle records. Call it before fs_drain(); a request may still be in
 * flight. */
void export_gc_stop(struct fs *fs);

/* Like fs_flush(), for a close by `thread`, which is 0 if it is unknown. */
void handle_flush(struct fs *fs, uint64_t id, uint32_t thread, fs_done_fn *done, void *arg);

/* Passes the loss of the file, directory, file record or chunk at `key` to fs_config.lost. */
void lost_report(struct fs *fs, enum loss_cause cause, struct slice key, const char *reason);

/* Brings an open file up to date, as the GETATTR before a read does. Answers only with an error. */
void attributes_follow(struct inode *inode, fs_done_fn *done, void *arg);

/* Reads a range of a loaded file like fs_read(), but without a handle. */
void read_content(struct content *content, uint64_t offset, size_t size, fs_done_fn *done,
                  void *arg);

#endif
