/* swim_clock: how far the wall clocks of others stand ahead of this node's. They decide the order
 * in which true conflicts are shown, and which minute of the past a version belongs to; and what
 * they stamp is shown to people: a clock far ahead is told in the log, in `members` and in
 * `status`, until somebody sets it. The median of the storing members' clocks is the cluster's
 * (protocol/snapshots.md#cluster-time). Enters from swim.c with every datagram; each carries its
 * sender's clock. */
#include "core/swim/swim.h"
#include "core/swim/swim_priv.h"
#include "core/view/view.h"

#include <stdlib.h>

/* Datagrams take their time, and those that waited for a paused process come late: a clock seems
 * behind by that, never ahead. So ahead is what is told. */
enum { CLOCK_AHEAD_US = HYBRID_AHEAD_US_MAX, CLOCK_WELL_US = CLOCK_AHEAD_US / 2 };
enum { MEDIAN_OF_MAX = 64, CLOCK_STEP_US = 1000000 };
/* After a restart, a member may vote before gossip says that it is alive. Its clock counts for so
 * long after its Hello. It also has so long to learn the cluster's time. */
enum { GREETED_US = 5000000 };
/* Later times in a message are malformed. The bound leaves room for adding them. */
#define TIME_US_MAX (1ULL << 60)

static void sort(int64_t *list, size_t count)
{
    for (size_t i = 1; i < count; i++)
        for (size_t at = i; at > 0 && list[at - 1] > list[at]; at--) {
            int64_t swap = list[at];
            list[at] = list[at - 1];
            list[at - 1] = swap;
        }
}

static bool is_freshly_greeted(const struct core *core, const struct member_entry *entry)
{
    return core->now_us < entry->greeted_until_us;
}

static bool is_running_storage_node(const struct core *core, const struct member_entry *entry)
{
    return entry->member->storing &&
           (members_alive(core, entry->member->id) || is_freshly_greeted(core, entry));
}

/* A node that has just started first learns the cluster's time from the others. */
static bool knows_cluster_time(const struct core *core)
{
    return core->clock_learned_us != 0 && core->now_us >= core->clock_learned_us;
}

static bool is_alone_in_ring(const struct core *core)
{
    const struct layout *oldest = view_oldest(core);
    return oldest != NULL && oldest->member_count == 1 && oldest->members[0].id == core->id;
}

static void begin_learning(struct core *core)
{
    core->clock_learned_us = max_u64(core->now_us + (is_alone_in_ring(core) ? 0 : GREETED_US), 1);
}

uint64_t swim_clock_announced_us(const struct core *core)
{
    return core->config.storing && knows_cluster_time(core) ? core_cluster_us(core) : 0;
}

/* Returns the offset of the cluster's time so far. So that all members agree, it is that of the
 * storage node with the lowest id that announces one. Until there is such a node, one that has just
 * started takes it from the reply to its Hello. */
static int64_t previous_off_us(const struct core *core)
{
    node_id lowest = swim_clock_announced_us(core) != 0 ? core->id : 0;
    int64_t off_us = core->clock_off_us;
    for (size_t i = 1; i < members_count(core); i++) {
        const struct member_entry *entry = core->members->list[i];
        if (!is_running_storage_node(core, entry))
            continue;
        if (entry->announces_time && (lowest == 0 || entry->member->id < lowest)) {
            lowest = entry->member->id;
            off_us = entry->announced_ahead_us;
        } else if (lowest == 0 && is_freshly_greeted(core, entry)) {
            off_us = entry->clock_ahead_us + entry->clock_off_us;
        }
    }
    return off_us;
}

/* The last running storage node keeps the time that it had with the others, because its own clock
 * may be the wrong one. Mounts follow it. */
static bool keeps_cluster_time(const struct core *core, const struct member_entry *last)
{
    if (last->member->id != core->id)
        return last->announces_time;
    return core->clock_learned_us != 0 && !is_alone_in_ring(core);
}

