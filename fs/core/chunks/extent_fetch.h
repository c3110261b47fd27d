/* extent_fetch: fetches the bytes of many extents, and keeps them until all have arrived.
 *
 * The cache of chunks is bounded, and may drop a chunk before the last one of a range has arrived.
 * A read therefore keeps its own piece of each, and never needs a chunk twice. Where it needs
 * little of a chunk, it fetches only that part. */
#ifndef TOYSTORE_FS_CORE_CHUNKS_EXTENT_FETCH_H
#define TOYSTORE_FS_CORE_CHUNKS_EXTENT_FETCH_H

#include "fs/core/chunks/segments.h"

#include "base/map.h"

/* The chunk ranges that one read has fetched so far. Starts zeroed. */
struct held_pieces {
    struct map by_place; /* fetched data: position in a chunk -> struct blob */
    size_t pending;      /* requests in flight for held_pieces_fetch() */
    int error;
    waitq_fn *done;
    void *arg;
};

/* The expected access pattern, which decides whether whole chunks or only ranges are fetched. */
enum piece_access {
    ACCESS_ALL,   /* the whole file will be read, so every chunk is fetched whole */
    ACCESS_SMALL, /* a small file that stays in the cache: small chunks are fetched whole */
    /* the file fits in the cache: a chunk is fetched whole after several partial reads */
    ACCESS_CACHEABLE,
    ACCESS_SPARING /* the file is too large to cache, so small reads fetch only parts of chunks */
};

struct piece_request {
    const struct extent *pieces; /* the extents to fetch, all in stored chunks */
    size_t count;
    enum piece_access access;
    bool is_random; /* true for a small read with no reason to expect the neighbouring bytes next */
    /* cache for the bytes that are read ahead within a chunk; NULL: no read-ahead */
    struct page_cache *parts;
};

/* Returns true if a read of `bytes` bytes of the chunk justifies fetching all of it. */
bool piece_is_large(const struct segment *chunk, uint64_t bytes);
/* Returns the data of the extent `piece`, from its segment or `held`; NULL if not in memory. */
uint8_t *held_pieces_find(const struct held_pieces *held, const struct extent *piece);
/* Fetches the requested extents that `held` lacks into it. Calls `done` once, possibly before
 * returning, with an error of segment_fetch() if any has failed. `held` must live until then. */
void held_pieces_fetch(struct fs *fs, struct held_pieces *held, struct piece_request request,
                       waitq_fn *done, void *arg);
void held_pieces_free(struct held_pieces *held);

#endif
