/* held_pieces: the bytes that a read has collected while it waits for others.
 *
 * The cache of chunks is bounded, and may drop a chunk before the last one of a range has arrived.
 * A read therefore keeps its own piece of each, and never needs a chunk twice. */
#ifndef TOYSTORE_FS_CHUNKS_HELD_PIECES_H
#define TOYSTORE_FS_CHUNKS_HELD_PIECES_H

#include "fs/core/chunks/segments.h"

#include "base/map.h"

/* Zeroed, it holds nothing. */
struct held_pieces {
    struct map by_place; /* in a segment */
};

/* Returns the piece's bytes, from its segment or from `held`, or NULL if neither has them. */
uint8_t *held_pieces_find(const struct held_pieces *held, const struct extent *piece);

/* Fetches the stored segment of `piece` if needed, and keeps the piece's bytes. Calls `done` once,
 * like segment_fetch(). `held` must live until then. */
void held_pieces_add(struct fs *fs, struct held_pieces *held, const struct extent *piece,
                     void (*done)(void *arg, int error), void *arg);

void held_pieces_free(struct held_pieces *held);

#endif
