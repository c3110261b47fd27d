/* index_counter_rebuild: reads an index in the background to rebuild its in-memory counts, while
 * the node goes on writing that index (protocol/anti-entropy.md#starting).
 *
 * Each row is counted once, as it stands when the recount passes it. From then on the owner of the
 * index follows the row's changes itself. A scan may or may not see the writes that overlap with
 * it, so the owner also notes each write here, and the note overrides the scan. */
#ifndef TOYSTORE_CORE_REPLICA_INDEX_COUNTER_REBUILD_H
#define TOYSTORE_CORE_REPLICA_INDEX_COUNTER_REBUILD_H

#include "core/state/state.h"

typedef void recount_done_fn(struct core *core);

enum recount_id { RECOUNT_TREES, RECOUNT_TOMBSTONES, RECOUNT_RETAINED, RECOUNT_IDS };

struct recount_index {
    enum recount_id id;
    enum toystore_space space;
    void (*count)(struct core *core, struct slice row, struct slice value);
    /* Called after each page, and must call recount_read() or recount_end(). If it is NULL, the
     * recount reads to the end of its range. */
    void (*on_page)(struct core *core);
    /* Optional. Returns true if the scan only verifies counts that are already in use. */
    bool (*only_verifies)(const struct core *core);
};

/* A background scan that rebuilds the in-memory counts of an index. Zeroed, it is not running. */
struct recount {
    const struct recount_index *index;
    struct blob *next, *end; /* range of rows left to scan; both NULL after the last page */
    /* Row -> its value from a concurrent write, which overrides the scan. */
    struct map notes;
    recount_done_fn *on_first_page;
    struct pace_step step;
    struct timer pause;
};

struct recount *recount_of(const struct core *core, enum recount_id id);

/* Sets up a background scan of `index`. `on_first_page` may be NULL. Writes that are already in
 * progress are not tracked, so they must end before the first recount_read(). */
void recount_begin(struct core *core, const struct recount_index *index,
                   recount_done_fn *on_first_page);
/* Sets an index scan's key range; call it between two reads. An empty `end` means no bound. */
void recount_seek(struct recount *recount, struct slice from, struct slice end);
/* Schedules the next batch of rows of a background index scan. A read error stops the node, unless
 * the recount only verifies: it then repeats the read after a pause. */
void recount_read(struct core *core, struct recount *recount, enum pace_priority priority);
/* Starts a background scan that counts all rows with `prefix`, and reads its first page. */
void recount_prefix(struct core *core, const struct recount_index *index, const char *prefix,
                    recount_done_fn *on_first_page);
/* Ends the index scan and frees its memory. May also be called while the core is being freed. */
void recount_end(struct recount *recount);

bool recount_is_running(const struct core *core, enum recount_id id);

/* Records that an operation on `key` sets `row` to `value`, or removes it if `value` is NULL. Call
 * it again to undo a failed write. Returns true if the scan has already counted the row. */
bool recount_note(struct recount *recount, struct slice key, struct slice row,
                  const struct buf *value);

#endif
