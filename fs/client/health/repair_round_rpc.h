/* Begins or closes a cluster repair round, which outlasts the command that starts it
 * (protocol/checks.md#continuing-a-repair). */
#ifndef TOYSTORE_FS_CLIENT_HEALTH_REPAIR_ROUND_RPC_H
#define TOYSTORE_FS_CLIENT_HEALTH_REPAIR_ROUND_RPC_H

#include "client/connection/remote.h"
#include "wire/messages.h"

/* Sends the node `action` for a repair round (one run of `toystore repair` over the cluster), and
 * sets *ret_text to its JSON report or error message. Returns false if the connection is lost. A
 * node of an older release always begins a new round, except that with ROUND_CLOSE it only
 * reports. */
bool round_call(struct remote *remote, enum round_action action, enum toystore_status *ret_status,
                char **ret_text);

#endif
