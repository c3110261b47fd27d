/* inode_mount_handover: serializes page copies, unsynced names and directory times for a mount's
 * handover to a new process (store/mount_handover_encoding.h). */
#ifndef TOYSTORE_FS_CORE_INODES_INODE_MOUNT_HANDOVER_H
#define TOYSTORE_FS_CORE_INODES_INODE_MOUNT_HANDOVER_H

#include "fs/core/inodes/inode.h"
#include "fs/core/store/mount_handover_encoding.h"

/* For a handover to a new process, saves or restores the copies of an open file's kernel pages
 * (mmap_writeback_diff.c). No invalidation may be running. */
void page_diff_state(struct state_io *io, struct inode *inode);
/* Saves or restores the names that an fsync of their directory must still sync
 * (unsynced_entries.c). */
void unsynced_state(struct state_io *io, struct fs *fs);
/* Returns true if a put of directory times is scheduled or in flight (dir_times.c). */
bool dir_times_are_pending(const struct fs *fs);
/* Saves or restores the time of the root's last change, for which the store may have no record. */
void dir_times_state(struct state_io *io, struct fs *fs);

#endif
