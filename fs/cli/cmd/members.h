/* The output of `toystore members`. */
#ifndef TOYSTORE_CLI_CMD_MEMBERS_H
#define TOYSTORE_CLI_CMD_MEMBERS_H

#include <stdbool.h>

struct remote;

/* Prints the cluster's members from `report`, a node's report "members": as a compact table on a
 * terminal, and otherwise with every field. Each member also gets "full_percent" and "fullest",
 * which are null for a client, and for a node that does not answer or is too old. Returns false,
 * and prints nothing, if `report` is malformed. */
bool members_print(struct remote *remote, const char *report, bool as_json);

#endif
