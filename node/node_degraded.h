/* node_degraded: tells the file layer when new chunks get fewer bodies than usual. */
#ifndef TOYSTORE_NODE_DEGRADED_H
#define TOYSTORE_NODE_DEGRADED_H

#include <stdbool.h>

struct toystore;

/* See core_is_degraded(). May be called on any thread. */
bool node_is_degraded(struct toystore *node);

#endif
