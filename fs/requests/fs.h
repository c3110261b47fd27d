/* fs: the file system on a store_face, without FUSE: one function for each request of the kernel,
 * each answered exactly once. Node ids come from a table with generations; 1 is the root.
 *
 * Enters from mount/ops.c (the mount) and transfer/vfs.c (the path-based API); leaves to the
 * store_face. Everything runs on one thread; an answer may come from inside the call that asked. */
#ifndef TOYSTORE_FS_REQUESTS_FS_H
#define TOYSTORE_FS_REQUESTS_FS_H

#include "listing/listing.h"

struct fs *fs_new(const struct fs_config *config);
/* Publishes what all handles hold and answers when that has ended, well or not; and so has what was
 * asked behind answers (times of directories, locks, deletes of what was replaced). For the latter
 * a file system that ends its session waits only while nodes answer: some of it may be under way
 * still. */
void fs_drain(struct fs *fs, void (*done)(void *arg), void *arg);
/* A request that did not come through here has taken `name` from a file in chunks: when it was the
 * last one, the file goes. */
void fs_unnamed(struct fs *fs, const struct toystore_op *file, struct slice name);
bool fs_idle(const struct fs *fs);      /* nothing is under way at the store */
void fs_free(struct fs *fs);            /* nothing is under way any more */
bool fs_has_open(const struct fs *fs);  /* a file or directory is open */
bool fs_forgotten(const struct fs *fs); /* the kernel knows none of its files, and has none open */

/* What all files together may take, and what is free. */
void fs_statfs(struct fs *fs, fs_done_fn *done, void *arg);
/* The same, or less where the node is below a quota. */
void fs_statfs_at(struct fs *fs, uint64_t node, fs_done_fn *done, void *arg);

/* ---- nodes ---- */
void fs_lookup(struct fs *fs, uint64_t parent, const char *name, struct fs_caller caller,
               fs_done_fn *done, void *arg);
void fs_forget(struct fs *fs, uint64_t node, uint64_t count);
/* What leads from a handle of the kernel's to a node that it has forgotten: "." and ".." of it.
 * -ESTALE: it is no more, or was never noted. */
void fs_lookup_node(struct fs *fs, uint64_t node, fs_done_fn *done, void *arg);
void fs_lookup_parent(struct fs *fs, uint64_t node, fs_done_fn *done, void *arg);
/* With config.exports: before the kernel is told of a node. `done` when other mounts find it by its
 * handle, too, or the store cannot be asked; maybe from inside. */
void fs_note_node(struct fs *fs, uint64_t node, void (*done)(void *arg), void *arg);
uint32_t fs_generation(struct fs *fs, uint64_t node); /* 0: the node ends with the mount */
/* So many bytes of this machine's memory are free: some may be taken to keep what is read. */
void fs_spare(struct fs *fs, uint64_t bytes);
/* The st_ino of a node, from local memory; 0 if the node is unknown. */
uint64_t fs_inode_number(struct fs *fs, uint64_t node);
/* handle 0: none. */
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
/* With O_TRUNC: the caller publishes once, and checks then whether the file still has its name. The
 * open therefore gives a small file no record (requests/own.c), which would change its version. */
enum { FS_OPEN_WHOLE = 1 << 30 };
void fs_open(struct fs *fs, uint64_t node, int flags, struct fs_caller caller, fs_done_fn *done,
             void *arg);
void fs_create(struct fs *fs, uint64_t parent, const char *name, mode_t mode, int flags,
               struct fs_caller caller, fs_done_fn *done, void *arg);
void fs_read(struct fs *fs, uint64_t handle, uint64_t offset, size_t size, fs_done_fn *done,
             void *arg);
/* `data` is copied before the call returns. */
void fs_write(struct fs *fs, uint64_t handle, uint64_t offset, struct slice data, int flags,
              struct fs_caller caller, fs_done_fn *done, void *arg);
void fs_flush(struct fs *fs, uint64_t handle, fs_done_fn *done, void *arg);
/* The same by an owner of locks, which he loses; `thread` is one of his. */
void fs_flush_by(struct fs *fs, uint64_t handle, uint64_t owner, uint32_t thread, fs_done_fn *done,
                 void *arg);
void fs_fsync(struct fs *fs, uint64_t handle, fs_done_fn *done, void *arg);
void fs_release(struct fs *fs, uint64_t handle, fs_done_fn *done, void *arg);

