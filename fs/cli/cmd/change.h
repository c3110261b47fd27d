/* change: the commands that change a cluster's layout: leave, join, remove, replace, config copies.
 * Each returns the exit status of toystore(1). */
#ifndef TOYSTORE_FS_CHANGE_H
#define TOYSTORE_FS_CHANGE_H

#include "client/connection/remote.h"

struct change_options {
    bool force, accept_loss, no_wait;
    bool verbose; /* status: all that is known, on a terminal too */
    bool wait;    /* status: until all is well, wait_s at most */
    unsigned wait_s;
};

/* Makes a node that has left a storing member again. */
int change_join(struct remote *remote, const char *node, const struct change_options *options);
int change_leave(struct remote *remote, const char *node, const struct change_options *options);
int change_remove(struct remote *remote, const char *node, const char *member,
                  const struct change_options *options);
/* Another number of copies of each key. */
int change_copies(struct remote *remote, const char *node, const char *copies,
                  const struct change_options *options);
/* Waits until the newcomer is in the ring, then removes the member. */
int change_replace(struct remote *remote, const char *node, const char *member,
                   const char *newcomer, const struct change_options *options);

#endif
