/* status: the text form of a node's status report, which `toystore collect` prints too. */
#ifndef TOYSTORE_FS_CLI_CMD_STATUS_H
#define TOYSTORE_FS_CLI_CMD_STATUS_H

struct status_report;

/* Prints a node's status report as text. As a side effect, deletes the JSON-only fields from the
 * JSON that `status` was decoded from. */
void status_render(struct status_report *status);

#endif
