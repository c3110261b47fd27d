/* server_request_counters: lets the servers in a node's process count their requests for `toystore
 * top`. Call these functions on the node's thread, or before the node runs. */
#ifndef TOYSTORE_FS_EMBED_SERVER_REQUEST_COUNTERS_H
#define TOYSTORE_FS_EMBED_SERVER_REQUEST_COUNTERS_H

#include "core/state/request_load_counters.h"

struct toystore;

/* Declares that this process counts its clients' requests for `toystore top` itself, so that the
 * embedding API does not count them again. `mount_point` is copied, and is NULL unless the process
 * is a mount. */
void node_load_set_server(struct toystore *node, const char *mount_point);
/* Adds a request to the counters of `toystore top`, under its source (`kind`, `name`). Does nothing
 * if `node` is NULL, because it has been freed. */
void node_load_count(struct toystore *node, enum load_kind kind, const char *name,
                     struct load_sample sample);

#endif
