/* object_pool_process_handover: rebuilds a pool in another process, so that its handles stay valid,
 * and its stale handles stay stale. pool.c implements it. */
#ifndef TOYSTORE_BASE_OBJECT_POOL_PROCESS_HANDOVER_H
#define TOYSTORE_BASE_OBJECT_POOL_PROCESS_HANDOVER_H

#include "base/pool.h"

/* Gives an unused pool `capacity` slots, with the generation numbers of the original pool's slots.
 * Returns false, and changes nothing, if these arguments are invalid. */
bool pool_restore_begin(struct pool *pool, const uint32_t *generations, size_t capacity);
/* Creates the zeroed object of `handle`. Returns NULL if the handle is stale or taken. */
void *pool_restore_object(struct pool *pool, pool_handle handle);
/* Frees all slots that were not restored. Call it before the next pool_new() or pool_delete(). */
void pool_restore_end(struct pool *pool);

#endif
