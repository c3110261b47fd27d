/* reduced_redundancy_notice: reports to the file layer when new chunks get fewer copies than usual.
 */
#ifndef TOYSTORE_FS_EMBED_REDUCED_REDUNDANCY_NOTICE_H
#define TOYSTORE_FS_EMBED_REDUCED_REDUNDANCY_NOTICE_H

#include <stdbool.h>

struct toystore;

/* Returns true if new chunks get fewer copies than usual, because the cluster uses witnesses and a
 * data node is unreachable. Thread-safe. */
bool node_is_degraded(struct toystore *node);

#endif
