/* chunk_refs: counts the references from a file's published version to each of its chunks, in the
 * file record and its extent pages, including overridden extents. A chunk without references can be
 * deleted. */
#ifndef TOYSTORE_FS_CHUNKS_CHUNK_REFS_H
#define TOYSTORE_FS_CHUNKS_CHUNK_REFS_H

#include "chunks/extent_map.h"

struct chunk_ref_slot {
    struct toystore_op chunk; /* none: a free slot */
    uint32_t times;
};

struct chunk_refs {
    struct chunk_ref_slot *places; /* a hash table */
    size_t capacity, used;         /* `used` includes chunks whose count is 0 */
    bool counted;
};

void chunk_refs_free(struct chunk_refs *named);
bool chunk_refs_has(const struct chunk_refs *named, const struct toystore_op *chunk);
/* Counts the references of `version`, unless they have been counted already. */
void chunk_refs_count(struct chunk_refs *named, const struct extent_map *version);
/* Updates the counts from version `old` to version `now`. Adds the chunks and pages that are no
 * longer used to `gone`, with a reference each. */
void chunk_refs_replace(struct chunk_refs *named, const struct extent_map *old,
                        const struct extent_map *now, struct segments *gone);

#endif
