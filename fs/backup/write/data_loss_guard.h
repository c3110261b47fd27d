/* Compares the names that an incremental backup would list as deleted with the cluster's losses. */
#ifndef TOYSTORE_FS_BACKUP_WRITE_DATA_LOSS_GUARD_H
#define TOYSTORE_FS_BACKUP_WRITE_DATA_LOSS_GUARD_H

#include "backup/write/tree_scan.h"
#include "client/client.h"

/* The possible effects of the data losses that were acknowledged since the last backup. */
struct new_losses {
    bool may_take_names;    /* true if paths missing from the scan may be lost, not deleted */
    bool may_take_versions; /* true if S3 object versions may be lost */
    bool may_set_back;      /* true if any file may have reverted to an older version */
};

/* Refuses an incremental backup that could record lost files as deleted; returns an exit status.
 * Call it before the index changes and before anything is written, which a pipe cannot undo.
 * `has_buckets`: the chain has S3 settings or versions. `last_loss` is index.last_loss. */
int increment_guard_check(struct store_client *client, const char *directory,
                          const struct tree_scan *scan, uint64_t last_loss, bool has_buckets,
                          struct new_losses *ret);

#endif