/* Modes are those of fallocate(2): 0, KEEP_SIZE, PUNCH_HOLE, ZERO_RANGE. */
void fs_allocate(struct fs *fs, uint64_t handle, int mode, uint64_t offset, uint64_t size,
                 struct fs_caller caller, fs_done_fn *done, void *arg);
/* `whence`: SEEK_DATA or SEEK_HOLE. */
void fs_seek(struct fs *fs, uint64_t handle, uint64_t offset, int whence, fs_done_fn *done,
             void *arg);
/* A file without a name, open, as O_TMPFILE makes it; fs_link may give it one. */
void fs_tmpfile(struct fs *fs, uint64_t parent, mode_t mode, int flags, struct fs_caller caller,
                fs_done_fn *done, void *arg);

/* ---- locks ---- */
/* -EAGAIN: it is locked, and the caller does not wait; -EDEADLK: he would wait for himself;
 * -ENOLCK: the owners of the record cannot be asked. */
void fs_lock(struct fs *fs, uint64_t node, const struct fs_lock *lock, bool waits, fs_done_fn *done,
             void *arg);
void fs_lock_test(struct fs *fs, uint64_t node, const struct fs_lock *lock, fs_done_fn *done,
                  void *arg);
/* Who waits for a lock with this argument is told -EINTR now. */
void fs_lock_forget(struct fs *fs, const void *arg);
/* Makes the kernel write back and drop the pages of every file that may be mapped for writing. This
 * is the fallback when the mappings of a process that releases a lock cannot be found. `done` may
 * be called before the function returns. */
void fs_write_back_all(struct fs *fs, void (*done)(void *arg), void *arg);

/* ---- extended attributes, of files and all else; flags are those of setxattr(2) ---- */
enum { FS_XATTR_KILLS_SET_GID = 1 << 16 }; /* and this: an access ACL takes S_ISGID with it */
void fs_setxattr(struct fs *fs, uint64_t node, const char *name, struct slice value, int flags,
                 fs_done_fn *done, void *arg);
void fs_getxattr(struct fs *fs, uint64_t node, const char *name, fs_done_fn *done, void *arg);
void fs_listxattr(struct fs *fs, uint64_t node, fs_done_fn *done, void *arg);
void fs_removexattr(struct fs *fs, uint64_t node, const char *name, fs_done_fn *done, void *arg);

/* ---- names ---- */
void fs_link(struct fs *fs, uint64_t node, uint64_t parent, const char *name, fs_done_fn *done,
             void *arg); /* answers an entry */
void fs_mknod(struct fs *fs, uint64_t parent, const char *name, mode_t mode, dev_t device,
              struct fs_caller caller, fs_done_fn *done, void *arg);
void fs_mkdir(struct fs *fs, uint64_t parent, const char *name, mode_t mode,
              struct fs_caller caller, fs_done_fn *done, void *arg);
void fs_symlink(struct fs *fs, uint64_t parent, const char *name, const char *target,
                struct fs_caller caller, fs_done_fn *done, void *arg);
void fs_unlink(struct fs *fs, uint64_t parent, const char *name, fs_done_fn *done, void *arg);
/* Like fs_unlink(), but -ECANCELED unless the file has this version (that of its file record, if it
 * has one). */
void fs_unlink_version(struct fs *fs, uint64_t parent, const char *name,
                       const struct toystore_op *version, fs_done_fn *done, void *arg);
void fs_rmdir(struct fs *fs, uint64_t parent, const char *name, fs_done_fn *done, void *arg);
enum { FS_RENAME_NOREPLACE = 1, FS_RENAME_EXCHANGE = 2, FS_RENAME_WHITEOUT = 4 };
void fs_rename(struct fs *fs, uint64_t parent, const char *name, uint64_t new_parent,
               const char *new_name, unsigned flags, fs_done_fn *done, void *arg);
/* The kernel does not know that a rename has moved this node (0: none), since its caller was killed
 * before: it has the node at the old place. */
void fs_rename_untold(struct fs *fs, uint64_t node);

/* ---- directories: listing/listing.h ---- */
/* `with_times`: fsync(2), not fdatasync(2). Other mounts see the directory's times from then on. */
void fs_fsyncdir(struct fs *fs, uint64_t handle, bool with_times, fs_done_fn *done, void *arg);

#endif
