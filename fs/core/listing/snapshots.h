/* The directory .toystore/at: one entry for the time of each snapshot, and one for each name.
 *
 * Every lookup and every listing reads the list from the cluster, so neither is ever out of date,
 * and both fail if the list cannot be read. */
#ifndef TOYSTORE_FS_LISTING_SNAPSHOTS_H
#define TOYSTORE_FS_LISTING_SNAPSHOTS_H

#include "fs/core/listing/readdir.h"

/* Looks up the snapshot with this time or name, and answers with its directory. If there is none,
 * fails with -ESTALE if the snapshot has been in use on this mount, and otherwise with -ENOENT. */
void snapshots_lookup(struct inode *directory, const char *name, fs_done_fn *done, void *arg);
/* Passes the snapshots' times and names after `offset`, which counts "." and "..", to `entry`. With
 * `renew`, reads the list from the cluster instead of using the handle's copy. */
void snapshots_readdir(struct handle *handle, uint64_t offset, bool renew, fs_entry_fn *entry,
                       fs_done_fn *done, void *arg);

#endif
