/* status: the text form of a node's status report, which `toystore collect` prints too. */
#ifndef TOYSTORE_FS_CLI_CMD_STATUS_H
#define TOYSTORE_FS_CLI_CMD_STATUS_H

struct status_report;

/* Prints a decoded report, and deletes the fields that are in JSON only from its source. */
void status_render(struct status_report *status);

#endif
