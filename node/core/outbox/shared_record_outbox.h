/* shared_record_outbox: adds a node's entries to a record that all members share
 * (protocol/losses.md#recording-a-loss, protocol/admin-log.md#adding-an-entry).
 *
 * An entry is *pending* until the record has it. A storage node keeps its pending entries in its
 * store. A *delivery* reads the record, merges them into it, and puts it durably, conditional on
 * the version that it read. It is repeated until nothing is pending, so a merge must recognize the
 * entries that the record already has. Nothing is sent while nothing is pending. */
#ifndef TOYSTORE_CORE_OUTBOX_SHARED_RECORD_OUTBOX_H
#define TOYSTORE_CORE_OUTBOX_SHARED_RECORD_OUTBOX_H

#include "core/coord/coord.h"
#include "core/state/state.h"

enum { OUTBOX_DEADLINE_MS = 5000 };

struct outbox_kind {
    enum outbox_id id;
    const char *key;      /* key of the cluster-wide record to which the entries are added */
    const char *meta_key; /* key of the pending entries in the node's own store */
    /* Delay before entries are added to the shared record, so that the entries of one event go
     * together. */
    unsigned gather_ms;
    /* The pauses after an update of the shared record that lost a race or was overtaken by new
     * entries, and after one that failed. Each lasts up to twice as long. */
    unsigned again_ms, retry_ms;
    bool rereads; /* true if the shared record is read again after each update */

    /* Appends the entries to `out`, encoded for the node's own store; nothing if there are none. */
    void (*encode)(struct core *core, struct buf *out);
    bool (*has_pending)(const struct core *core);
    /* Starts a strict-quorum get of the shared record. */
    void (*read)(struct core *core, ask_done_fn *done, uint64_t handle);
    /* Merges the pending entries into the record in `result`, whose status is OK or NOT_FOUND.
     * Appends the new value to `out`, or nothing if no put is needed. */
    void (*merge)(struct core *core, const struct toystore_result *result, struct buf *out);
    /* Called once the shared record has the entries of the last merge(). */
    void (*delivered)(struct core *core);
};

struct outbox {
    const struct outbox_kind *kind;
    enum { OUTBOX_IDLE, OUTBOX_WAITING, OUTBOX_DELIVERING } state;
    bool is_saved; /* true if the pending entries are in the node's store, or being written to it */
    struct timer deliver, save;
};

/* Initializes `outbox`, which must be zeroed, and must last as long as the core. */
void outbox_init(struct core *core, struct outbox *outbox, const struct outbox_kind *kind);
/* Call this after the entries have changed. Schedules their save for the end of this step, and the
 * delivery of the pending ones. It only sets timers, so it may also be called between steps. */
void outbox_changed(struct core *core, struct outbox *outbox);
/* Commits the outbox's entries to a storage node's own store now. */
void outbox_save(struct core *core, struct outbox *outbox);

#endif
