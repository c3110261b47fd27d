/* Repairs the names of files after a check: gives unreachable files and directories a name in
 * lost+found, and corrects wrong link counts. It deletes nothing. */
#ifndef TOYSTORE_CLI_CMD_LOST_FOUND_H
#define TOYSTORE_CLI_CMD_LOST_FOUND_H

#include "cli/cli.h"
#include "client/health/consistency_check_rpc.h"
#include "tree/paths.h"

/* Links the unreachable files of a check's `report` into lost+found, and corrects link counts.
 * Returns the number of findings acted on, after which the report is out of date. Prints each
 * repair and each failure to standard error. */
size_t lost_found_repair(struct cli *cli, const struct check_report *report);

/* Returns true if the check has found that the path is a second name of a directory. */
bool finding_is_extra_name(const struct check_finding *finding);

#endif
