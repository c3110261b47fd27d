/* pack_small_writes: copies small in-memory pieces into chunks in file order, so that a sequential
 * reader needs few chunks at a time. */
#ifndef TOYSTORE_FS_CORE_CONTENT_PACK_SMALL_WRITES_H
#define TOYSTORE_FS_CORE_CONTENT_PACK_SMALL_WRITES_H

#include "fs/core/content/open_file_content.h"

struct pack {
    struct content *content;
    /* bytes of small writes still to be packed; determines the size of the next chunk */
    size_t bytes;
    bool durable; /* store the chunks durably */
    struct segment *open;
};

/* Moves the extent's bytes into the chunk that `pack` is filling, and uploads that chunk when it is
 * full. */
void pack_add(struct pack *pack, struct extent *extent);
void pack_end(struct pack *pack);

/* ---- data written since the last publication ---- */

/* Offers a full segment of written data for repacking in file order. Returns true if it stays in
 * memory, to be repacked with others. */
bool pack_later(struct content *content, struct segment *segment);
/* Resets the repacking of small writes into chunks when a publication begins, because the
 * publication packs that data itself. */
void pack_frozen(struct content *content);

#endif
