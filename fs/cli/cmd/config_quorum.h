/* config_quorum: the setting quorum of `toystore config`. */
#ifndef TOYSTORE_FS_CLI_CMD_CONFIG_QUORUM_H
#define TOYSTORE_FS_CLI_CMD_CONFIG_QUORUM_H

#include "cli/cli.h"

#include <jansson.h>

/* Returns the quorum setting that the node applies, as JSON, or NULL after printing the cause. This
 * works without a quorum. */
json_t *config_quorum_read(struct cli *cli);
/* Changes the cluster's quorum setting to `word`, and returns the exit status. */
int config_quorum_change(struct cli *cli, const char *word);

#endif
