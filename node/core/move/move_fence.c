/* move_fence: starts a new era in the partitions of a replica that has died (PROTOCOL 7, "Raising
 * the epoch").
 *
 * The survivors then catch up with each other, so each of them has every write for which the dead
 * replica has voted. If that one has lost power, it can later recover from either survivor alone,
 * instead of waiting for both. A node that has stopped in order loses nothing, and needs no era. */
#include "core/members/members.h"
#include "core/move/move_priv.h"

#include <stdlib.h>

enum { FENCE_AFTER_MS = 5000 }; /* in which a process that has only crashed is restarted */

struct death {
    uint64_t noticed_us;
    bool is_fenced;
};

/* Returns true if this node goes first among replicas that can catch up without the dead one. */
static bool should_raise(const struct core *core, uint32_t partition, node_id dead)
{
    struct electorate electorate;
    uint32_t reachable = 0;
    view_electorate(core, partition, 0, 0, &electorate);
    for (unsigned i = 0; i < electorate.member_count; i++)
        reachable |= (uint32_t)view_reachable(core, partition, electorate.members[i]) << i;
    return electorate_index(&electorate, dead) >= 0 &&
           electorate_has(&electorate, reachable, QUORUM_MEET) &&
           electorate_has(&electorate, reachable, QUORUM_ACCEPT) &&
           electorate.members[__builtin_ctz(reachable)] == core->id;
}

static void raise_without(struct core *core, node_id dead)
{
    struct view_epoch *epochs = base_alloc(view_partition_count(core) * sizeof *epochs);
    size_t count = 0;
    for (uint32_t i = 0; i < view_partition_count(core); i++)
        if (should_raise(core, i, dead))
            epochs[count++] = (struct view_epoch){i, view_of(core, i).epoch + 1};
    if (count > 0)
        view_raise_many(core, epochs, count, (struct resume){0});
    free(epochs);
}

/* A new epoch would restart the catch-ups of a rebalance, so the end of that is awaited. */
void move_fence(struct core *core)
{
    const struct layout *newest = view_newest(core);
    struct map *deaths = &core->move->deaths;
    for (size_t i = 0; newest == view_oldest(core) && i < newest->member_count; i++) {
        node_id id = newest->members[i].id;
        const struct member *member = members_find(core, id);
        struct death *death = map_get(deaths, slice_of(&id, sizeof id));
        if (member == NULL || member->state != TOYSTORE_DEAD || rpc_reachable(core, id)) {
            free(map_remove(deaths, slice_of(&id, sizeof id)));
        } else if (death == NULL) {
            death = base_alloc(sizeof *death);
            death->noticed_us = core->now_us;
            map_put(deaths, slice_of(&id, sizeof id), death);
        } else if (!death->is_fenced &&
                   core->now_us >= death->noticed_us + FENCE_AFTER_MS * 1000ULL) {
            death->is_fenced = true;
            raise_without(core, id);
        }
    }
}

void move_fence_free(struct move *move)
{
    MAP_EACH(entry, &move->deaths)
    free(entry->value);
    map_free(&move->deaths);
}
