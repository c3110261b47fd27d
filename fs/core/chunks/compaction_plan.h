/* compaction_plan: chooses the extents that a compaction (chunks/compaction.h) copies.
 *
 * A publication may spend twice the cost of its writes and holes, plus 2 MiB. The cost of an extent
 * is its size plus 1 KiB. Each sparse chunk frees more than half of its size, and each write adds
 * at most two extents, so that keeps up with any rate of overwrites, whatever the size of the file.
 */
#ifndef TOYSTORE_FS_CHUNKS_COMPACTION_PLAN_H
#define TOYSTORE_FS_CHUNKS_COMPACTION_PLAN_H

#include "fs/core/chunks/compaction.h"

struct compaction_plan {
    struct fs *fs;
    uint64_t budget, spent;
    /* number of extents examined so far in the search for mostly unused chunks */
    uint64_t searched;
    bool is_space_done; /* true if a further search for mostly unused chunks would find nothing */
};

/* Returns how many bytes compaction may copy while the file is published; 0 if none is needed. */
uint64_t compaction_budget(const struct fs *fs, const struct compaction_input *input);
/* Plans the next round of a file's compaction. FIND_FOUND: appends the extents to copy to the empty
 * `ret`; there may be none, if map_merge() frees space by itself. FIND_UNKNOWN: fetch the pages
 * that `hold` lacks, and retry. Changes nothing in `map` but its compaction offset. */
enum find_result compaction_plan_round(struct compaction_plan *plan, struct extent_map *map,
                                       struct page_hold *hold, struct extents *ret);

#endif
