/* pool_restore: rebuilds a pool in another process, so that its handles stay valid, and its stale
 * handles stay stale. pool.c implements it. */
#ifndef TOYSTORE_POOL_RESTORE_H
#define TOYSTORE_POOL_RESTORE_H

#include "base/pool.h"

/* Gives a pool that has never been used its slots, with the `generations` of the original. Returns
 * false, and changes nothing, if no such pool can have them. */
bool pool_restore_begin(struct pool *pool, const uint32_t *generations, size_t capacity);
/* Creates the zeroed object of `handle`. Returns NULL if the handle is stale or taken. */
void *pool_restore_object(struct pool *pool, pool_handle handle);
/* Makes the other slots available. Call it before the next pool_new() or pool_delete(). */
void pool_restore_end(struct pool *pool);

#endif
