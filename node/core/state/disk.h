/* disk: the core's way to its store: loads, commits and scans as actions, results as calls. */
#ifndef TOYSTORE_CORE_DISK_H
#define TOYSTORE_CORE_DISK_H

#include "core/state/event.h"
#include "core/state/timer.h"

static inline struct resume resume_to(void (*fn)(struct core *, const struct core_event *,
                                                 struct resume),
                                      uint64_t handle, uint64_t index)
{
    return (struct resume){fn, handle, index};
}

void disk_load(struct core *core, enum toystore_space space, struct slice key,
               struct resume resume);
/* Takes the batch's contents; *batch is empty after. resume.fn may be NULL: nobody waits. */
void disk_commit(struct core *core, struct batch *batch, bool durable, struct resume resume);
/* For what a member cannot go on without (epochs, layouts): did that commit fail on a disk that may
 * be well again? Then `fire` is called in a while, to write what stands by then. */
bool disk_again(struct core *core, int status, struct timer *again,
                void (*fire)(struct core *core, struct timer *timer));
void disk_scan(struct core *core, enum toystore_space space, struct slice from, struct slice to,
               size_t limit, struct resume resume);
/* Like disk_scan(), but the values may come empty, so that large ones are not read. */
void disk_scan_keys(struct core *core, enum toystore_space space, struct slice from,
                    struct slice to, size_t limit, struct resume resume);

/* How large the store's disk is: EVENT_ROOM. */
void disk_room(struct core *core, struct resume resume);

/* Removes from the data directory every value of these keys of TOYSTORE_RECORDS that commits made
 * before this call have overwritten or deleted. Present values stay; key names, sizes and times may
 * remain too. A count of 0 means all keys. Copies the keys. Each call flushes the store, so pass many keys at once. The work runs
 * off the event loop and rewrites about one table per level for each key.
 *
 * `resume` gets EVENT_PURGED, unless the node stops first; a restart does not resume the work.
 * event->aside, if not NULL, names directories left by a repair, which may still hold the values.
 * event->status is 0, -ENOTSUP for a custom store, or an error after which the call may be
 * repeated: -ENOSPC, -EIO, -EUCLEAN, -EBUSY. */
void disk_purge(struct core *core, const struct slice *keys, size_t count, struct resume resume);

#endif
