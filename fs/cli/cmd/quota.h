/* The quotas as a setting of toystore config. */
#ifndef TOYSTORE_CLI_CMD_QUOTA_H
#define TOYSTORE_CLI_CMD_QUOTA_H

#include "cli/cli.h"
#include "fs/core/store/json_report_decode.h"

#include <jansson.h>

/* One directory's quota: its path, and its limits in bytes and files. `files` is 0 for no limit. */
#define FIELDS_quota_setting(F)                                                                    \
    F(REQUIRED, BYTES, path) F(REQUIRED, I64, bytes) F(REQUIRED, I64, files)
REPORT_DECLARE(quota_setting)

/* Reads all quotas from the cluster, and returns the JSON of a quota_setting_list. Returns NULL
 * after printing the cause and setting cli->client.exit_status. */
json_t *quotas_read(struct cli *cli);

#endif
