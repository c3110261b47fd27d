/* Begins or closes a round of repair that outlasts its command (PROTOCOL 19, "Checkpoints"). */
#ifndef TOYSTORE_FS_CLIENT_ROUND_CALL_H
#define TOYSTORE_FS_CLIENT_ROUND_CALL_H

#include "client/connection/remote.h"
#include "wire/messages.h"

/* Like remote_round(). An older node begins a new round, or with ROUND_CLOSE only reports. */
bool round_call(struct remote *remote, enum round_action action, enum toystore_status *ret_status,
                char **ret_text);

#endif
