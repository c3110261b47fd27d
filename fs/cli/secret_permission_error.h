/* The error message for a user who may not read the cluster secret. The secret gives access to all
 * files, so only administrators can read it, but a mount shows each user the snapshots and sizes of
 * that user's files. */
#ifndef TOYSTORE_FS_CLI_SECRET_PERMISSION_ERROR_H
#define TOYSTORE_FS_CLI_SECRET_PERMISSION_ERROR_H

#include "cli/path_argument.h"

/* Returns the secret file that the command needs and this user may not read, or NULL. A file that
 * the user has named with --secret-file does not count. */
const char *secret_denied_file(const struct cli *cli);
/* Prints that the command needs the secret `file`, and suggests commands that do the same in a
 * mount: the mount that contains `path`, or else `here`, which may be NULL. */
void secret_denied_explain(const struct cli *cli, const struct command *command, const char *file,
                           const struct path_argument *path, const struct mount_entry *here);

#endif
