/* snapshot_requests: sends snapshot requests, and keeps snapshots from expiring
 * (protocol/snapshot-expiry.md#holds). snapshot_hold() returns 0 and later calls `done` exactly
 * once, or returns a negative errno and never calls it. A read of a snapshot that is not kept fails
 * with TOYSTORE_EXPIRED, which is -ESTALE. */
#ifndef TOYSTORE_FS_CORE_STORE_SNAPSHOT_REQUESTS_H
#define TOYSTORE_FS_CORE_STORE_SNAPSHOT_REQUESTS_H

#include "fs/core/store/store_interface.h"
#include "wire/messages.h"

/* Encodes `message` into `value` and returns a TOYSTORE_SNAPSHOT request that carries it. The
 * request borrows `value`, which the caller frees. */
struct toystore_request snapshot_request_of(const struct snapshot_request *message,
                                            struct buf *value);

/* Keeps the snapshot taken at `time_us` from expiring, until a matching snapshot_unhold() or the
 * end of the process or connection. The node renews this hold. A full disk, --release and `history
 * off` override it. Results: OK; EXPIRED, the snapshot is gone; CONFLICT, too many snapshots are
 * held; others, no quorum. Only OK leaves a hold. Under protocol version 4 a hold has no effect. */
int snapshot_hold(const struct store_face *face, uint64_t time_us, toystore_done_fn *done,
                  void *arg);
void snapshot_unhold(const struct store_face *face, uint64_t time_us);

#endif
