/* pack_small_writes: copies small in-memory pieces into chunks in file order, so that a sequential
 * reader needs few chunks at a time. */
#ifndef TOYSTORE_FS_CORE_CONTENT_PACK_SMALL_WRITES_H
#define TOYSTORE_FS_CORE_CONTENT_PACK_SMALL_WRITES_H

#include "fs/core/content/content.h"

struct pack {
    struct content *content;
    size_t bytes; /* bytes that pack_add() has yet to receive */
    bool durable; /* store the chunks durably */
    struct segment *open;
};

/* Moves the extent's bytes into the open chunk, and uploads that chunk when it is full. */
void pack_add(struct pack *pack, struct extent *extent);
void pack_end(struct pack *pack);

/* ---- data written since the last publication ---- */

/* Offers a full segment of written data for repacking in file order. Returns true if it stays in
 * memory, to be repacked with others. */
bool pack_later(struct content *content, struct segment *segment);
/* Resets the packing state when a publication begins, because the publication packs the data
 * itself. */
void pack_frozen(struct content *content);

#endif
