/* inode_state: serializes page copies, unsynced names and directory times for a mount's handover to
 * a new process (store/state_io.h). */
#ifndef TOYSTORE_FS_INODES_INODE_STATE_H
#define TOYSTORE_FS_INODES_INODE_STATE_H

#include "fs/core/inodes/inode.h"
#include "fs/core/store/state_io.h"

/* Saves or restores the copies of an open file's cached pages. No invalidation may be running. */
void page_diff_state(struct state_io *io, struct inode *inode);
/* Saves or restores the names that an fsync of their directory must still sync (unsynced.c). */
void unsynced_state(struct state_io *io, struct fs *fs);
/* Returns true if a put of directory times is scheduled or in flight (dir_times.c). */
bool dir_times_are_pending(const struct fs *fs);
/* Saves or restores the time of the root's last change, for which the store may have no record. */
void dir_times_state(struct state_io *io, struct fs *fs);

#endif
