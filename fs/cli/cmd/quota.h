/* The quotas as a setting of toystore config. */
#ifndef TOYSTORE_CLI_CMD_QUOTA_H
#define TOYSTORE_CLI_CMD_QUOTA_H

#include "cli/cli.h"

#include <jansson.h>

/* Reads all quotas from the cluster. Returns [{"path", "bytes", "files"}], where files 0 means no
 * limit. Returns NULL after printing the cause and setting cli->client.exit_status. */
json_t *quotas_read(struct cli *cli);

#endif
