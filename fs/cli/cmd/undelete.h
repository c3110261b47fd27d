/* Parts of toystore undelete. */
#ifndef TOYSTORE_FS_CLI_CMD_UNDELETE_H
#define TOYSTORE_FS_CLI_CMD_UNDELETE_H

#include "cli/cli.h"
#include "client/trees/undelete.h"

/* Returns the command line of `undelete --missing` for the path of `cli`, with --at `time` unless
 * that is NULL. The caller frees it. */
char *undelete_missing_command(const struct cli *cli, const char *time);

/* The `restore_bucket` of struct undeletion. */
bool undelete_bucket(const struct undeletion *undeletion, struct store_io *past,
                     struct store_io *present, const struct clone_directory *directory);

#endif
