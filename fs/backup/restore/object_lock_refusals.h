/* Remembers which changes refused by object locks the restores into a directory have reported
 * (buckets/object_lock_refusals.h). The record is a file in a hidden directory of the cluster, with
 * the target's FILEID as its name. */
#ifndef TOYSTORE_FS_BACKUP_RESTORE_OBJECT_LOCK_REFUSALS_H
#define TOYSTORE_FS_BACKUP_RESTORE_OBJECT_LOCK_REFUSALS_H

#include "buckets/object_lock_refusals.h"

/* Prints and records the changes that object locks have refused, unless a readable record shows
 * that an earlier restore into `target` has reported them. Returns true if none is new. */
bool refusal_store_report(struct store_io *io, const struct vfs_node *target,
                          struct refusals *refusals);

#endif
