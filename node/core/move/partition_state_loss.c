/* partition_state_loss: takes partitions out of the quorums when this node finds that it has lost
 * state for them: at a start, from a peer, or in a corrupt record
 * (protocol/recovery.md#lost-state). move_recover.c brings them back. Where no replica can have the
 * lost writes, the node records a loss. */
#include "core/losses/losses.h"
#include "core/losses/torn_file_list.h"
#include "core/members/identity.h"
#include "core/move/move_priv.h"
#include "core/replica/replica.h"

static uint32_t newest_number(const struct core *core)
{
    return view_newest(core) != NULL ? view_newest(core)->number : 0;
}

static bool has_other_replicas(const struct core *core, uint32_t partition)
{
    struct electorate electorate;
    view_electorate(core, partition, 0, 0, &electorate);
    return electorate.member_count > 1;
}

bool move_awaits_layout(const struct core *core, uint32_t partition)
{
    return newest_number(core) < core->move->set_back.lacks_layout &&
           !has_other_replicas(core, partition);
}

bool move_forgot(struct core *core, enum state_loss loss, struct batch *batch)
{
    bool recovers = false;
    if (loss == STATE_LOST_UNSYNCED)
        power_cut_note(core, batch);
    for (uint32_t i = 0; i < view_partition_count(core); i++) {
        struct partition *partition = view_partition(core, i);
        bool owns = view_owner(core, i, core->id);
        if (!partition->mute && (!owns || loss == STATE_INTACT))
            continue;
        if (!has_other_replicas(core, i) && !(owns && move_awaits_layout(core, i))) {
            partition->mute = false; /* what the one replica has is all there is */
            partition->fork = (struct partition_fork){0};
        } else if (owns) {
            view_note_lost_state(core, i, loss == STATE_SET_BACK);
        }
        recovers = recovers || (owns && partition->mute);
        view_save_partition(core, i, batch);
    }
    return recovers;
}

/* ---- losses ---- */

/* Adds a data loss report to `batch`, once for all partitions and all reports of one rollback. */
static void record_loss(struct core *core, const char *cause, const char *others,
                        struct batch *batch)
{
    if (core->move->has_recorded_loss)
        return;
    core->move->has_recorded_loss = true;
    losses_add(core, LOSS_OUTDATED, slice_of(NULL, 0), "%s: %s, and %s; run toystore check",
               core->config.name, cause, others);
    losses_put(core, batch);
}

void move_record_sole_loss(struct core *core, const char *cause, struct batch *batch)
{
    for (uint32_t i = 0; i < view_partition_count(core); i++)
        if (view_owner(core, i, core->id) && !has_other_replicas(core, i)) {
            record_loss(core, cause, "no other node has the writes that it lacks", batch);
            return;
        }
}

void move_record_forked_loss(struct core *core)
{
    struct batch batch = {.need = BATCH_ESSENTIAL};
    record_loss(core, "a rollback or salvage has left too few current replicas of some data",
                "later writes may be lost", &batch);
    if (batch.count > 0)
        disk_commit(core, &batch, false, (struct resume){0});
}

void move_record_unmerged_loss(struct core *core, const char *peer, struct batch *batch)
{
    losses_add(core, LOSS_OUTDATED, slice_of(NULL, 0),
               "%s was restored to an earlier state, and the cluster has gone on without %s, which "
               "may have the only copy of later writes",
               core->config.name, peer);
    losses_put(core, batch);
}

/* ---- an older copy of the data directory ---- */

void move_set_back(struct core *core, uint32_t layout, struct resume resume)
{
    struct move *move = core->move;
    struct batch batch = {.need = BATCH_ESSENTIAL};
    if (move->set_back.lacks_layout == 0)
        core_log(core, LOG_WARNING,
                 "the other members know a later state of this node: its data directory is an "
                 "older copy, and the missing data is fetched from the other replicas");
    core->forgot = true;
    move->set_back.lacks_layout =
        (uint32_t)max_u64(move->set_back.lacks_layout, max_u64(layout, 1));
    move->set_back.marked_layout = newest_number(core);
    move_forgot(core, STATE_SET_BACK, &batch);
    /* In a newer layout, other replicas may have the data. */
    if (newest_number(core) >= move->set_back.lacks_layout)
        move_record_sole_loss(core, "its data directory was set back to an older copy", &batch);
    move_recover_restart(core);
    identity_put(core, &batch);
    disk_commit(core, &batch, true, resume);
    move->version++;
    move_wake(core);
}

/* After a rollback, also makes the partitions of each newly learned layout recover, since this node
 * may have accepted writes in it. No recovery ends earlier: the sources refuse an older view, and a
 * sole replica waits. */
void move_forget_on_view_changed(struct core *core)
{
    struct move *move = core->move;
    if (move->set_back.lacks_layout == 0 || move->set_back.marked_layout == newest_number(core))
        return;
    bool may_have_voted = move->set_back.marked_layout < move->set_back.lacks_layout;
    for (uint32_t i = 0; i < view_partition_count(core); i++)
        may_have_voted = may_have_voted || view_mute(core, i);
    if (may_have_voted)
        move_set_back(core, 0, (struct resume){0});
    else
        move->set_back.lacks_layout = 0;
}

/* ---- a corrupt record ---- */

static void drop_if_corrupt(struct core *core, struct replica_work *work)
{
    (void)core;
    work->drop = work->damaged;
}

void move_on_damage(struct core *core, struct slice key)
{
    uint32_t number = view_partition_of(core, key);
    uint32_t layout = view_layout_of_key(key);
    if (layout != 0) {
        /* A layout that is known here was chosen; nobody asks for its key any more. One that is
         * not yet chosen stays UNKNOWN until the others have chosen it. */
        if (layout <= view_newest(core)->number)
            replica_run(core, key, drop_if_corrupt, replica_no_change, 0, 0);
        return;
    }
    if (core->move->damaged.count < DAMAGED_MAX && map_get(&core->move->damaged, key) == NULL) {
        map_put(&core->move->damaged, key, core);
        /* The sources that were compared before did not give this key, because it was equal. */
        move_hold_repeat(core, number);
    }
    if (view_partition(core, number)->mute || !has_other_replicas(core, number) ||
        !view_owner(core, number, core->id))
        return; /* the only copy stays UNKNOWN until it is replaced */
    core_log(core, LOG_WARNING, "recovering partition %u from the other replicas", number);
    struct batch batch = {0};
    view_note_lost_state(core, number, false);
    view_save_partition(core, number, &batch);
    disk_commit(core, &batch, true, (struct resume){0});
    core->move->version++;
    move_wake(core);
}
