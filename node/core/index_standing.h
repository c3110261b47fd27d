/* index_standing: what the other members know about the age of this node's data directory. The body
 * store needs that before it frees anything that its index does not know (PROTOCOL 8). */
#ifndef TOYSTORE_CORE_INDEX_STANDING_H
#define TOYSTORE_CORE_INDEX_STANDING_H

#include "core/state/body_types.h"

struct core;

/* Returns whether the other members have confirmed that this node's data directory is current, or
 * shown that it was rolled back. Changes nothing. Its cost grows with the number of partitions. */
enum index_standing index_standing(struct core *core);

#endif
