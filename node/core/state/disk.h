/* disk: the core's way to its store: loads, commits and scans as actions, results as calls.
 *
 * Commits take effect in the order of the calls. A load or scan may be slow. It then takes effect
 * when its callback runs, as if it had been called later:
 * - It sees every commit that was called before it, unless that has failed, and every commit whose
 *   callback has run. So its result is current, apart from commits that are still open.
 * - It may also see commits that were called after it. A condition that was checked before the call
 *   says nothing about the result: check it in the callback.
 * - A scan shows one state between two commits. A load may show an open commit that then fails.
 * - Callbacks of reads run in any order, also after those of later commits. Each runs exactly once,
 *   however many commits follow, unless the node stops. */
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

/* Like disk_scan(), but the work is bounded too: the scan stops early after passing many removed
 * rows. It then sets `more`, perhaps without any pair, and event->bytes is the last key that it has
 * covered, which listing_row_decode_name() decodes. For TOYSTORE_LISTING, with a `to`. */
void disk_scan_bounded(struct core *core, struct slice from, struct slice to, size_t limit,
                       struct resume resume);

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
