/* unrecorded_losses: asks the members for losses that the cluster's record does not have yet
 * (protocol/losses.md#recording-a-loss). Read the record afterwards, so that a loss that is
 * delivered meanwhile is seen. */
#ifndef TOYSTORE_FS_CLIENT_LOSSES_UNRECORDED_LOSSES_H
#define TOYSTORE_FS_CLIENT_LOSSES_UNRECORDED_LOSSES_H

#include "client/connection/remote.h"

/* Whether a member knows of a data loss that is not recorded yet, by ascending certainty. */
enum pending_state {
    PENDING_NONE,
    PENDING_POSSIBLE, /* a storage node that is up does not answer, or is examining a finding */
    PENDING_CERTAIN
};

enum { PENDING_TEXT_SIZE = 160 };

/* Asks members for unrecorded data losses. Unless PENDING_NONE, `ret_cause` names the member. */
enum pending_state loss_pending_ask(struct remote *remote, char ret_cause[PENDING_TEXT_SIZE]);

/* Returns true if a storage node is still examining suspected data losses, or has yet to learn that
 * they are acknowledged. */
bool loss_pending_is_unsettled(struct remote *remote);

/* Returns true if a storage node is searching for the files that a power cut has left
 * incomplete. */
bool loss_pending_awaits_torn(struct remote *remote);

#endif
