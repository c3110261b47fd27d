/* distance: how far the other members are, by the pings that they have answered, and how far a
 * storing member is from most of the others, as it says in its gossip. A much farther one is asked
 * last and leads nothing that a nearer owner can lead (view_first): else one site far away slows
 * everybody.
 *
 * Enters from swim_probe.c; asked by coordinators and by who asks them. */
#include "core/members/members_priv.h"
#include "core/members/protocol.h"

enum { FAR_US = 3000, FAR_MIN = 2 };

/* A ping that found this node or the other one busy says nothing of the way between them. */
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

/* What it has said it takes back only when it is a third nearer. */
static bool is_far_from_most(const struct core *core, unsigned step)
{
    uint64_t limit_us = (uint64_t)FAR_US << (step - FAR_MIN);
    if (core->self.far >= step)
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
    for (uint8_t step = FAR_MIN;
         step <= FAR_MAX && core->config.storing && is_far_from_most(core, step); step++)
        far = step;
    bool changed = far != core->self.far;
    core->self.far = far;
    return changed;
}
