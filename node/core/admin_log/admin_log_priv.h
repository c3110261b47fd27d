/* admin_log_priv: the state that the files of admin_log share. */
#ifndef TOYSTORE_CORE_ADMIN_LOG_PRIV_H
#define TOYSTORE_CORE_ADMIN_LOG_PRIV_H

#include "core/admin_log/admin_log.h"
#include "core/outbox/shared_record_outbox.h"

/* A series of early snapshot expiries that have the same cause and share one log entry. */
struct expiry_series {
    uint64_t id, count; /* the log entry's id, and the snapshots expired; 0: no series yet */
    uint64_t last_us;
};

struct admin_log {
    struct outbox outbox;
    ask_done_fn *read_done; /* callback for the running delivery's read of the cluster's log */
    struct list changes;    /* undelivered entries (struct change, admin_log.c), in log order */
    size_t change_count;
    uint64_t ids; /* number of entry ids that this process has generated */

    bool records_own_changes;
    uint32_t compared_layout;
    struct expiry_series expiries[EXPIRY_CAUSES];
};

uint64_t admin_log_new_id(struct core *core);
/* Queues a copy of `entry` for the cluster's log. Sets its time and ADMIN_MIXED_RELEASES. */
void admin_log_add(struct core *core, struct admin_entry entry);

#endif
