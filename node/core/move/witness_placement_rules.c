/* witness_placement_rules: when a witness may join the ring, and the changes that it forbids
 * (protocol/witnesses.md#placement). */
#include "core/members/protocol_version.h"
#include "core/move/move_priv.h"

#include <stdio.h>

const char *move_witnesses_refused(const struct core *core)
{
    if (!protocol_allows(core, PROTOCOL_WITNESSES))
        return "a witness needs protocol version 7, and an older toystore is still in the "
               "cluster, or the upgrade is held; see toystore upgrade";
    if (view_newest(core)->stripe != 0)
        return "the cluster uses erasure coding, which a witness cannot store; add a data node "
               "instead";
    return NULL;
}

const char *move_witness_obstacle(const struct core *core)
{
    const struct layout *newest = view_newest(core);
    bool waits = core->config.witness && core->move->place == PLACE_IN && newest != NULL &&
                 layout_find(newest, core->id) == NULL;
    return waits ? move_witnesses_refused(core) : NULL;
}

bool move_witness_allows_copies(const struct core *core, uint32_t copies, char *error,
                                size_t error_size)
{
    const struct layout *newest = view_newest(core);
    if (copies == 1 || layout_owner_count(newest) == 1 ||
        layout_places(newest->members, newest->member_count, copies) > 1)
        return true;
    snprintf(error, error_size,
             "with copies %u the witness is on standby, and names would have one copy; add a data "
             "node first",
             copies);
    return false;
}
