/* The commands backup and restore; each returns an exit status. See toystore-backup(7). */
#ifndef TOYSTORE_CLI_BACKUP_H
#define TOYSTORE_CLI_BACKUP_H

#include "cli/cli.h"

int backup_command(struct cli *cli);
int restore_command(struct cli *cli);

#endif
