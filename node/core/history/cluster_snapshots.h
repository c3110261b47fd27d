/* cluster_snapshots: snapshots (protocol/snapshots.md#definition). This folder reads and changes
 * the cluster's history settings, seals the automatic snapshots, takes and holds snapshots, checks
 * reads of them, and expires them. The versions themselves are kept by the replicas: see
 * rules/versions_kept_for_snapshots.h and core/replica/snapshot_only_data.h. */
#ifndef TOYSTORE_CORE_HISTORY_CLUSTER_SNAPSHOTS_H
#define TOYSTORE_CORE_HISTORY_CLUSTER_SNAPSHOTS_H

#include "core/coord/coord.h"

struct history;
struct history *history_new(void);
void history_free(struct history *history);
/* Restores this module's state at startup from a stored TOYSTORE_META pair whose key begins with
 * "history". */
void history_restore(struct core *core, struct slice key, struct slice value);
void history_start(struct core *core);
/* Notes that this node has bootstrapped a new cluster, and so has to write the first settings,
 * which turn history on. */
void history_found(struct core *core);

/* Recomputes which old versions are kept (the retention plan) if the cached setting "history is
 * off" has expired. Must run before each event, because a process that was stopped may no longer
 * rely on that setting. Also notices new data losses that may affect all snapshots: see
 * history_doubt_snapshots(). */
void history_on_step(struct core *core);
void history_on_view_changed(struct core *core);
/* Schedules the release of a closed connection's holds, which keep snapshots from expiring. */
void history_on_closed(struct core *core);

/* Serves TOYSTORE_SNAPSHOT, TOYSTORE_GET_AT and TOYSTORE_LIST_AT. `conn` is the client's
 * connection, or 0 for this process. Calls `done` exactly once, never before it returns. */
void history_ask(struct core *core, const struct toystore_request *request, uint64_t conn,
                 ask_done_fn *done, uint64_t handle);
/* Serves METHOD_SEAL, one step of taking a snapshot: starts or stops keeping versions for its time
 * (confirm, cancel), refuses further puts up to that time (fence), or rereads the settings. Then
 * replies. */
void history_handle_seal(struct core *core, const struct rpc_request *request);
/* Serves METHOD_PUBLISH: makes this process write its deferred changes, such as directory times, to
 * the replicas before a snapshot. */
void history_handle_publish(struct core *core, const struct rpc_request *request);
/* Serves METHOD_BARRIER, which makes a snapshot durable: flushes this node's disks, verifies that
 * the writes in its journal are durable on enough replicas, or releases their entries. */
void history_handle_barrier(struct core *core, const struct rpc_request *request);
/* Rereads the settings, then replies with the report "moments", which lists the snapshots. */
void history_handle_report(struct core *core, const struct rpc_request *request);

struct status_report;
/* Writes the history fields of the report "status" from cached state. Likewise, history_moments()
 * writes the report "moments", which lists the snapshots. */
void history_report(const struct core *core, struct status_report *status);
void history_moments(struct core *core, struct buf *out);
/* Writes text for `status` that lists the named snapshots that take much of the disk, or returns
 * false if there are none. Likewise, history_describe_expiry() describes the snapshots that were
 * expired for lack of space. */
bool history_describe_named_space(const struct core *core, char *ret, size_t size);
struct warning_line;
bool history_describe_expiry(const struct core *core, struct warning_line *ret);
/* Writes a health warning about the snapshots that have lost versions. Returns false if there are
 * none, or if the loss has been acknowledged. */
bool history_describe_gaps(const struct core *core, struct warning_line *ret);
/* Writes a health warning about an overdue automatic snapshot, with the observed cause and its
 * remedy. Returns false if none is overdue. */
bool history_describe_overdue(const struct core *core, struct warning_line *ret);

/* Marks all listed snapshots as possibly lacking versions, once the settings can be written, even
 * after a restart. Call it when replicas have lost or merged versions of unknown keys, so that any
 * snapshot may have changed. Losses with the cause `outdated` or `accepted` are noticed without a
 * call. */
void history_doubt_snapshots(struct core *core);

/* Records the free space and the absent disks, which decide whether snapshots must expire early. */
void history_on_disk_report(struct core *core, const struct body_report *report);

#endif
