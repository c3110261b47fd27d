/* diverged_partition_merge: merges the two histories of a partition, after a replica has served
 * from a data directory that was set back (protocol/forks.md#merging-registers).
 *
 * A replica that learns of the fork stops serving the partition before it exchanges any record. Its
 * recovery has the other replicas stop too, and merges their copies by
 * rules/diverged_record_merge.h. The others then follow the first replica that has finished. */
#include "base/name_quoting.h"
#include "core/history/cluster_snapshots.h"
#include "core/members/rollback_fork_detection.h"
#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "core/move/move_hold.h"
#include "core/replica/replica.h"
#include "rules/diverged_record_merge.h"

enum { MERGE_STALLED_MS = 30000 };

static bool is_forked(struct core *core, uint32_t partition)
{
    return view_partition(core, partition)->fork.epoch != 0;
}

/* Stops serving a partition with diverged histories. Each merge may record one new data loss. */
static void begin_fork(struct core *core, uint32_t partition, struct batch *batch)
{
    if (!core->move->is_merging) {
        core->move->has_recorded_loss = false;
        core->move->merges++;
        batch_put(batch, TOYSTORE_META, slice_str(META_MERGE_UNCHECKED), slice_str("1"));
    }
    core->move->is_merging = true;
    view_note_lost_state(core, partition, false);
    core->move->version++;
}

static bool is_shared(const struct core *core, uint32_t partition, node_id node)
{
    return view_owner(core, partition, core->id) && view_owner(core, partition, node);
}

void move_on_fork(struct core *core, node_id node)
{
    const struct member *member = members_find(core, node);
    struct batch batch = {.need = BATCH_ESSENTIAL};
    for (uint32_t i = 0; i < view_partition_count(core); i++) {
        struct partition_fork *fork = &view_partition(core, i)->fork;
        if (!is_shared(core, i, node))
            continue;
        /* With two culprits, a write may be on these alone. */
        bool has_another = fork->node != 0 && fork->node != node;
        *fork = (struct partition_fork){FORK_UNJOINED, has_another ? 0 : node};
        begin_fork(core, i, &batch);
        view_save_partition(core, i, &batch);
    }
    if (batch.count == 0)
        return;
    core_log(core, LOG_WARNING,
             "%s has served before it learned that its data directory was set back; its "
             "partitions wait for a merge of both histories",
             member != NULL ? quote_name(member->name) : "a node");
    move_recover_restart(core);
    disk_commit(core, &batch, true, (struct resume){0});
    history_doubt_snapshots(core); /* each history's snapshots get the other's writes */
    move_wake(core);
}

bool move_fork_join(struct core *core, uint32_t partition, struct partition_fork fork,
                    struct batch *batch)
{
    struct partition *state = view_partition(core, partition);
    bool is_new = !is_forked(core, partition);
    if (!view_owner(core, partition, core->id) || fork.epoch <= state->held.epoch)
        return false;
    /* A replica that was set back, and has not served, has nothing to add to a merge. */
    bool stays_out = !is_new || (state->mute && era_is_unknown(state->voted));
    if (fork.epoch == FORK_UNJOINED ? stays_out : !is_new && state->fork.epoch != FORK_UNJOINED)
        return false;
    state->fork.epoch = fork.epoch;
    if (is_new && fork.node != core->id)
        state->fork.node = fork.node;
    begin_fork(core, partition, batch);
    view_save_partition(core, partition, batch);
    return is_new;
}

/* Returns true, and schedules another merge, if this node is the one that served after a rollback:
 * it may have writes that no other replica has. A restart before the next commit repeats this. */
bool move_fork_needs_own_merge(struct core *core, uint32_t partition)
{
    struct partition_fork *fork = &view_partition(core, partition)->fork;
    if (fork->node != core->id)
        return false;
    fork->epoch = FORK_UNJOINED;
    return true;
}

node_id move_stalled_merger(const struct core *core)
{
    const struct move *move = core->move;
    bool is_stalled = move->recovery_wait.merging > 0 &&
                      core->now_us >= move->merge_advanced_us + MERGE_STALLED_MS * 1000ULL;
    return is_stalled ? move->recovery_wait.merger : 0;
}

