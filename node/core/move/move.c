/* move: the life of a cluster seen from one member: founding it or being taken in, then following
 * its layouts (protocol/rebalancing.md#layout-changes). One timer looks at what is due; events only
 * make it come sooner.
 * Enters from boot (start), view (something changed) and swim (members); leaves to move_*.c. */
#include "core/admin_log/admin_log.h"
#include "core/history/cluster_snapshots.h"
#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "core/move/initial_copy.h"
#include "core/move/move_priv.h"

#include <stdlib.h>

struct move *move_new(struct core *core)
{
    (void)core;
    struct move *move = base_alloc(sizeof *move);
    move->version = 1;
    move_holds_init(move);
    move->initial_copy = initial_copy_new();
    copy_serves_init(&move->copy_serves);
    move_raises_init(move);
    move_changes_init(move);
    move_give_init(move);
    move->surveys = surveys_new();
    return move;
}

void move_free(struct move *move)
{
    if (!move)
        return;
    blob_unref(&move->proposal);
    free(move->expect);
    move_holds_free(move);
    initial_copy_free(move->initial_copy);
    copy_serves_free(&move->copy_serves);
    move_raises_free(move);
    pool_free(&move->changes);
    pool_free(&move->quorum_changes);
    free(move->removals);
    move_recover_free(move);
    move_give_free(move);
    surveys_free(move->surveys);
    free(move);
}

/* With --expect, the other nodes are connected already. An older one among them must be able to
 * join, because the cluster cannot reach its size without it. */
static uint32_t first_protocol(const struct core *core)
{
    enum { EXPECT_PROTOCOL = 5 }; /* of the first release with --expect */
    char name[1];
    uint64_t oldest = max_u64(rpc_guest(core, name, sizeof name), EXPECT_PROTOCOL);
    return core->config.expect != 0 ? (uint32_t)min_u64(oldest, core->protocol.speaks)
                                    : core->protocol.speaks;
}

/* Layout 1 has the founder alone, which holds everything. */
static void found_cluster(struct core *core)
{
    const struct core_config *config = &core->config;
    uint8_t cluster[CLUSTER_ID_SIZE];
    prng_bytes(&core->prng, cluster, sizeof cluster);
    struct layout_member self = {.id = core->id, .weight = config->weight};
    memcpy(self.zone, config->zone, sizeof self.zone);
    struct layout *layout = layout_new(1, cluster, config->partitions, config->replicas,
                                       config->write_quorum, config->read_quorum, &self, 1);
    core->move->founding = true;
    protocol_activate(core, first_protocol(core)); /* on the disk before the layout is */
    core_log(core, LOG_INFO, "creating a new cluster");
    history_found(core);
    admin_log_on_founded(core, layout);
    view_found(core, layout);
}

bool move_in_cluster(const struct core *core)
{
    static const uint8_t none[CLUSTER_ID_SIZE];
    return core->move->founding || view_newest(core) ||
           memcmp(core->self.cluster, none, CLUSTER_ID_SIZE) != 0;
}

static void check_ready(struct core *core)
{
    const struct layout *newest = view_newest(core);
    bool outside = core->move->place != PLACE_IN; /* it coordinates for others, owning nothing */
    if (!core->ready && newest &&
        (!core->config.storing || outside || layout_find(newest, core->id))) {
        founding_compare(core);
        core_set_ready(core);
    }
}

/* How many storing members have found each other, this one included, while none is in a cluster? 0:
 * one is, and takes the others in. */
static unsigned newcomers(const struct core *core)
{
    static const uint8_t none[CLUSTER_ID_SIZE];
    unsigned count = 0;
    for (size_t i = 0; i < members_count(core); i++) {
        const struct member *member = members_at(core, i);
        if (!member->storing || !members_alive(core, member->id))
            continue;
        if (memcmp(member->cluster, none, sizeof none) != 0)
            return 0;
        count++;
    }
    return count;
}

