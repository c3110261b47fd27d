/* unapplied_delegated_puts: the keys whose delegated puts were never applied, because the replicas
 * had a visitor's version. The mount may still name such a put in a sync, long after its tree has
 * ended. The sync must not look for it, or it would report a loss. */
#include "core/delegate/directory_delegation_priv.h"

enum { UNAPPLIED_MAX = 65536 }; /* beyond it, all are forgotten */

void unapplied_clear(struct delegations *all)
{
    map_free_with_values(&all->unapplied);
    all->unapplied = (struct map){0};
}

void unapplied_add(struct core *core, struct slice key)
{
    struct delegations *all = core->delegations;
    struct op_id *last = map_get(&all->unapplied, key);
    if (last == NULL) {
        if (all->unapplied.count == UNAPPLIED_MAX)
            unapplied_clear(all);
        last = base_alloc(sizeof *last);
        map_put(&all->unapplied, key, last);
    }
    *last = (struct op_id){.session = core->session, .sequence = core->sequence};
}

bool unapplied_includes(const struct core *core, struct slice key, struct toystore_op op)
{
    const struct op_id *last = map_get(&core->delegations->unapplied, key);
    struct op_id named = op_from_public(op);
    return last != NULL && session_compare(&named.session, &last->session) == 0 &&
           named.sequence <= last->sequence;
}
