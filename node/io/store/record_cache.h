/* record_cache: an LRU cache of records as they are stored in the database. A put reads the record
 * that it replaces, and a get is often followed by a put or another get. */
#ifndef TOYSTORE_IO_STORE_RECORD_CACHE_H
#define TOYSTORE_IO_STORE_RECORD_CACHE_H

#include <stdatomic.h>

#include "base/list.h"
#include "base/map.h"

enum {
    /* Entries expire so that reads, including those of the scrub, can find bit rot on the disk. */
    RECORD_CACHE_SECONDS = 600,
    RECORD_CACHE_MARKS = 1 << 15,
};

struct record_cache {
    struct map entries;
    struct list order; /* cached records, the least recently used first */
    size_t size;       /* bytes in use, including overhead */
    /* Maximum of `size`; any thread may set it, and the next put applies it. */
    atomic_size_t limit;
    uint64_t now_s;                     /* current time; the caller sets it before each call */
    uint16_t marks[RECORD_CACHE_MARKS]; /* fingerprints of recently read keys, by hash */
};

void record_cache_init(struct record_cache *cache, size_t limit);
void record_cache_clear(struct record_cache *cache);
/* Looks up the key, marks it as recently used, and returns true if it is cached. *ret_value is
 * valid until the next call; its data is NULL if the key is known to be absent. */
bool record_cache_get(struct record_cache *cache, struct slice key, struct slice *ret_value);
/* Caches `value`. NULL data records that the key is absent from the database. */
void record_cache_put(struct record_cache *cache, struct slice key, struct slice value);
void record_cache_drop(struct record_cache *cache, struct slice key);
/* Like record_cache_put(), for a value that was only read. It is cached on its second read, so that
 * a full scan costs nothing and evicts nothing. */
void record_cache_read(struct record_cache *cache, struct slice key, struct slice value);

#endif
