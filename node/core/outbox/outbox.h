/* outbox: adds a node's entries to a record that all members share (PROTOCOL 18 and 21).
 *
 * An entry is *pending* until the record has it. A storage node keeps its pending entries in its
 * store. A *delivery* reads the record, merges them into it, and puts it durably, conditional on
 * the version that it read. It is repeated until nothing is pending, so a merge must recognize the
 * entries that the record already has. Nothing is sent while nothing is pending. */
#ifndef TOYSTORE_CORE_OUTBOX_H
#define TOYSTORE_CORE_OUTBOX_H

#include "core/coord/coord.h"
#include "core/state/state.h"

enum { OUTBOX_DEADLINE_MS = 5000 };

struct outbox_kind {
    enum outbox_id id;
    const char *key;      /* of the record */
    const char *meta_key; /* of the pending entries in the node's store */
    unsigned gather_ms;   /* before a delivery, so that the entries of one event go together */
    /* The pauses after a delivery that lost a race or was overtaken by new entries, and after one
     * that failed. Each lasts up to twice as long. */
    unsigned again_ms, retry_ms;
    bool rereads; /* a delivery ends with another read */

    /* Appends what the node's store is to keep; nothing if there are no entries. */
    void (*encode)(struct core *core, struct buf *out);
    bool (*has_pending)(const struct core *core);
    /* Starts a strict get of the record. */
    void (*read)(struct core *core, ask_done_fn *done, uint64_t handle);
    /* Appends the record's new value, or nothing if no put is needed. `result` is OK or NOT_FOUND.
     */
    void (*merge)(struct core *core, const struct toystore_result *result, struct buf *out);
    /* The record has the entries of the last merge. */
    void (*delivered)(struct core *core);
};

struct outbox {
    const struct outbox_kind *kind;
    enum { OUTBOX_IDLE, OUTBOX_WAITING, OUTBOX_DELIVERING } state;
    bool is_saved; /* the store has the pending entries, or is being given them */
    struct timer deliver, save;
};

/* `outbox` is zeroed, and lasts as long as the core. */
void outbox_init(struct core *core, struct outbox *outbox, const struct outbox_kind *kind);
/* Has the entries saved at the end of this step, and the pending ones delivered. It only sets
 * timers, so it may also be called between steps. */
void outbox_changed(struct core *core, struct outbox *outbox);
/* Commits the entries to a storage node's store now. */
void outbox_save(struct core *core, struct outbox *outbox);

#endif
