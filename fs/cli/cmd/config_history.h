/* The settings of `toystore config` that concern snapshots. */
#ifndef TOYSTORE_CLI_CMD_CONFIG_HISTORY_H
#define TOYSTORE_CLI_CMD_CONFIG_HISTORY_H

#include "cli/cli.h"

#include <jansson.h>

/* Each pair implements one setting of `toystore config`: history, retention or history-limit. The
 * first function returns the current value as JSON, or NULL. The second sets it from `word`, and
 * returns the exit status. */
json_t *config_history_read(struct cli *cli);
int config_history_change(struct cli *cli, const char *word);
json_t *config_retention_read(struct cli *cli);
int config_retention_change(struct cli *cli, const char *word);
json_t *config_limit_read(struct cli *cli);
int config_limit_change(struct cli *cli, const char *word);

#endif
