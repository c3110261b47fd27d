/* Functions that the files of `toystore undelete` share. */
#ifndef TOYSTORE_FS_CLI_CMD_UNDELETE_H
#define TOYSTORE_FS_CLI_CMD_UNDELETE_H

#include "cli/cli.h"
#include "client/trees/undelete.h"

/* Returns the command line of `undelete --missing` for the path of `cli`, with --at `time` unless
 * that is NULL. The caller frees it. */
char *undelete_missing_command(const struct cli *cli, const char *time);

/* Copies the S3 bucket settings, if they still exist, to a directory that undelete has recreated
 * from `snapshot`. Returns false after printing what it has not restored, such as object versions.
 * This is the `restore_bucket` callback of struct undeletion. */
bool undelete_bucket(const struct undeletion *undeletion, struct store_io *snapshot,
                     struct store_io *present, const struct clone_directory *directory);

#endif
