/* acknowledged_losses: this node's copy of the list of lost chunks and records that an
 * administrator has acknowledged (rules/lost_data_id_list.h), and its changes to that list
 * (protocol/losses.md#acknowledged-losses). Such a part no longer counts as missing. */
#ifndef TOYSTORE_CORE_LOSSES_ACKNOWLEDGED_LOSSES_H
#define TOYSTORE_CORE_LOSSES_ACKNOWLEDGED_LOSSES_H

#include "core/state/state.h"
#include "rules/lost_data_id_list.h"

struct acknowledged *acknowledged_new(void);
void acknowledged_free(struct acknowledged *acknowledged);

/* Returns the cached ids of acknowledged losses, valid until the next event. Initially empty. */
struct slice acknowledged_list(const struct core *core);
static inline bool acknowledged_has(const struct core *core, uint64_t id)
{
    return lost_parts_have(acknowledged_list(core), id);
}
/* Returns the time since the last exchange with the cluster's list of acknowledged losses
 * (acknowledged_exchange()) ended, or UINT64_MAX if none has. */
uint64_t acknowledged_age_ms(const struct core *core);
bool acknowledged_is_busy(const struct core *core);

/* One *exchange* reads the list, removes the parts in `ended`, and adds those in `reported` if all
 * losses have been acknowledged. Both are sorted lists, and are copied. The losses of `reported`
 * must be pending or recorded by now. Calls `done` exactly once, never before it returns; after a
 * failure nothing has changed. No other exchange may be running. */
typedef void acknowledged_done_fn(struct core *core, bool has_changed);
void acknowledged_exchange(struct core *core, struct slice reported, struct slice ended,
                           acknowledged_done_fn *done);

#endif
