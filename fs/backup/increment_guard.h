/* Compares the names that an incremental backup would list as deleted with the cluster's losses. */
#ifndef TOYSTORE_FS_BACKUP_INCREMENT_GUARD_H
#define TOYSTORE_FS_BACKUP_INCREMENT_GUARD_H

#include "backup/tree_scan.h"
#include "client/client.h"

/* What the losses that were acknowledged since the last backup may have done. */
struct new_losses {
    bool may_take_names;    /* that the scan lacks */
    bool may_take_versions; /* of S3 objects */
    bool may_set_back;      /* any file */
};

/* Returns an exit status as loss_guard_check_removals() does. Call it before the scan of
 * `directory` changes the index, and before anything is written: a pipe cannot take a deletion list
 * back. `has_buckets`: the chain has settings or versions of S3 buckets. `last_loss` is
 * that of the index. */
int increment_guard_check(struct store_client *client, const char *directory,
                          const struct tree_scan *scan, uint64_t last_loss, bool has_buckets,
                          struct new_losses *ret);

#endif
