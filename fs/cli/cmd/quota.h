/* Reads and changes the list of quotas. */
#ifndef TOYSTORE_CLI_CMD_QUOTA_H
#define TOYSTORE_CLI_CMD_QUOTA_H

#include "cli/cli.h"
#include "wire/messages.h"

#include <jansson.h>

/* Reads all quotas from the cluster. Returns [{"path", "bytes", "files"}], where files 0 means no
 * limit. Returns NULL after printing the cause and setting cli->client.exit_status. */
json_t *quotas_read(struct cli *cli);

/* Calls `each` for every quota. Fails like quotas_read(). */
bool quotas_each(struct cli *cli, void (*each)(void *arg, const struct quota_item *item),
                 void *arg);
/* Sets the directory's quota, or with 0 `bytes` removes it. Returns an exit status. */
int quota_change(struct cli *cli, const char *path, uint64_t bytes, uint64_t files);

#endif
