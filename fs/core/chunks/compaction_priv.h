/* compaction_priv: the state that the planning and the execution of a compaction share. */
#ifndef TOYSTORE_FS_CHUNKS_COMPACTION_PRIV_H
#define TOYSTORE_FS_CHUNKS_COMPACTION_PRIV_H

#include "fs/core/chunks/compaction.h"

/* A live extent of a sparse chunk, and its copy. Both hold a reference to their segment. */
struct relocation {
    struct extent from;
    struct extent to; /* without a segment: not copied */
};

struct compaction {
    struct fs *fs;
    uint8_t state;
    struct toystore_op file;
    struct relocation *items; /* those of one chunk are adjacent */
    size_t count, capacity;
    size_t next;               /* the first item whose chunk was not fetched yet */
    uint64_t uncopied;         /* bytes */
    uint64_t spent;            /* of the budget */
    struct segment *open;      /* the chunk that takes the next copies */
    struct outbox *outbox;     /* not the file's, whose writes must not fail with a copy */
    struct extent_map map;     /* the compacted version */
    struct extent_map *target; /* NULL: no publication is waiting */
    unsigned pending;
    int error; /* final: a compaction that has failed does not run again */
    bool released;
    uint64_t timer;
    waitq_fn *done;
    void *arg;
};

/* Returns how many bytes of sparse chunks a compaction may read for this publication: twice the
 * newly written bytes, plus one batch. Returns 0 if no compaction is needed. */
uint64_t compaction_budget(const struct compaction_input *input);
/* Chooses the sparse chunks to rewrite, reading at most about `budget` bytes. Sets op->map to the
 * target, and appends the extents to copy to op->items. Returns false if the target is to stay as
 * it is. */
bool compaction_plan(struct compaction *op, const struct compaction_input *input, uint64_t budget);
/* Changes the extents of `map` to refer to the compaction's durable copies, wherever they still
 * refer to the bytes that were copied. After a conflict, another mount may have overwritten or
 * moved those bytes. */
void compaction_use_copies(const struct compaction *op, struct extent_map *map);
/* Truncates op->items, the list of extents to copy, to `kept` items, and releases the segments of
 * the others. */
void compaction_drop_items(struct compaction *op, size_t kept);

#endif
