/* disk_usage: the disk size and free space of each storage node, for every node's reports. Each
 * gossip datagram carries the values of its sender. */
#include "core/members/disk_usage.h"

#include "core/members/members_priv.h"

void condition_heard(struct condition *known, const struct condition *said)
{
    uint64_t least = disk_full_below(said->disk_size);
    /* Hysteresis, so that the temporary space of a compaction does not toggle the flag. */
    bool full = said->disk_free < (known->disk_full ? 2 * least : least);
    *known = *said;
    known->disk_full = full;
}

const struct condition *members_condition(const struct core *core, node_id id)
{
    static const struct condition unknown;
    const struct member_entry *m = members_get(core, id);
    return id == core->id ? &core->condition : m != NULL ? &m->condition : &unknown;
}
