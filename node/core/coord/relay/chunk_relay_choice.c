/* chunk_relay_choice: chooses the replica that relays a chunk (protocol/chunks.md#relays).
 *
 * Replicas take turns, because a relay sends more than it receives. A replica is left out if it is
 * much farther or slower than the second best. The comparison is not with the best, since a quorum
 * needs two replicas anyway, and two relays can fill the writer's link. */
#include "core/coord/relay/chunk_relay_priv.h"

#include "core/members/members_priv.h"

enum {
    MEMORY_MS = 30000, /* after that, a relay that was slow or has failed is tried again */
    FARTHER_FACTOR = 2,
    FARTHER_SLACK_US = 3000,
    SLOWER_FACTOR = 3,
    SLOWER_SLACK_US = 20000
};

/* ---- what is known of a relay ---- */

static uint64_t duration_us(const struct core *core, node_id node)
{
    const struct member_entry *entry = members_get(core, node);
    return entry != NULL && core->now_us < entry->relay.took_until_us ? entry->relay.took_us : 0;
}

void relay_note_duration(struct core *core, node_id node, uint64_t took_us)
{
    struct member_entry *entry = members_get(core, node);
    if (entry == NULL)
        return;
    entry->relay.took_us = relay_recent_peak(duration_us(core, node), took_us);
    entry->relay.took_until_us = core->now_us + MEMORY_MS * 1000ULL;
}

void relay_avoid(struct core *core, node_id node)
{
    struct member_entry *entry = members_get(core, node);
    if (entry == NULL)
        return;
    entry->relay.avoided_until_us = core->now_us + MEMORY_MS * 1000ULL;
    core_log(core, LOG_INFO, "%s was slow to pass a chunk on, and relays none for %d s",
             entry->member->name, MEMORY_MS / 1000);
}

bool relay_is_avoided(const struct core *core, node_id node)
{
    const struct member_entry *entry = members_get(core, node);
    return entry != NULL && core->now_us < entry->relay.avoided_until_us;
}

/* Returns the latency of `node`: the greater of this writer's measurement and that in gossip. */
static uint64_t distance_us(const struct core *core, node_id node)
{
    return max_u64(members_distance_us(core, node), members_far_us(core, node));
}

/* Returns the bytes of the chunks at this relay that have no quorum yet. */
static size_t backlog_bytes(const struct core *core, node_id node)
{
    size_t bytes = 0;
    MAP_VALUES (const struct relay, relay, &core->coord->relays->by_key)
        if (relay->node == node && relay_lacks_quorum(relay))
            bytes += relay->size;
    return bytes;
}

/* ---- the choice ---- */

typedef uint64_t cost_fn(const struct core *core, node_id node);

/* Returns the `candidates` that cost more than `factor` times the second cheapest, plus slack. */
static uint32_t outliers(const struct core *core, const struct electorate *electorate,
                         uint32_t candidates, cost_fn *cost_of, unsigned factor, uint64_t slack_us)
{
    uint64_t least_us = UINT64_MAX, second_us = UINT64_MAX;
    uint32_t found = 0;
    if (__builtin_popcount(candidates) <= 2)
        return 0;
    for (uint32_t left = candidates; left != 0; left &= left - 1) {
        uint64_t cost_us = cost_of(core, electorate->members[__builtin_ctz(left)]);
        second_us = min_u64(second_us, max_u64(least_us, cost_us));
        least_us = min_u64(least_us, cost_us);
    }
    for (uint32_t left = candidates; left != 0; left &= left - 1)
        if (cost_of(core, electorate->members[__builtin_ctz(left)]) > factor * second_us + slack_us)
            found |= left & -left;
    return found;
}

int relay_choose(struct core *core, const struct electorate *electorate, uint32_t candidates)
{
    candidates &=
        ~(outliers(core, electorate, candidates, distance_us, FARTHER_FACTOR, FARTHER_SLACK_US) |
          outliers(core, electorate, candidates, duration_us, SLOWER_FACTOR, SLOWER_SLACK_US));
    int chosen = -1;
    struct member_entry *chosen_entry = NULL;
    size_t chosen_bytes = 0;
    for (; candidates != 0; candidates &= candidates - 1) {
        int member = __builtin_ctz(candidates);
        node_id node = electorate->members[member];
        struct member_entry *entry = members_get(core, node);
        if (entry == NULL || relay_is_avoided(core, node))
            continue;
        size_t bytes = backlog_bytes(core, node);
        if (chosen_entry == NULL || bytes < chosen_bytes ||
            (bytes == chosen_bytes && entry->relay.turn < chosen_entry->relay.turn)) {
            chosen = member;
            chosen_entry = entry;
            chosen_bytes = bytes;
        }
    }
    if (chosen_entry != NULL)
        chosen_entry->relay.turn = ++core->coord->relays->turns;
    return chosen;
}
