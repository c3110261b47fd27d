/* The list of quotas, for `toystore config`. */
#ifndef TOYSTORE_CLI_QUOTA_H
#define TOYSTORE_CLI_QUOTA_H

#include "cli/cli.h"

#include <jansson.h>

/* [{"path", "bytes", "files"}]; files 0: any number. NULL: cli->exit_status says why not. */
json_t *quotas_read(struct cli *cli);

#endif
