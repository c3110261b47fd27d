/* requests: what the requests of the kernel have in common, and renames with them. */
#ifndef TOYSTORE_FS_REQUESTS_REQUESTS_H
#define TOYSTORE_FS_REQUESTS_REQUESTS_H

#include "inodes/inode.h"
#include "requests/fs.h"

/* ---- requests/open.c ---- */
/* An open that finds its file gone says ESTALE, and the kernel looks the name up once more. That
 * lookup brings the whole file, and the second open goes by it: so no program is told ESTALE of a
 * name that others change quickly. NULL: the thread tries nothing again. */
struct open_retry *open_retry_of(struct fs *fs, uint32_t thread);
/* RELEASE, but for its locks. */
void handle_release(struct fs *fs, uint64_t id, fs_done_fn *done, void *arg);
/* A regular file of mknod(2), which nobody opens. */
void make_closed_file(struct inode *parent, const char *name, mode_t mode, struct fs_caller caller,
                      fs_done_fn *done, void *arg);

/* ---- requests/make_remove.c ---- */
/* The file is not at this name any more; who has it open keeps it. */
void fs_gone(struct fs *fs, struct slice key, const struct seen *seen);

/* ---- requests/by_handle.c ---- */
/* It has another name, at which its handle is to find it from now on. */
void handle_follows(struct inode *inode);
void handle_forget(struct inode *inode); /* it was removed */

/* ---- requests/handles_left.c ---- */
void handles_left_begin(struct fs *fs);
void handles_left_end(struct fs *fs); /* before it is drained; its last request may be under way */

#endif
