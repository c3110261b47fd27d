/* swim_clock: how far the wall clocks of others stand ahead of this node's. They decide the order
 * in which true conflicts are shown, and which minute of the past a version belongs to; and what
 * they stamp is shown to people: a clock far ahead is told in the log, in `members` and in
 * `status`, until somebody sets it. The median of the storing members' clocks is the cluster's
 * (PROTOCOL 12). Enters from swim.c with every datagram; each carries its sender's clock. */
#include "core/swim/swim.h"
#include "core/swim/swim_priv.h"
#include "core/view/view.h"

/* Datagrams take their time, and those that waited for a paused process come late: a clock seems
 * behind by that, never ahead. So ahead is what is told. */
enum { CLOCK_AHEAD_US = HYBRID_AHEAD_US_MAX, CLOCK_WELL_US = CLOCK_AHEAD_US / 2 };
enum { MEDIAN_OF_MAX = 64, CLOCK_STEP_US = 1000000 };
/* After a restart, a member may vote before gossip says that it is alive. Its clock counts for so
 * long after its Hello. */
enum { GREETED_US = 5000000 };
/* Later times in a Hello are malformed. The bound leaves room for adding them. */
#define HELLO_TIME_US_MAX (1ULL << 60)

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

/* Returns the offset of the cluster's time so far. A node that has yet to hear some clock of the
 * ring may have just started, and takes the offset from a node that has answered its Hello. */
static int64_t previous_off_us(const struct core *core)
{
    const struct layout *newest = view_newest(core);
    const struct member_entry *greeted = NULL;
    bool has_heard_all = true;
    for (size_t i = 1; newest != NULL && i < members_count(core); i++) {
        const struct member_entry *entry = core->members->list[i];
        if (layout_find(newest, entry->member->id) == NULL)
            continue;
        has_heard_all = has_heard_all && entry->clock_heard;
        greeted = is_freshly_greeted(core, entry) ? entry : greeted;
    }
    return has_heard_all || greeted == NULL ? core->clock_off_us
                                            : greeted->clock_ahead_us + greeted->clock_off_us;
}

static void set_median(struct core *core)
{
    int64_t ahead_us[MEDIAN_OF_MAX];
    size_t count = 0;
    for (size_t i = 0; i < members_count(core) && count < MEDIAN_OF_MAX; i++) {
        const struct member *member = members_at(core, i);
        bool is_running =
            members_alive(core, member->id) || is_freshly_greeted(core, core->members->list[i]);
        if (member->storing && is_running &&
            (member->id == core->id || core->members->list[i]->clock_heard))
            ahead_us[count++] = member->id == core->id ? 0 : swim_clock_ahead_us(core, i);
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

void swim_clock_stepped(struct core *core, int64_t step_us)
{
    if (step_us > -CLOCK_STEP_US && step_us < CLOCK_STEP_US)
        return;
    for (size_t i = 1; i < members_count(core); i++)
        if (core->members->list[i]->clock_heard)
            core->members->list[i]->clock_ahead_us -= step_us;
    core->clock_off_us -= step_us;
    set_median(core);
}

void swim_clock_heard(struct core *core, struct member_entry *m, uint64_t wall_us)
{
    if (wall_us == 0 || wall_us > INT64_MAX || core->wall_us <= 0)
        return; /* of an older version, or before 1970 */
    /* What is late says less than it is: the highest counts, and is forgotten after a while. */
    int64_t ahead_us = (int64_t)wall_us - core->wall_us;
    int64_t lost_us = m->clock_ahead_us - ahead_us;
    m->clock_ahead_us = lost_us > 0 && m->clock_heard ? m->clock_ahead_us - lost_us / 4 : ahead_us;
    m->clock_heard = true;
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
    if (entry == NULL || wall_us == 0 || wall_us > HELLO_TIME_US_MAX ||
        cluster_us > HELLO_TIME_US_MAX || core->wall_us <= 0)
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
