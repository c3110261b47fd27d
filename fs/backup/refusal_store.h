/* Remembers which refusals the restores into a directory have reported (buckets/refusals.h). The
 * record is a file in a hidden directory of the cluster, with the target's FILEID as its name. */
#ifndef TOYSTORE_FS_BACKUP_REFUSAL_STORE_H
#define TOYSTORE_FS_BACKUP_REFUSAL_STORE_H

#include "buckets/refusals.h"

/* Prints the refusals that no earlier restore into `target` has reported, and records them. Returns
 * true if there are none. Without a readable record, all refusals count as new. */
bool refusal_store_report(struct store_io *io, const struct vfs_node *target,
                          struct refusals *refusals);

#endif
