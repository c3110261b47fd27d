/* chunk_damage_status: the body store's last report, combined with the filler's progress. The
 * reports, the health warnings, `toystore repair` and the check before a forced removal all use
 * these numbers. */
#ifndef TOYSTORE_CORE_REPAIR_CHUNK_DAMAGE_STATUS_H
#define TOYSTORE_CORE_REPAIR_CHUNK_DAMAGE_STATUS_H

#include "core/rpc/rpc.h"
#include "core/state/state.h"

/* Counts of this node's chunks whose data (*body*) is damaged or missing. `missing` is the sum of
 * `on_absent_disks`, `lost` and `to_fetch`. */
struct body_counts {
    uint64_t corrupt, repaired; /* chunks found corrupt, and repaired, since the node started */
    uint64_t missing;           /* chunks whose data this node should have, and cannot read */
    uint64_t on_absent_disks;   /* missing chunks not fetched yet, because their disk may return */
    uint64_t lost;              /* missing chunks whose data no storage node has */
    uint64_t to_fetch;          /* missing chunks that have yet to be fetched from other nodes */
    /* Part of `to_fetch` that waits: a node did not answer, or the disks are full. */
    uint64_t blocked;
    uint64_t unverified; /* chunks that are not in `missing`, but that a disk may have lost */
    /* Possibly lost chunks (part of `unverified`) on a disk whose drain has stalled. */
    uint64_t undrained;
    uint64_t unneeded; /* incomplete chunks that no file refers to; not in `missing` */
};

struct body_status *body_status_new(void);
void body_status_free(struct body_status *status);
void body_status_on_report(struct core *core, const struct body_report *report);
struct drain_pace *body_status_drain_pace(struct core *core);

/* Returns the body store's last report, which is all zero before the first one. */
const struct body_report *body_status_report(const struct core *core);
struct body_counts body_status_counts(const struct core *core);
/* Returns true if the node has found corrupt chunk data within the last day. */
bool body_status_has_bad_sectors(const struct core *core);

/* Returns the number of bodies that do not count as durable copies, because their device is
 * failing. A failing data directory counts as at least 1, because it has all records. */
uint64_t body_status_on_failing_devices(const struct core *core);

/* Returns true if this node's store can be measured with disk_room(): the node has started, and its
 * store is on disk or has sent a report before. */
bool body_status_can_measure(const struct core *core);
/* Requests a new report from the body store, and then calls `reply`, which must answer the request.
 * `reply` is called at once, with `event` NULL, if the store cannot be measured or too many
 * requests are waiting. */
typedef void body_status_reply_fn(struct core *core, const struct rpc_origin *origin,
                                  const struct core_event *event);
void body_status_refresh(struct core *core, const struct rpc_origin *origin,
                         body_status_reply_fn *reply);

/* Serves the RPC method Missing: replies with the number of chunk bodies that this node could not
 * fetch, and the number that it has yet to try. */
void body_status_handle_missing(struct core *core, const struct rpc_request *request);

#endif
