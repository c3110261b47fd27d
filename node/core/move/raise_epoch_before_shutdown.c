/* raise_epoch_before_shutdown: starts a new era before this node stops, in the partitions of which
 * another replica has died (protocol/rebalancing.md#raising-the-epoch).
 *
 * The survivors catch up with each other, so each of them has every write for which the dead
 * replica has voted. If that one has lost power, it can later recover from either survivor alone,
 * instead of waiting for both. The stop goes on after a few seconds in any case. */
#include "core/members/members.h"
#include "core/move/move_priv.h"

#include <stdlib.h>

enum { FENCE_POLL_MS = 50, FENCE_MAX_MS = 5000 };

/* Returns true if the node is unreachable, and dead or suspect. A clean shutdown does not count. */
static bool has_died(const struct core *core, node_id id)
{
    const struct member *member = members_find(core, id);
    return member != NULL && !rpc_reachable(core, id) &&
           (member->state == TOYSTORE_DEAD || member->state == TOYSTORE_SUSPECT);
}

/* Returns the replicas that run, this one included, if another has died and they can catch up
 * without it. Otherwise returns 0. */
static uint32_t survivors_of(const struct core *core, uint32_t partition, struct electorate *ret)
{
    uint32_t survivors = 0;
    bool has_death = false;
    view_electorate(core, partition, 0, 0, ret);
    for (unsigned i = 0; i < ret->member_count; i++) {
        survivors |= (uint32_t)view_reachable(core, partition, ret->members[i]) << i;
        has_death = has_death || has_died(core, ret->members[i]);
    }
    bool can_catch_up = view_owner(core, partition, core->id) && !view_mute(core, partition) &&
                        electorate_has(ret, survivors, QUORUM_MEET) &&
                        electorate_has(ret, survivors, QUORUM_ACCEPT);
    return has_death && can_catch_up ? survivors : 0;
}

static bool have_survivors_caught_up(const struct core *core, uint32_t partition)
{
    struct electorate electorate;
    for (uint32_t left = survivors_of(core, partition, &electorate); left != 0; left &= left - 1) {
        node_id id = electorate.members[__builtin_ctz(left)];
        if (id == core->id ? !view_holds(core, partition) : !holder_holds(core, id, partition))
            return false;
    }
    return true;
}

static void fence_on_timer(struct core *core, struct timer *timer)
{
    struct fence *fence = &core->move->fence;
    bool is_done = fence->is_raised;
    for (uint32_t i = 0; is_done && i < view_partition_count(core); i++)
        is_done = have_survivors_caught_up(core, i);
    if (is_done || core->now_us >= fence->until_us)
        fence->done(core);
    else
        timer_set_after_ms(core, timer, FENCE_POLL_MS, fence_on_timer);
}

static void fence_on_raised(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)event;
    (void)resume;
    core->move->fence.is_raised = true;
}

bool move_fence(struct core *core, void (*done)(struct core *core))
{
    struct fence *fence = &core->move->fence;
    if (fence->done != NULL)
        return true;
    /* A new epoch would restart the catch-ups of a rebalance. */
    if (!core->ready || !core->config.storing || view_oldest(core) != view_newest(core))
        return false;
    struct view_epoch *epochs = base_alloc((view_partition_count(core) + 1) * sizeof *epochs);
    struct electorate electorate;
    size_t count = 0;
    for (uint32_t i = 0; i < view_partition_count(core); i++)
        if (survivors_of(core, i, &electorate) != 0)
            epochs[count++] = (struct view_epoch){i, view_of(core, i).epoch + 1};
    if (count > 0) {
        fence->done = done;
        fence->until_us = core->now_us + FENCE_MAX_MS * 1000ULL;
        view_raise_many(core, epochs, count, resume_to(fence_on_raised, 0, 0));
        timer_set_after_ms(core, &fence->timer, FENCE_POLL_MS, fence_on_timer);
    }
    free(epochs);
    return count > 0;
}
