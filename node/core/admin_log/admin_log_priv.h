/* admin_log_priv: the state that the files of admin_log share. */
#ifndef TOYSTORE_CORE_ADMIN_LOG_PRIV_H
#define TOYSTORE_CORE_ADMIN_LOG_PRIV_H

#include "core/admin_log/admin_log.h"
#include "core/outbox/outbox.h"

/* Early expiries of one cause that share an entry. */
struct expiry_series {
    uint64_t id, count; /* 0: there was none */
    uint64_t last_us;
};

struct admin_log {
    struct outbox outbox;
    ask_done_fn *read_done; /* of the running delivery */
    struct list changes;    /* of struct change (admin_log.c), in the order for the log */
    size_t change_count;
    uint64_t ids; /* made by this process */

    bool records_own_changes;
    uint32_t compared_layout;
    struct expiry_series expiries[EXPIRY_CAUSES];
};

uint64_t admin_log_new_id(struct core *core);
/* Copies `entry`, and has it delivered. Sets its time and ADMIN_MIXED_RELEASES. */
void admin_log_add(struct core *core, struct admin_entry entry);

#endif
