/* dentry_read: reads a directory entry. A reference and its file record are returned as one result.
 */
#ifndef TOYSTORE_FS_CORE_ENTRIES_DENTRY_READ_H
#define TOYSTORE_FS_CORE_ENTRIES_DENTRY_READ_H

#include "fs/core/store/fs_priv.h"

typedef void dentry_read_done_fn(void *arg, int error, const struct seen *seen);
/* Reads the entry at `key`. -ENOENT means that a quorum found none. `seen` is borrowed until the
 * callback returns. */
void dentry_read(struct fs *fs, struct slice key, dentry_read_done_fn *done, void *arg);
/* Reads the entry at `key` like dentry_read(), for a caller that will replace it. If the only copy
 * of the value is corrupt, the read still succeeds, and `seen` is brief (has no value). */
void dentry_read_to_replace(struct fs *fs, struct slice key, dentry_read_done_fn *done, void *arg);
/* Reads the attributes of the entry at `key`. Like dentry_read(), but `seen` may be brief (have no
 * value). A `deadline_ms` of 0 selects the default. */
void dentry_stat(struct fs *fs, struct slice key, unsigned deadline_ms, dentry_read_done_fn *done,
                 void *arg);

#endif
