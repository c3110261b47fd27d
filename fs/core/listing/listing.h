/* listing: the requests that read directories. The other requests are in requests/fs.h. */
#ifndef TOYSTORE_FS_LISTING_LISTING_H
#define TOYSTORE_FS_LISTING_LISTING_H

#include "fs/core/store/fs_types.h"

void fs_opendir(struct fs *fs, uint64_t node, struct fs_caller caller, fs_done_fn *done, void *arg);
struct fs_entry {
    struct stat attr; /* st_ino and the type; all attributes if `node` is set */
    /* node id, which counts as a lookup if the entry is accepted; 0: needs a LOOKUP */
    uint64_t node;
    unsigned valid_us; /* how long the name and attributes may be cached */
};
/* Calls `entry` for each name after `offset`, until it returns false because its buffer is full. At
 * most `plus` entries come with a node; 0 is a plain readdir. Only a caller that has been looking
 * up the names that it lists gets nodes. */
typedef bool fs_entry_fn(void *arg, const char *name, const struct fs_entry *entry, uint64_t next);
void fs_readdir(struct fs *fs, uint64_t handle, uint64_t offset, unsigned plus, fs_entry_fn *entry,
                fs_done_fn *done, void *arg);
void fs_releasedir(struct fs *fs, uint64_t handle);
/* If the node is a snapshot's directory in .toystore/at, returns the snapshot's time in
 * microseconds since the epoch; otherwise 0. A separate file system serves the tree below it. */
uint64_t fs_snapshot_time(struct fs *fs, uint64_t node);
/* Holds the node of a snapshot's directory until fs_snapshot_leave(). Returns the directory's name,
 * which is valid until then. */
struct slice fs_snapshot_enter(struct fs *fs, uint64_t node);
void fs_snapshot_leave(struct fs *fs, uint64_t node);
/* Marks a snapshot's directory `node`, held by fs_snapshot_enter(), as removed, because the
 * snapshot is gone. No lookup returns this node again. */
void fs_snapshot_expired(struct fs *fs, uint64_t node);
/* Asks the kernel to drop the dentry of a snapshot's directory `node`, held by fs_snapshot_enter(),
 * and all unused dentries below it. */
void fs_snapshot_evict(struct fs *fs, uint64_t node);

#endif
