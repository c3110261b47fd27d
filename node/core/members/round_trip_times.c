/* round_trip_times: round-trip times to the other members, measured by pings, and the distance of a
 * storage node from most of the others, which it gossips. A distant replica is contacted last and
 * leads no partition that a nearer one can lead (view_first()). Otherwise one remote site would
 * slow down all. */
#include "core/members/members_priv.h"
#include "core/members/protocol_version.h"

enum { FAR_US = 3000, FAR_MIN = 2 };

/* Returns the round-trip time to member `id`, or 0 for this node or if none was measured. Uses the
 * minimum of the recent pings, because a slower one only shows that a node was busy. */
uint64_t members_distance_us(const struct core *core, node_id id)
{
    const struct member_entry *m = id == core->id ? NULL : members_get(core, id);
    uint64_t least = m != NULL && m->trip_count > 0 ? UINT64_MAX : 0;
    for (unsigned i = 0; m != NULL && i < min_size(m->trip_count, TRIPS_KEPT); i++)
        least = min_u64(least, m->trips_us[i]);
    return least;
}

unsigned members_far(const struct core *core, node_id id)
{
    const struct member *member = members_find(core, id);
    return member != NULL && protocol_allows(core, PROTOCOL_FAR) ? member->far : 0;
}

uint64_t members_far_us(const struct core *core, node_id id)
{
    unsigned level = (unsigned)min_size(members_far(core, id), FAR_MAX);
    return level < FAR_MIN ? 0 : (uint64_t)FAR_US << (level - FAR_MIN);
}

/* Whether most other live storage nodes are beyond the limit of distance `level`. Once this node
 * has announced that level, the limit is a third lower, as hysteresis. */
static bool is_far_from_most(const struct core *core, unsigned level)
{
    uint64_t limit_us = (uint64_t)FAR_US << (level - FAR_MIN);
    if (core->self.far >= level)
        limit_us -= limit_us / 3;
    size_t others = 0, far = 0;
    for (size_t i = 1; i < core->members->count; i++) {
        const struct member_entry *m = core->members->list[i];
        if (!m->own.storing || !state_is_alive(m->own.state))
            continue;
        others++;
        far += m->trip_count >= TRIPS_KEPT && members_distance_us(core, m->own.id) > limit_us;
    }
    return 2 * far > others;
}

bool distance_heard(struct core *core, struct member_entry *m, uint64_t trip_us)
{
    m->trips_us[m->trip_count++ % TRIPS_KEPT] = trip_us;
    uint8_t far = 0;
    for (uint8_t level = FAR_MIN;
         level <= FAR_MAX && core->config.storing && is_far_from_most(core, level); level++)
        far = level;
    bool changed = far != core->self.far;
    core->self.far = far;
    return changed;
}
