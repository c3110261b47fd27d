/* unneeded_missing_chunks: decides which of the chunks that the filler cannot fetch are not needed.
 * A writer that fails leaves too few shards of a chunk, or heads without a body. Such a chunk is no
 * loss, does not lower the fault tolerance, and does not block a rebalance
 * (protocol/orphaned-chunks.md#incomplete-chunks). */
#ifndef TOYSTORE_CORE_REPAIR_UNNEEDED_MISSING_CHUNKS_H
#define TOYSTORE_CORE_REPAIR_UNNEEDED_MISSING_CHUNKS_H

#include "core/state/state.h"

/* Why the data of a chunk could not be fetched. */
enum unfetched_cause {
    UNFETCHED_NOWHERE, /* every storage node has answered, and none could supply it */
    /* All nodes have answered, but one has a shard that it cannot read now. */
    UNFETCHED_ABSENT_DISK,
    UNFETCHED_UNANSWERED
};

enum chunk_need {
    CHUNK_NEEDED,      /* a file, a snapshot or an open file uses the chunk, or that is not known */
    CHUNK_UNPUBLISHED, /* the chunk is unused, but its writer may still complete and publish it */
    /* The chunk's writer has ended, but perhaps after the fetch; fetch once more. */
    CHUNK_ABANDONING,
    CHUNK_ABANDONED
};

struct unfetched {
    struct blob *key;
    enum unfetched_cause cause;
    bool is_deleted; /* true if the chunk is deleted, and kept only for snapshots */
    enum chunk_need need;
};

struct orphans *orphans_new(void);
void orphans_free(struct orphans *orphans);

/* Queues an unfetchable chunk for orphans_examine(), which decides whether it is needed, and takes
 * a reference to its key. Returns false if the chunk cannot be examined: there are too many, or an
 * older member cannot be asked for open files. */
bool orphans_add(struct core *core, const struct unfetched *chunk);

/* Receives the chunks from orphans_add(), each with its `need` set. The array is borrowed. */
typedef void orphans_done_fn(struct core *core, const struct unfetched *chunks, size_t count);
/* Decides which of the chunks from orphans_add() are needed. Call it at the end of every pass that
 * fetches missing chunks. Returns false if no chunk was added. Otherwise it calls `done` exactly
 * once, never before it returns. */
bool orphans_examine(struct core *core, orphans_done_fn *done);

#endif
