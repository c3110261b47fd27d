/* shared_chunk_bodies: lets several keys have one body (BODY_SHARE), on top of either body store.
 * That store knows a shared body only under its origin's key. This layer translates the other keys,
 * and holds back the removal of the body until the last key is gone. All its reads see only what
 * has been written to the store, so the caller writes a translated batch before it translates the
 * next. */
#ifndef TOYSTORE_IO_DISKS_SHARED_CHUNK_BODIES_H
#define TOYSTORE_IO_DISKS_SHARED_CHUNK_BODIES_H

#include <toystore/store.h>

#include "core/state/event.h"

struct sharing {
    struct toystore_store *store;
    enum toystore_space space; /* key space that holds the rows about shared bodies */
    bool in_use;               /* false if the store has no rows about shared bodies */
};

void sharing_open(struct sharing *sharing, struct toystore_store *store, enum toystore_space space);

/* Returns the key under which the body store has the body of `key`. Returns NULL if a shared body
 * is stored under `key`, but that key has been removed while others still use the body. */
struct blob *sharing_resolve(const struct sharing *sharing, struct slice key);

/* Returns the key of a chunk that uses the body stored under the key `stored`. Prefers a chunk that
 * has not been deleted, because the loss of a chunk that only snapshots keep is not reported. */
struct blob *sharing_holder(const struct sharing *sharing, struct slice stored);

/* Returns true if the change concerns a shared body. */
bool sharing_concerns(const struct sharing *sharing, const struct body_change *change);

/* Rewrites the batch's body change for the body store, which knows a shared body under one key
 * only, and adds the rows that track the sharing. `origin_is_stored`: for BODY_SHARE, whether the
 * body store has anything for the key whose body is to be shared. */
void sharing_translate(struct sharing *sharing, struct batch *batch, bool origin_is_stored);

/* Returns true if other keys share the body that is stored under the key `origin`. */
bool sharing_is_origin(const struct sharing *sharing, struct slice origin);

/* Returns the number of keys that use the body stored under the key `origin`, or UINT32_MAX if that
 * is unknown. */
uint32_t sharing_count_keys(const struct sharing *sharing, struct slice origin);

/* Adds the rows which say that `key` shares the body stored under the key `origin`.
 * `origin_has_head`: this node has the chunk record of `origin` itself. */
void sharing_add(struct sharing *sharing, struct batch *rows, struct slice key, struct slice origin,
                 bool origin_has_head);

#endif
