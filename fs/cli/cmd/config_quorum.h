/* config_quorum: the setting quorum of `toystore config`. */
#ifndef TOYSTORE_FS_CLI_CMD_CONFIG_QUORUM_H
#define TOYSTORE_FS_CLI_CMD_CONFIG_QUORUM_H

#include "cli/cli.h"

#include <jansson.h>

/* Returns the value that the node follows, which needs no quorum, or NULL after printing the
 * cause. */
json_t *config_quorum_read(struct cli *cli);
/* Sets the value to `word`, and returns the exit status. */
int config_quorum_change(struct cli *cli, const char *word);

#endif