static void set_median(struct core *core)
{
    int64_t ahead_us[MEDIAN_OF_MAX];
    size_t count = 0;
    const struct member_entry *last = NULL;
    for (size_t i = 0; i < members_count(core) && count < MEDIAN_OF_MAX; i++) {
        const struct member_entry *entry = core->members->list[i];
        bool is_self = entry->member->id == core->id;
        if (!is_running_storage_node(core, entry) || !(is_self || entry->clock_heard))
            continue;
        ahead_us[count++] = is_self ? 0 : entry->clock_ahead_us;
        last = entry;
    }
    if (count == 1 && keeps_cluster_time(core, last)) {
        int64_t previous_us = previous_off_us(core);
        if (llabs(previous_us - ahead_us[0]) > CLOCK_AHEAD_US)
            ahead_us[0] = previous_us;
    }
    sort(ahead_us, count);
    int64_t low_us = count == 0 ? 0 : ahead_us[(count - 1) / 2];
    int64_t high_us = count == 0 ? 0 : ahead_us[count / 2];
    /* If the two in the middle disagree, one is wrong, and so would be their mean. The one that
     * continues the cluster's time is more likely right. */
    if (high_us - low_us <= CLOCK_AHEAD_US) {
        core->clock_off_us = low_us / 2 + high_us / 2;
    } else {
        int64_t previous_us = previous_off_us(core);
        core->clock_off_us = previous_us - low_us <= high_us - previous_us ? low_us : high_us;
    }
}

void swim_clock_view_changed(struct core *core)
{
    set_median(core);
}

void swim_clock_stepped(struct core *core, int64_t step_us)
{
    if (step_us > -CLOCK_STEP_US && step_us < CLOCK_STEP_US)
        return;
    for (size_t i = 1; i < members_count(core); i++) {
        struct member_entry *entry = core->members->list[i];
        entry->clock_ahead_us -= entry->clock_heard ? step_us : 0;
        entry->announced_ahead_us -= entry->announces_time ? step_us : 0;
    }
    core->clock_off_us -= step_us;
    set_median(core);
}

/* A late message understates a clock. A higher reading therefore counts at once, and a lower one
 * gradually. */
static int64_t updated_ahead_us(const struct core *core, bool has_previous, int64_t previous_us,
                                uint64_t reading_us)
{
    int64_t ahead_us = (int64_t)reading_us - core->wall_us;
    return has_previous && ahead_us < previous_us ? previous_us - (previous_us - ahead_us) / 4
                                                  : ahead_us;
}

void swim_clock_announced(struct core *core, struct member_entry *entry, uint64_t cluster_us)
{
    bool announces = cluster_us != 0 && cluster_us <= TIME_US_MAX && core->wall_us > 0;
    if (announces)
        entry->announced_ahead_us =
            updated_ahead_us(core, entry->announces_time, entry->announced_ahead_us, cluster_us);
    entry->announces_time = announces;
}

void swim_clock_heard(struct core *core, struct member_entry *m, uint64_t wall_us)
{
    if (wall_us == 0 || wall_us > TIME_US_MAX || core->wall_us <= 0)
        return; /* of an older version, or before 1970 */
    m->clock_ahead_us = updated_ahead_us(core, m->clock_heard, m->clock_ahead_us, wall_us);
    m->clock_heard = true;
    if (m->member->storing && core->clock_learned_us == 0)
        begin_learning(core);
    set_median(core);
    if (!m->clock_told && m->clock_ahead_us > CLOCK_AHEAD_US)
        core_log(core, LOG_WARNING,
                 "the clock of %s is %lld s ahead of this node's: one of them is wrong",
                 m->member->name, (long long)(m->clock_ahead_us / 1000000));
    else if (m->clock_told && m->clock_ahead_us < CLOCK_WELL_US)
        core_log(core, LOG_INFO, "the clock of %s is not ahead any more", m->member->name);
    else
        return;
    m->clock_told = !m->clock_told;
}

void swim_clock_reported(struct core *core, node_id id, uint64_t wall_us)
{
    struct member_entry *entry = id != core->id ? members_get(core, id) : NULL;
    if (entry != NULL)
        swim_clock_heard(core, entry, wall_us);
}

void swim_clock_greeted(struct core *core, node_id id, uint64_t wall_us, uint64_t cluster_us)
{
    struct member_entry *entry = id != core->id ? members_get(core, id) : NULL;
    if (entry == NULL || wall_us == 0 || wall_us > TIME_US_MAX ||
        cluster_us > TIME_US_MAX || core->wall_us <= 0)
        return;
    entry->clock_off_us = (int64_t)cluster_us - (int64_t)wall_us;
    entry->greeted_until_us = core->now_us + GREETED_US;
    swim_clock_heard(core, entry, wall_us);
}

int64_t swim_clock_ahead_us(const struct core *core, size_t position)
{
    return core->members->list[position]->clock_ahead_us;
}

bool swim_clock_wrong(const struct core *core, size_t position)
{
    return core->members->list[position]->clock_told;
}
