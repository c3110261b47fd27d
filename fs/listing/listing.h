/* listing: the requests that read directories, beside those of requests/fs.h. */
#ifndef TOYSTORE_FS_LISTING_LISTING_H
#define TOYSTORE_FS_LISTING_LISTING_H

#include "store/fs_types.h"

void fs_opendir(struct fs *fs, uint64_t node, struct fs_caller caller, fs_done_fn *done, void *arg);
struct fs_entry {
    struct stat attr;  /* st_ino and the type; all of them when there is a node */
    uint64_t node;     /* one lookup counted, if it is taken; 0: to be looked up */
    unsigned valid_us; /* so long name and attributes hold */
};
/* Calls `entry` for each name after `offset` until it says that it has no room: true, taken.
 * `plus` is how many entries may come with a node at most; 0: a plain readdir. Only a caller that
 * was seen to look up what it reads gets nodes. */
typedef bool fs_entry_fn(void *arg, const char *name, const struct fs_entry *entry, uint64_t next);
void fs_readdir(struct fs *fs, uint64_t handle, uint64_t offset, unsigned plus, fs_entry_fn *entry,
                fs_done_fn *done, void *arg);
void fs_releasedir(struct fs *fs, uint64_t handle);
/* The moment whose directory in .toystore/at the node is, in microseconds since the epoch; 0:
 * none's. What is below is another file system's. */
uint64_t fs_moment(struct fs *fs, uint64_t node);
/* Keeps such a node until fs_moment_leave(), and returns its name, which is valid as long. */
struct slice fs_moment_enter(struct fs *fs, uint64_t node);
void fs_moment_leave(struct fs *fs, uint64_t node);
/* For a node that was entered: its snapshot is gone, so no lookup returns this node again. */
void fs_moment_expired(struct fs *fs, uint64_t node);
/* For a node that was entered: asks the kernel to forget it and all that is unused below it. */
void fs_moment_evict(struct fs *fs, uint64_t node);

#endif
