/* rollback_fork_detection: detects that a storage node has served from a data directory that was
 * rolled back, so that two histories of its partitions exist (protocol/forks.md#finding-a-fork).
 *
 * Each member keeps, for every storage node, the list of starts that led to the state which it
 * remembers, and each Hello and its reply carry those lists. The hook `forked` runs if
 *
 * - a member remembers a lost state of this node, and lacks a start in which this node has written;
 * - a storage node says that of itself; or
 * - two storage nodes remember states of a third, and neither state leads to the other.
 *
 * The last two find the fork even if the node that was set back never returns. */
#ifndef TOYSTORE_CORE_MEMBERS_ROLLBACK_FORK_DETECTION_H
#define TOYSTORE_CORE_MEMBERS_ROLLBACK_FORK_DETECTION_H

#include "core/state/state.h"
#include "wire/messages.h"

/* Metadata key: the process starts of the other storage nodes. */
#define META_ANCESTRIES "ancestries"
#define META_WRITTEN    "written" /* metadata key: this node's last runs that stored user data */

struct forks *forks_new(void);
void forks_free(struct forks *forks);
/* Loads the stored lists of process starts that reveal diverged histories: other nodes'
 * (META_ANCESTRIES), or this node's that wrote data (META_WRITTEN). Skips malformed data. */
void forks_restore(struct core *core, struct slice key, struct slice value);

/* Adds the other nodes' lists of process starts (META_ANCESTRIES) to `batch`, if they have changed.
 * The same batch must store those nodes' write counters (rollback_detection.h). */
void forks_put(const struct core *core, struct batch *batch);

/* Records that this run of the node has stored user data. Call it before each such write, except in
 * a recovery. `time_us` is the time of a mutable key's new version, or UINT64_MAX. */
void forks_on_write(struct core *core, uint64_t time_us);
/* Returns the time of the earliest put that this node accepted after its data directory was rolled
 * back and before it detected that. Returns 0 if it has detected no such fork. */
uint64_t forks_served_since_us(const struct core *core);

/* Returns the storage nodes' lists of process starts, for a Hello or Hello reply to `receiver`,
 * which may be 0. Appends them to `items`, from which the result borrows. */
struct wire_list forks_describe(const struct core *core, node_id receiver, struct buf *items);

/* The fields of a Hello or its reply that reveal forks. An older member sends no `ancestries`. */
struct fork_greeting {
    node_id from;
    /* This node's write counters, which reveal rollbacks, as the sender remembers them. */
    struct node_progress remembered;
    struct wire_list ancestries;
};

/* Calls core->hooks->forked for each node that, by this Hello handshake, has served from a
 * rolled-back data directory. Call it before the Hello updates any write counters. */
void forks_hear(struct core *core, const struct fork_greeting *greeting);
/* Saves the list of the sender's process starts from its Hello. Call it after progress_hear(). */
void forks_remember(struct core *core, const struct fork_greeting *greeting);

#endif
