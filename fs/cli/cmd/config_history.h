/* The settings of `toystore config` that concern snapshots. */
#ifndef TOYSTORE_CLI_CMD_CONFIG_HISTORY_H
#define TOYSTORE_CLI_CMD_CONFIG_HISTORY_H

#include "cli/cli.h"

#include <jansson.h>

/* Returns the value of `toystore config history` (snapshots on or off) as JSON, or NULL. */
json_t *config_history_read(struct cli *cli);
/* Sets `toystore config history` from `word`, and returns the exit status. */
int config_history_change(struct cli *cli, const char *word);
/* Like the two functions above, for the settings retention and history-limit. */
json_t *config_retention_read(struct cli *cli);
int config_retention_change(struct cli *cli, const char *word);
json_t *config_limit_read(struct cli *cli);
int config_limit_change(struct cli *cli, const char *word);

#endif
