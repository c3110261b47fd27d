/* forks: finds out that a storage node has served from a data directory that was set back, so that
 * two histories of its partitions exist (PROTOCOL 7, "Forks").
 *
 * Each member keeps, for every storage node, the list of starts that led to the state which it
 * remembers, and each Hello and its reply carry those lists. The hook `forked` runs if
 *
 * - a member remembers a lost state of this node, and lacks a start in which this node has written;
 * - a storage node says that of itself; or
 * - two storage nodes remember states of a third, and neither state leads to the other.
 *
 * The last two find the fork even if the node that was set back never returns. */
#ifndef TOYSTORE_CORE_MEMBERS_FORKS_H
#define TOYSTORE_CORE_MEMBERS_FORKS_H

#include "core/state/state.h"
#include "wire/messages.h"

#define META_ANCESTRIES "ancestries" /* the starts of the other storage nodes */
#define META_WRITTEN    "written"    /* this node's last starts in which it has stored user data */

struct forks *forks_new(void);
void forks_free(struct forks *forks);
/* Restores META_ANCESTRIES or META_WRITTEN. What cannot be decoded is left out. */
void forks_restore(struct core *core, struct slice key, struct slice value);

/* Adds the ancestries to `batch`, which stores the counters that they lead to, if they have
 * changed. */
void forks_put(const struct core *core, struct batch *batch);

/* This node, which is not recovering, is about to store user data. `time_us` is the time of a new
 * version of a register, or UINT64_MAX. */
void forks_on_write(struct core *core, uint64_t time_us);
/* Returns the earliest time of a put that this node has accepted between its last rollback and the
 * news of that, or 0 if it has never found that it has forked. */
uint64_t forks_served_since_us(const struct core *core);

/* Returns the ancestry_items for a Hello to `receiver`, which may be 0, or for a reply to it. They
 * are appended to `items`, from which the result borrows. */
struct wire_list forks_describe(const struct core *core, node_id receiver, struct buf *items);

/* What a member's Hello, or its reply, says. An older member sends no `ancestries`. */
struct fork_greeting {
    node_id from;
    struct node_progress remembered; /* of this node */
    struct wire_list ancestries;
};

/* Runs the hook `forked` for each fork that the greeting shows. Call it before the greeting changes
 * any counters. */
void forks_hear(struct core *core, const struct fork_greeting *greeting);
/* Keeps the sender's own ancestry. Call it after progress_hear(). */
void forks_remember(struct core *core, const struct fork_greeting *greeting);

#endif
