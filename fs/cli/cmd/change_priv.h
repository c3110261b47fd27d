/* change_priv: the steps of change.c that replace.c uses too. An int result is an exit status. */
#ifndef TOYSTORE_FS_CHANGE_PRIV_H
#define TOYSTORE_FS_CHANGE_PRIV_H

#include "cli/cmd/change.h"

/* Prints that the connection to `node` has failed. */
int change_lost_node(const char *node, const struct remote *remote);
/* Prints that a guard cannot find out `fact`, and therefore refuses. */
int change_cannot_check(const struct remote *remote, const char *node, const char *fact);
/* Returns the exit status for a change that was answered with `status`, which is not OK. */
int change_exit_of(enum toystore_status status);

/* Asks for the change `what`, prints the answer, and adds both to the log of changes. */
int change_request(struct remote *remote, const char *node, const char *what, const char *member,
                   const struct change_options *options);
/* Follows an accepted removal to its end, unless --no-wait is given. */
int change_finish_removal(struct remote *remote, const char *node, const char *member,
                          const struct change_options *options);

#endif
