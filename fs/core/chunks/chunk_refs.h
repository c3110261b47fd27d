/* chunk_refs: counts the references from a file's published version to each of its chunks, in the
 * file record and its extent pages, including overridden extents. A chunk without references can be
 * deleted, and one with few referenced bytes can be rewritten (chunks/compaction.h). */
#ifndef TOYSTORE_FS_CHUNKS_CHUNK_REFS_H
#define TOYSTORE_FS_CHUNKS_CHUNK_REFS_H

#include "fs/core/chunks/extent_map.h"

struct file_range {
    uint64_t offset, end;
};

struct chunk_ref_slot {
    struct toystore_op chunk; /* none: a free slot */
    uint32_t times;
    uint32_t size;       /* of the chunk */
    uint32_t referenced; /* sum of the sizes of its extents */
    uint32_t generation; /* of the first version that uses it */
    /* Its extents in that version. Later versions can only shorten and remove extents, except if
     * the chunk was filled while that version was being published. */
    struct file_range *ranges;
    uint32_t range_count;
};

struct chunk_refs {
    struct chunk_ref_slot *places; /* a hash table */
    size_t capacity, used;         /* `used` includes chunks whose count is 0 */
    uint64_t allocated;            /* sum of the sizes of the referenced chunks */
    uint32_t generation;           /* number of versions counted; 0: none yet */
};

void chunk_refs_free(struct chunk_refs *named);
bool chunk_refs_has(const struct chunk_refs *named, const struct toystore_op *chunk);
/* Initializes the per-chunk reference counts from the extents of `version`. Does nothing if they
 * are already initialized. */
void chunk_refs_count(struct chunk_refs *named, const struct extent_map *version);
/* Updates the counts from version `old` to version `now`. Adds the chunks and pages that are no
 * longer used to `unused`, with a reference each. */
void chunk_refs_replace(struct chunk_refs *named, const struct extent_map *old,
                        const struct extent_map *now, struct segments *unused);

struct sparse_chunk {
    const struct chunk_ref_slot *slot; /* valid until the counts change */
    uint32_t live;                     /* its bytes that the file shows */
};

/* Finds chunks of the counted `version` that are less than half live, the emptiest first. Examines
 * `slots` slots of the table, starting at any number `first`. Returns the length of `*ret`, which
 * the caller frees. */
size_t chunk_refs_sparse(struct chunk_refs *named, const struct extent_map *version, size_t first,
                         size_t slots, struct sparse_chunk **ret);

#endif
