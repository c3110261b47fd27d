/* loss_pending: asks the members for losses that the cluster's record does not have yet
 * (PROTOCOL 18). Read the record afterwards, so that a loss that is delivered meanwhile is seen. */
#ifndef TOYSTORE_FS_CLIENT_LOSS_PENDING_H
#define TOYSTORE_FS_CLIENT_LOSS_PENDING_H

#include "client/remote.h"

/* By ascending certainty that there is such a loss. */
enum pending_state {
    PENDING_NONE,
    PENDING_POSSIBLE, /* a storage node that is up does not answer, or is examining a finding */
    PENDING_CERTAIN
};

enum { PENDING_TEXT_SIZE = 160 };

/* Unless the result is PENDING_NONE, `ret_cause` is a sentence that names the member. */
enum pending_state loss_pending_ask(struct remote *remote, char ret_cause[PENDING_TEXT_SIZE]);

/* Returns true if a storage node is still examining findings, or has yet to learn that their loss
 * is acknowledged. */
bool loss_pending_is_unsettled(struct remote *remote);

#endif
