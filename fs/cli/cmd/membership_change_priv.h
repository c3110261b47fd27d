/* Steps of a membership change that change.c and replace_node.c share. An int result is an exit
 * status. */
#ifndef TOYSTORE_FS_CLI_CMD_MEMBERSHIP_CHANGE_PRIV_H
#define TOYSTORE_FS_CLI_CMD_MEMBERSHIP_CHANGE_PRIV_H

#include "cli/cmd/change.h"

/* Prints that the connection to `node` has failed, and returns the exit status. */
int change_lost_node(const char *node, const struct remote *remote);
/* Prints that nothing was changed because `node` cannot report `fact`. Returns EXIT_NO_QUORUM. */
int change_cannot_check(const struct remote *remote, const char *node, const char *fact);
/* Returns the exit status for a cluster layout change that has failed with `status`. */
int change_exit_of(enum toystore_status status);

/* Sends the layout change `what` ("join", "leave", "remove" or "copies") to `node`, prints the
 * answer, and records both in the cluster's change log. Returns an exit status. */
int change_request(struct remote *remote, const char *node, const char *what, const char *member,
                   const struct change_options *options);
/* Waits for the rebalance after removing `member`, unless --no-wait. Returns an exit status. */
int change_finish_removal(struct remote *remote, const char *node, const char *member,
                          const struct change_options *options);

#endif
