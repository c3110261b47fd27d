/* config_backup_intervals: the settings backup-interval and mirror-interval of `toystore config`.
 */
#ifndef TOYSTORE_FS_CLI_CMD_CONFIG_BACKUP_INTERVALS_H
#define TOYSTORE_FS_CLI_CMD_CONFIG_BACKUP_INTERVALS_H

#include "cli/cli.h"

#include <jansson.h>

/* Returns the expected interval between backups as a JSON string; or NULL after printing the cause
 * and setting cli->client.exit_status. config_mirror_interval_read() does so for mirror runs. */
json_t *config_backup_interval_read(struct cli *cli);
json_t *config_mirror_interval_read(struct cli *cli);

/* Set the expected interval between backups, or mirror runs, from `word`, and return the exit
 * status. "none" also removes the recorded failure of the backup or mirror. */
int config_backup_interval_change(struct cli *cli, const char *word);
int config_mirror_interval_change(struct cli *cli, const char *word);

#endif
