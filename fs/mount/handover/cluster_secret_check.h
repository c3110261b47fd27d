/* cluster_secret_check: finds out whether the cluster would admit a process that starts now with a
 * secret file. The running worker cannot infer that from its own connections, which are older than
 * the file. */
#ifndef TOYSTORE_FS_MOUNT_HANDOVER_CLUSTER_SECRET_CHECK_H
#define TOYSTORE_FS_MOUNT_HANDOVER_CLUSTER_SECRET_CHECK_H

#include "mount/handover/saved_mount_state.h"

enum secret_verdict { SECRET_ACCEPTED, SECRET_REFUSED, SECRET_UNANSWERED };

/* Tries the secret in `file` on a new connection to each of the member's seeds. NULL stands for the
 * default file, if that is readable. Blocks for a few seconds at most. Unless the result is
 * SECRET_ACCEPTED, `reason` has a message. */
enum secret_verdict secret_probe(const char *file, const struct handover_member *member,
                                 char *reason, size_t reason_size);

#endif
