/* rollback_detection: lets a node learn from its peers that its data directory was rolled back
 * (protocol/rollbacks.md#progress-counters).
 *
 * A storage node stores two counters, which advance with its writes and every few seconds. Its
 * datagrams carry them, every member remembers the highest, and each Hello reports them back. If a
 * member remembers more than the directory has, the hook `outdated` runs before any other request
 * of that connection is served. */
#ifndef TOYSTORE_CORE_MEMBERS_ROLLBACK_DETECTION_H
#define TOYSTORE_CORE_MEMBERS_ROLLBACK_DETECTION_H

#include "core/state/state.h"

#define META_PROGRESS "progress" /* metadata key: the write counters of this node and its peers */
#define META_STARTS   "starts"   /* metadata key: the final write counters of each earlier run */

struct progress_state *progress_new(void);
void progress_free(struct progress_state *state);
/* Loads the write counters that reveal rollbacks (META_PROGRESS, META_STARTS). Load the members
 * first. Skips malformed data, which can only cause a needless recovery. */
void progress_restore(struct core *core, struct slice key, struct slice value);

/* Records this process run (from identity_new_start()) in `batch`, which must be durable before any
 * message is sent. `lost_unsynced`: the previous run may have lost unsynced commits. */
void progress_new_start(struct core *core, bool lost_unsynced, struct batch *batch);
/* Starts the periodic advance of the counters by which peers detect a rollback of this node. */
void progress_start(struct core *core);
/* Adds this node's and its peers' write counters, which reveal rollbacks, to `batch`. */
void progress_put(const struct core *core, struct batch *batch);
/* Schedules an advance of the write counters that reveal rollbacks. Call it before each data commit
 * (`durable`: with fsync). Returns that commit's callback, which then runs `resume`. */
struct resume progress_on_write(struct core *core, bool durable, struct resume resume);

/* Returns true if both start ids are of one process, which takes a new id after a clock jump. */
bool progress_is_one_process(uint64_t start, uint64_t other);

/* Returns this node's stored write counters, by which peers detect rollbacks; zero for a client. */
struct node_progress progress_own(const struct core *core);
/* Returns a member's write counters, which reveal rollbacks, as this node remembers them; all zero
 * if it has none. */
struct node_progress progress_of(const struct core *core, node_id id);

/* Records the write counters `theirs` that a member has sent. `confirmed` has the earlier counters
 * that the same message confirms, or zeros. Returns true if `theirs` do not continue the remembered
 * ones, and the caller should send the member a Hello to check for a rollback. */
bool progress_hear(struct core *core, node_id from, struct node_progress theirs,
                   struct node_progress confirmed);
/* Checks for a rollback, given the write counters that the peer `from` (newest layout: `layout`)
 * remembers of this node. Returns true if the data directory has reached them, or has durably
 * recorded its rollback. Otherwise calls core->hooks->outdated. */
bool progress_hear_of_self(struct core *core, node_id from, struct node_progress remembered,
                           uint32_t layout);
/* Returns true if the write counters `progress` reveal no unrecorded rollback of this node. */
bool progress_has_reached(const struct core *core, struct node_progress progress);
/* Returns true if this node's data directory was rolled back to before the write counters
 * `progress`, and they are higher than those of any rollback that it has already detected. */
bool progress_is_unrecovered(const struct core *core, struct node_progress progress);
/* Copies the final write counters of up to `max` of this node's latest process runs, and returns
 * their number. *ret_forgotten_syncs is the highest `syncs` of all older runs. */
size_t progress_last_starts(const struct core *core, struct node_progress *ret, size_t max,
                            uint64_t *ret_forgotten_syncs);
/* Returns true if a member has confirmed this node's write counters, and none has shown a
 * rollback. */
bool progress_is_confirmed(const struct core *core);
/* Returns true if a member has shown that this process started on a rolled-back data directory. */
bool progress_is_behind(const struct core *core);
/* Returns true if this process has checked for its own rollback against member `id`'s counters. */
bool progress_is_compared(const struct core *core, node_id id);
/* Returns true if this node's last detected rollback lost writes of the process run `start`. */
bool progress_was_behind(const struct core *core, uint64_t start);

#endif
