/* The commands backup and restore; each returns an exit status. See toystore-backup(7). */
#ifndef TOYSTORE_CLI_BACKUP_H
#define TOYSTORE_CLI_BACKUP_H

#include "cli/cli.h"

int backup_command(struct cli *cli);
int restore_command(struct cli *cli);

/* The same for a caller that has only these arguments. */
int backup_run(struct remote *remote, char *file, const char *directory, const char *index);
int restore_run(struct remote *remote, char *file, const char *directory);

#endif