static void say_waiting(struct core *core)
{
    struct move *move = core->move;
    if (core->ready || move->founding || core->now_us < move->say_at_us)
        return;
    move->say_at_us = core->now_us + MOVE_SAY_MS * 1000;
    char refusal[400];
    rpc_refusal(core, refusal, sizeof refusal);
    if (refusal[0])
        core_log(core, LOG_WARNING, "cannot join yet: refused by %s", refusal);
    else if (move_witness_obstacle(core) != NULL)
        core_log(core, LOG_WARNING, "cannot join yet: %s", move_witness_obstacle(core));
    else if (!move_in_cluster(core) && expect_reason(core) != NULL)
        core_log(core, LOG_WARNING, "waiting for a cluster (--expect %u): %s", core->config.expect,
                 expect_reason(core));
    else if (!move_in_cluster(core) && newcomers(core) > 1)
        core_log(core, LOG_WARNING,
                 "waiting for a cluster: the %u nodes that have found each other belong to none. "
                 "To create the cluster, start one of them without a seed, or all with "
                 "--expect N",
                 newcomers(core));
    else if (!move_in_cluster(core))
        core_log(core, LOG_WARNING, "waiting for a seed to answer (%s%s)",
                 core->config.seed_count ? core->config.seeds[0] : "none given",
                 core->config.seed_count > 1 ? " and others" : "");
    else
        core_log(core, LOG_WARNING, "waiting to be added to the cluster's layout");
}

/* Q is known from the first layout on. */
static bool sized(struct core *core)
{
    struct move *move = core->move;
    uint32_t count = view_partition_slots(core);
    if (move->not_before_us || count == 0)
        return count != 0;
    move->not_before_us = base_alloc(count * sizeof *move->not_before_us);
    move->targets = base_alloc(count * sizeof *move->targets);
    move->approvals = base_alloc(count * sizeof *move->approvals);
    move->kept = base_alloc(count * sizeof *move->kept);
    return true;
}

static void step(struct core *core, struct timer *timer)
{
    if (view_oldest(core) != view_newest(core))
        core->changed_us = core->now_us;
    timer_set_poll(core, timer, MOVE_STEP_MS, step);
    if (expect_step(core))
        found_cluster(core);
    say_waiting(core);
    move_choose(core);
    if (!core->config.storing || !sized(core))
        return;
    move_recover(core);
    initial_copy_step(core);
    move_hold(core);
    move_tell(core);
    move_check_finish(core); /* of what was held before a start, too */
    move_give(core);
    move_announce_emptied(core);
}

enum pace_priority move_priority(struct core *core, uint32_t partition)
{
    const struct layout *previous = view_layout(core, view_newest(core)->number - 1);
    node_id replicas[REPLICAS_MAX];
    if (previous == NULL || partition >= layout_partition_count(previous) ||
        view_mute(core, partition))
        return PACE_DEGRADED;
    size_t count = layout_owners(previous, partition, replicas);
    for (size_t i = 0; i < count; i++)
        if (gone_is(core, replicas[i]) || !members_alive(core, replicas[i]))
            return PACE_DEGRADED;
    return PACE_NORMAL;
}

void move_wake(struct core *core)
{
    if (core->started)
        timer_set(core, &core->move->step, core->now_us, step);
}

void move_start(struct core *core)
{
    struct move *move = core->move;
    move->say_at_us = core->now_us + MOVE_SAY_MS * 1000 / 5;
    timer_set_after_ms(core, &move->step, MOVE_STEP_MS, step);
    bool is_first = core->config.storing && core->config.seed_count == 0 &&
                    core->config.expect == 0 && !move_in_cluster(core);
    if (is_first && core->config.witness)
        core_stop(core, -EINVAL, "a witness cannot create a cluster; give it a data node as --seed");
    else if (is_first)
        found_cluster(core);
    move_place_changed(core);
    check_ready(core);
}

void move_view_changed(struct core *core)
{
    core->move->version++;
    move_forget_on_view_changed(core);
    move_fork_on_view_changed(core);
    move_place_changed(core);
    check_ready(core);
    move_wake(core);
}

void move_on_member(struct core *core, const struct member *member)
{
    (void)member;
    move_wake(core);
}
