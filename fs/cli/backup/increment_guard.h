/* Compares the names that an incremental backup would list as deleted with the cluster's losses. */
#ifndef TOYSTORE_CLI_BACKUP_INCREMENT_GUARD_H
#define TOYSTORE_CLI_BACKUP_INCREMENT_GUARD_H

#include "cli/backup/scan.h"
#include "cli/cli.h"

/* Returns an exit status as loss_guard_check_removals() does. Call it before the scan of
 * `directory` changes the index, and before anything is written: a pipe cannot take a deletion list
 * back. `has_buckets`: the chain has settings or versions of S3 buckets. Sets *ret_has_new_loss if
 * a loss that was acknowledged since the last backup may have taken some of these names. */
int increment_guard_check(struct cli *cli, const char *directory, const struct scan *scan,
                          const struct index *index, bool has_buckets, bool *ret_has_new_loss);

#endif
