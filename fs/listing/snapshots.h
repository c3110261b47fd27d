/* The directory .toystore/at: one entry for the time of each snapshot, and one for each name.
 *
 * Every lookup and every listing reads the list from the cluster, so neither is ever out of date,
 * and both fail if the list cannot be read. */
#ifndef TOYSTORE_FS_LISTING_SNAPSHOTS_H
#define TOYSTORE_FS_LISTING_SNAPSHOTS_H

#include "listing/readdir.h"

/* Answers an entry. -ESTALE: the snapshot is gone, and has been in use here; -ENOENT otherwise. */
void snapshots_lookup(struct inode *directory, const char *name, fs_done_fn *done, void *arg);
/* Lists the entries after `offset`, which counts "." and "..". `renew` reads the list anew. */
void snapshots_readdir(struct handle *handle, uint64_t offset, bool renew, fs_entry_fn *entry,
                       fs_done_fn *done, void *arg);

#endif
