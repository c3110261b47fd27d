/* embedded_store_backend: the file layer's backend on the node that is embedded in this process. */
#ifndef TOYSTORE_FS_EMBED_EMBEDDED_STORE_BACKEND_H
#define TOYSTORE_FS_EMBED_EMBEDDED_STORE_BACKEND_H

#include "fs/core/store/store_interface.h"

/* Returns a backend that passes requests and timers to the embedded node *node. It keeps the
 * pointer `node`. The caller sets *node to NULL once the node, and with it its timers, is freed. */
struct store_face backend_node(struct toystore **node);

#endif
