/* data_directory_rollback_status: determines from the other members whether this node's data
 * directory is current or was rolled back. The body store needs that before it frees anything that
 * its index does not know (protocol/chunks.md#bodies-after-a-rollback). */
#ifndef TOYSTORE_CORE_DATA_DIRECTORY_ROLLBACK_STATUS_H
#define TOYSTORE_CORE_DATA_DIRECTORY_ROLLBACK_STATUS_H

#include "core/state/chunk_body_types.h"

struct core;

/* Returns whether the other members have confirmed that this node's data directory is current, or
 * shown that it was rolled back. Changes nothing. Its cost grows with the number of partitions. */
enum index_standing index_standing(struct core *core);

#endif
