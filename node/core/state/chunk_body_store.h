/* chunk_body_store: the core's interface to the disks that hold chunk bodies
 * (protocol/chunks.md#heads-and-bodies).
 *
 * A large chunk is stored as a head, which is an ordinary record, and a body, which is the chunk's
 * value. For each key the body store has nothing, a body, or the note that the body is missing.
 * That state changes in the batch that writes the head (struct body_change), so the two agree
 * after any crash. The store itself turns a body into a missing one when it cannot read it.
 *
 * Keys can share a body (BODY_SHARE). It is then loaded, listed as missing and attached once for
 * all of them, under any of these keys, and is freed when the last of them is removed.
 *
 * Requests run off the event loop and may complete in any order. Each sees all commits whose action
 * came before it. A durable commit does not make bodies durable; only BODY_DURABLE and body_flush()
 * do. */
#ifndef TOYSTORE_CORE_STATE_CHUNK_BODY_STORE_H
#define TOYSTORE_CORE_STATE_CHUNK_BODY_STORE_H

#include "core/state/event.h"

/* Writes `body`, which lies in the blob `in`, to a disk. EVENT_BODY has a ticket, which must be
 * used exactly once: by batch_body() in a commit, whether that succeeds or not, or by
 * body_unstage(). A crash forgets all tickets. `flags` are BODY_DURABLE, BODY_BACKGROUND,
 * BODY_REPLACES and BODY_SPARES_SNAPSHOTS, which has no effect while history is off. Errors:
 * -ENOSPC, -EBUSY if the queues are full, -EIO if no disk works. */
void body_stage(struct core *core, struct slice key, struct slice body, struct blob *in,
                unsigned flags, struct resume resume);
void body_unstage(struct core *core, uint64_t ticket);

/* Reads a body and verifies its checksum; EVENT_BODY has the bytes. `flags` is BODY_BACKGROUND or
 * 0. Errors: -ENOENT if the store has nothing for the key; -ENODATA if the body is missing, has
 * just been found corrupt or is on an absent disk; -EBUSY if the disk's queue is full, and to a
 * background load of a body that a running search of the disks may still find. */
void body_load(struct core *core, struct slice key, unsigned flags, struct resume resume);

/* Like body_load(), but reads only `size` bytes from `offset` on, and does not verify them. If they
 * turn out to be corrupt, the caller calls body_load(), so that the store notices too. */
void body_load_range(struct core *core, struct slice key, uint64_t offset, uint64_t size,
                     struct resume resume);

/* Checks whether the store has the key's body. The body is read only if its file is not as the
 * store has left it, so an older copy of a disk cannot confirm a body that it lacks. The errors are
 * those of body_load(), but -ENXIO for a body on an absent disk, and -ENODEV once that disk is
 * given up; the disk may still return. With BODY_DURABLE, status 0 means that the body has been
 * fsynced; the index entry that locates it is durable after the next durable commit. */
void body_check(struct core *core, struct slice key, unsigned flags, struct resume resume);

/* Measures the space that the key's body takes, without reading it: EVENT_BODY has `usage`, and in
 * `bytes` a name for that space if several keys share it, as clones do. `flags` is BODY_COUNTS_KEYS
 * or 0. -ENOENT if the store has nothing for the key. */
void body_measure(struct core *core, struct slice key, unsigned flags, struct resume resume);

/* Fsyncs all bodies of earlier commits. Their index entries are durable after the next durable
 * commit. -EIO means that some may be lost, or have yet to be verified after a crash. */
void body_flush(struct core *core, struct resume resume);

/* Lists the bodies that should be fetched from other nodes: the missing ones, and those of disks
 * that have been given up. In the pairs of EVENT_SCANNED, the value is the chunk's key, and the key
 * is a position to pass as `after`. An empty `after` starts at the beginning. The answer waits
 * while the store searches its own disks for bodies. */
void body_list_missing(struct core *core, struct slice after, size_t limit, struct resume resume);

/* Starts to verify all stored chunk data (bodies) at full speed. body_report.scrub_asked is set
 * until that is done. */
void body_scrub(struct core *core);

/* Marks the disk at `path` as being drained, also after a restart. Errors in EVENT_BODY:
 * -ENOENT if there is no such disk, -ENOSPC if the other disks would run so short that snapshots
 * expire, or with history off, if they would be too full for background work. */
void body_drain(struct core *core, struct slice path, struct resume resume);
/* Moves a few bodies off each disk that is being drained, by a BODY_DRAIN without a path. Nothing
 * else moves them. EVENT_BODY has -EAGAIN if no drain can go on at once. One call at a time. */
void body_continue_drains(struct core *core, struct resume resume);

/* Makes `batch` also commit a change of `kind` to the chunk data (body) of `key`. A batch has at
 * most one such change, and must also have a write. */
void batch_body(struct batch *batch, enum body_change_kind kind, struct slice key, uint64_t ticket);

#endif