void move_fork_on_view_changed(struct core *core)
{
    struct batch batch = {.need = BATCH_ESSENTIAL};
    for (uint32_t i = 0; i < view_partition_count(core); i++) {
        if (!is_forked(core, i) || view_owner(core, i, core->id))
            continue;
        /* No layout finishes before a merge has read the replicas that have joined it. */
        struct partition_fork *fork = &view_partition(core, i)->fork;
        if (fork->epoch == FORK_UNJOINED || fork->node == core->id)
            move_record_forked_loss(core);
        *fork = (struct partition_fork){0};
        view_save_partition(core, i, &batch);
    }
    if (batch.count > 0)
        disk_commit(core, &batch, false, (struct resume){0});
}

uint64_t move_merges_ended(const struct core *core)
{
    return core->move->merges - core->move->is_merging;
}

/* ---- one key ---- */

static void drop_register(struct replica_work *work)
{
    work->record.has_register = false;
    work->record.reg = (struct reg){0};
    work->entry.settled = false;
    work->write = true;
    work->drop = work->record.sloppy_count == 0;
}

static void report_displaced(struct core *core, const struct replica_work *work,
                             const struct record *theirs, const struct record *merged,
                             enum fork_outcome outcome)
{
    const struct version *winner = &merged->reg.version, *own = &work->record.reg.version;
    struct version loser = op_id_equal(&winner->op, &own->op) ? theirs->reg.version : *own;
    if (outcome == FORK_MODE_LEFT && loser.kind != TOYSTORE_DIRECTORY) { /* its contents are kept */
        loser.value = winner->value;
        loser.extra = winner->extra;
        loser.checksum = winner->checksum;
        loser.attributes.size = winner->attributes.size;
    }
    core->hooks->displaced(core, work->key, winner, &loser);
}

/* Returns the cover of the version that the source has displaced in a merge that this replica has
 * joined, or NULL. The replicas of a layout that has finished since need not know of that merge. */
static const struct cover *displaced_by_source(struct core *core, const struct hold *hold,
                                               const struct record *own,
                                               const struct record *theirs)
{
    const struct cover *cover = theirs->has_register ? fork_find_displaced(&theirs->reg) : NULL;
    if (cover == NULL || cover->era.epoch < view_partition(core, hold->partition)->fork.epoch ||
        cover->era.layout < view_oldest(core)->number)
        return NULL;
    return own->has_register && ballot_compare(&own->reg.ballot, &theirs->reg.ballot) >= 0 ? NULL
                                                                                           : cover;
}

void hold_watch_source(struct core *core, const struct hold *hold, const struct take *take,
                       const struct replica_work *work, const struct record *theirs)
{
    bool has_joined = is_forked(core, hold->partition);
    if ((has_joined || hold->mode == HOLD_FORKED) && fork_is_location(work->key))
        core->hooks->relocated(core, work->key);
    const struct cover *found =
        has_joined ? displaced_by_source(core, hold, &work->record, theirs) : NULL;
    if (found == NULL)
        return;
    struct cover cover = *found;
    struct version loser = {.op = {cover.session, cover.sequence},
                            .kind = TOYSTORE_INTERNAL,
                            .node = hold->electorate.members[__builtin_ctz(take->source)],
                            .covers = &cover,
                            .cover_count = 1};
    loser.checksum = version_checksum(&loser);
    core->hooks->displaced(core, work->key, NULL, &loser);
}

bool hold_merge_fork(struct core *core, const struct hold *hold, const struct take *take,
                     struct replica_work *work, const struct record *theirs)
{
    const struct partition *partition = view_partition(core, hold->partition);
    const struct fork_facts facts = {
        .era = hold->era,
        .collected = partition->collected,
        .served_since_us = partition->fork.node == core->id ? forks_served_since_us(core) : 0,
        .unstamped = protocol_allows(core, PROTOCOL_AUDITS)};
    struct record merged;
    if (take->theirs.size == 0 && (take->source & hold->current) != 0 &&
        work->record.has_register && fork_is_obsolete(&facts, &work->record.reg)) {
        drop_register(work);
        return true;
    }
    enum fork_outcome outcome =
        fork_merge(&work->arena, work->key, &facts, &work->record, theirs, &merged);
    if (outcome == FORK_BY_BALLOT)
        return false;
    if (outcome != FORK_MERGED) /* first, so that no crash leaves the merge without its loss */
        report_displaced(core, work, theirs, &merged, outcome);
    work->record = merged;
    work->entry.settled = false;
    if (ballot_compare(&merged.reg.ballot, &work->entry.promised) > 0)
        work->entry.promised = merged.reg.ballot;
    work->write = true;
    return true;
}
