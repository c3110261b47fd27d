/* move_recover: prepares the recovery of partitions in which this replica has lost state
 * (protocol/recovery.md#ways-to-recover). A round asks the other replicas for their state, lets
 * rules/partition_recovery_sources.h choose the sources, and has them record the epoch. move_hold.c
 * then copies from them. One round covers many partitions; those that must wait are tried again in
 * the next. */
#include <stdio.h>
#include <stdlib.h>

#include "base/name_quoting.h"
#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "core/move/move_priv.h"

/* One mute partition in a round. */
struct patient {
    uint32_t partition;
    struct view view; /* what the electorate is of */
    struct electorate electorate;
    struct recovery_answers answers;
    uint32_t highest;     /* epoch that any replica had noted when asked */
    uint32_t least;       /* the first epoch in which no recovering replica has voted */
    struct era ahead_era; /* the earliest catch-up among `answers.ahead` */
    struct recovery_plan plan;
    bool needs_consent; /* it would wait, unless an administrator gives up unsynced writes */
    uint32_t epoch; /* that the sources must note */
    uint32_t noted; /* mask of those that have */
};

/* A round: first everybody is asked (epoch 0), then the sources are told the epoch. */
struct recover {
    struct patient *patients;
    uint32_t count;
    bool raising;
    bool is_void;  /* see move_recover_restart() */
    unsigned open; /* calls, and one while they are being sent */
};

static void round_next(struct core *core);

/* ---- asking ---- */

static void note_recovering(struct patient *patient, uint32_t bit, struct era voted, bool forked)
{
    patient->answers.recovering |= bit;
    patient->answers.forked |= forked ? bit : 0;
    if (era_is_unknown(voted))
        patient->answers.set_back |= bit;
    else
        patient->least = (uint32_t)max_u64(patient->least, voted.epoch + 1);
}

static void note_sound(struct core *core, struct patient *patient, uint32_t bit,
                       struct era caught_up)
{
    const struct partition *own = view_partition(core, patient->partition);
    struct era voted = own->voted;
    if (own->fork.epoch != 0) /* only a merge that this replica has joined has read its copy */
        voted = (struct era){patient->view.newest, own->fork.epoch - 1};
    patient->answers.sound |= bit;
    if (!recovery_is_ahead(caught_up, voted, patient->view.newest))
        return;
    if (patient->answers.ahead == 0 || era_compare(caught_up, patient->ahead_era) < 0)
        patient->ahead_era = caught_up;
    patient->answers.ahead |= bit;
}

static void said(struct core *core, struct patient *patient, node_id from,
                 const struct raise_fork_item *item)
{
    int index = electorate_index(&patient->electorate, from);
    if (index < 0)
        return;
    uint32_t bit = (uint32_t)1 << index;
    if (core->move->recover->raising) {
        patient->noted |= item->epoch == patient->epoch ? bit : 0;
        return;
    }
    patient->highest = (uint32_t)max_u64(patient->highest, item->epoch);
    if (item->mute)
        note_recovering(patient, bit, item->era, item->forked);
    else
        note_sound(core, patient, bit, item->era);
}

/* An older member sends no era. Its `Holding` may say that it has caught up in the current one. */
static bool read_item(struct core *core, node_id from, struct cursor *cursor,
                      struct raise_fork_item *ret)
{
    struct cursor with_fork = *cursor, with_era = *cursor;
    struct raise_item item;
    struct raise_era_item older;
    if (!raise_item_read(cursor, &item) || item.partition >= view_partition_count(core))
        return false;
    if (raise_fork_item_read(&with_fork, ret))
        return true;
    *ret = (struct raise_fork_item){item.partition, item.epoch, item.mute, {0, 0}, false};
    if (raise_era_item_read(&with_era, &older))
        ret->era = older.era;
    else if (!item.mute && holder_holds(core, from, item.partition))
        ret->era = view_era(view_of(core, item.partition));
    return true;
}

static void answered(struct core *core, uint64_t handle, uint64_t index,
                     const struct rpc_answer *answer)
{
    struct recover *recover = core->move->recover;
    struct raise_reply reply;
    (void)handle;
    (void)index;
    if (answer->status == TOYSTORE_OK && raise_reply_decode(answer->result, &reply) &&
        reply.status == TOYSTORE_OK) {
        struct cursor cursor = cursor_of(reply.items.items);
        struct raise_fork_item item;
        uint32_t at = 0; /* both lists are in the order of partitions */
        for (uint32_t i = 0; i < reply.items.count && read_item(core, answer->from, &cursor, &item);
             i++) {
            while (at < recover->count && recover->patients[at].partition < item.partition)
                at++;
            if (at < recover->count && recover->patients[at].partition == item.partition)
                said(core, &recover->patients[at], answer->from, &item);
        }
    }
    if (--recover->open == 0)
        round_next(core);
}

static bool asked(const struct recover *recover, const struct patient *patient, node_id id)
{
    int index = electorate_index(&patient->electorate, id);
    return index >= 0 && (!recover->raising || (patient->plan.sources >> index & 1) != 0);
}

static void ask_member(struct core *core, node_id id)
{
    struct recover *recover = core->move->recover;
    struct buf items = {0};
    uint32_t count = 0;
    for (uint32_t i = 0; i < recover->count; i++) {
        const struct patient *patient = &recover->patients[i];
        if (!asked(recover, patient, id))
            continue;
        const struct partition_fork *fork = &view_partition(core, patient->partition)->fork;
        bool stops_receiver =
            recover->raising ? recovery_merges(patient->plan.kind) : fork->epoch == FORK_UNJOINED;
        raise_culprit_item_encode(&items, &(struct raise_culprit_item){.partition = patient->partition,
                                                                       .epoch = patient->epoch,
                                                                       .mute = stops_receiver,
                                                                       .culprit = fork->node});
        count++;
    }
    if (count != 0) {
        recover->open++;
        rpc_call(core, id, METHOD_RAISE,
                 RPC_PARAMS(raise_request, {.layout = view_newest(core)->number,
                                            .items = {count, buf_slice(&items)}}),
                 SYNC_TIMEOUT_MS, answered, 0, 0);
    }
    buf_free(&items);
}

static void ask_layout(struct core *core, const struct layout *layout, const struct layout *but)
{
    for (size_t i = 0; i < layout->member_count; i++) {
        node_id id = layout->members[i].id;
        if (id != core->id && !layout->members[i].gone && (!but || !layout_find(but, id)))
            ask_member(core, id);
    }
}

static void own_noted(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)event;
    (void)resume;
    if (--core->move->recover->open == 0)
        round_next(core);
}

/* This node notes the raised epochs too, fsynced, before it holds. */
static void note_own(struct core *core)
{
    struct recover *recover = core->move->recover;
    struct view_epoch *epochs = base_alloc((recover->count + 1) * sizeof *epochs);
    struct batch batch = {.need = BATCH_ESSENTIAL};
    size_t count = 0;
    for (uint32_t i = 0; i < recover->count; i++) {
        const struct patient *patient = &recover->patients[i];
        if (patient->plan.kind != RECOVERY_WAITS)
            epochs[count++] = (struct view_epoch){patient->partition, patient->epoch};
        if (recovery_merges(patient->plan.kind))
            move_fork_join(core, patient->partition, (struct partition_fork){patient->epoch, 0},
                           &batch);
    }
    if (batch.count > 0) /* the fsync of the epochs covers it */
        disk_commit(core, &batch, false, (struct resume){0});
    recover->open++;
    view_raise_many(core, epochs, count, resume_to(own_noted, 0, 0));
    free(epochs);
}

static void ask_all(struct core *core)
{
    struct recover *recover = core->move->recover;
    const struct layout *oldest = view_oldest(core), *newest = view_newest(core);
    recover->open = 1;
    if (recover->raising)
        note_own(core);
    ask_layout(core, newest, NULL);
    if (oldest != newest)
        ask_layout(core, oldest, newest);
    if (--recover->open == 0)
        round_next(core);
}

/* ---- judging ---- */

/* The absent replica may have the only sound copy of an fsynced record that is corrupt here. */
static bool has_corrupt_record(const struct core *core, uint32_t partition)
{
    MAP_EACH(entry, &core->move->damaged)
    {
        if (view_partition_of(core, map_key(entry)) == partition)
            return true;
    }
    return false;
}

static void plan_with_consent(struct core *core, struct patient *patient)
{
    struct recovery_answers answers = patient->answers;
    answers.gives_up_unsynced = true;
    struct recovery_plan plan = recovery_plan(&patient->electorate, &answers);
    patient->needs_consent =
        plan.kind == RECOVERY_JOINT && !has_corrupt_record(core, patient->partition);
    if (patient->needs_consent && core->move->gives_up_unsynced)
        patient->plan = plan;
}

static void judge(struct core *core, struct patient *patient)
{
    uint32_t *target = &core->move->targets[patient->partition];
    uint32_t own = view_of(core, patient->partition).epoch;
    uint32_t highest = (uint32_t)max_u64(own, patient->highest);
    if (patient->answers.ahead != 0 && move_fork_needs_own_merge(core, patient->partition))
        patient->answers.ahead = *target = 0;
    patient->plan = recovery_plan(&patient->electorate, &patient->answers);
    if (patient->plan.kind == RECOVERY_WAITS)
        plan_with_consent(core, patient);
    if (patient->plan.kind == RECOVERY_FROM_ONE) /* its catch-up has fenced what was forgotten */
        patient->epoch = highest;
    if (patient->plan.kind == RECOVERY_FROM_ONE || patient->plan.kind == RECOVERY_WAITS)
        return;
    /* The merge that it has joined has a new epoch already. Another would interrupt it. */
    uint32_t joined = view_partition(core, patient->partition)->fork.epoch;
    if (joined != FORK_UNJOINED)
        *target = (uint32_t)max_u64(*target, joined);
    /* One more than anybody has noted, the first time; later, whatever others raised meanwhile is
     * above what was forgotten, too. */
    *target = *target == 0 ? highest + 1 : (uint32_t)max_u64(*target, highest);
    patient->epoch = *target = (uint32_t)max_u64(*target, patient->least);
}

/* Counts the partition for move_describe_recovery_wait(), if it waits for a replica. */
static void note_wait(const struct patient *patient, struct recovery_wait *wait)
{
    const struct recovery_answers *answers = &patient->answers;
    uint32_t absent = electorate_all(&patient->electorate) &
                      ~(answers->sound | answers->recovering | answers->gone);
    uint32_t merging = answers->culprit & answers->forked & ~answers->self;
    if (patient->plan.kind == RECOVERY_WAITS && absent == 0 && merging != 0) {
        wait->merging++;
        wait->merger = patient->electorate.members[__builtin_ctz(merging)];
    }
    if (patient->plan.kind != RECOVERY_WAITS || absent == 0)
        return;
    wait->partitions++;
    wait->resumable += patient->needs_consent;
    if ((absent & ~answers->culprit) != 0)
        absent &= ~answers->culprit;
    wait->absent = patient->electorate.members[__builtin_ctz(absent)];
    if ((answers->set_back & answers->self) != 0)
        wait->cause = WAITS_SET_BACK;
    else if (answers->forked != 0 && wait->cause == WAITS_CRASHED)
        wait->cause = WAITS_FORKED;
}

node_id move_describe_recovery_wait(const struct core *core, char *text, size_t size)
{
    static const char *const causes[] = {
        [WAITS_CRASHED] = "has lost recent writes in a crash or to corruption",
        [WAITS_FORKED] = "must merge the writes of a node that was set back",
        [WAITS_SET_BACK] = "was set back to an older state of its data directory"};
    const struct recovery_wait *wait = &core->move->recovery_wait;
    const struct member *member = members_find(core, wait->absent);
    char id[17];
    if (wait->partitions == 0 || rpc_reachable(core, wait->absent))
        return 0;
    snprintf(id, sizeof id, "%016llx", (unsigned long long)wait->absent);
    const char *name = member != NULL ? member->name : id;
    snprintf(text, size,
             "%s %s, and cannot recover %u partition%s while %s is down, which may have the only "
             "copy of some writes",
             quote_name(core->self.name), causes[wait->cause], wait->partitions,
             wait->partitions == 1 ? "" : "s", quote_name(name));
    return wait->absent;
}

bool move_can_resume(const struct core *core)
{
    return core->move->recovery_wait.resumable > 0;
}

bool move_resume(struct core *core, char *reason, size_t reason_size)
{
    struct move *move = core->move;
    move->gives_up_unsynced = move->gives_up_unsynced || move_can_resume(core);
    if (move->gives_up_unsynced)
        core_log(core, LOG_WARNING,
                 "resuming without the nodes that are down, as requested; writes that were not "
                 "fsynced may be lost");
    else if (move->recovery_wait.partitions > 0)
        snprintf(reason, reason_size,
                 "%s cannot resume, because a node that is down may have the only copy of fsynced "
                 "writes; see toystore status",
                 quote_name(core->self.name));
    else
        snprintf(reason, reason_size,
                 "%s waits for no other node; toystore status shows the command for one that does",
                 quote_name(core->self.name));
    return move->gives_up_unsynced;
}

/* An older member merges by ballots, and may do so first. */
static enum hold_risk risk_of(const struct core *core, const struct patient *patient)
{
    if (patient->plan.kind == RECOVERY_FORKED ||
        (patient->plan.kind == RECOVERY_MERGE && !protocol_allows(core, PROTOCOL_MERGES)))
        return RISK_SYNCED;
    return patient->needs_consent ? RISK_UNSYNCED : RISK_USUAL;
}

static struct approval approval_of(struct core *core, const struct patient *patient)
{
    static const enum hold_mode modes[] = {[RECOVERY_FROM_QUORUM] = HOLD_RECOVER,
                                           [RECOVERY_FROM_ONE] = HOLD_FOLLOW,
                                           [RECOVERY_JOINT] = HOLD_SALVAGE,
                                           [RECOVERY_MERGE] = HOLD_FORKED,
                                           [RECOVERY_FORKED] = HOLD_FORKED};
    struct view view = view_of(core, patient->partition);
    struct era reached = view_era(view), own = view_partition(core, patient->partition)->held;
    /* It gets as far as its one source, unless its own registers were never compared in this
     * layout. An ordinary catch-up does the rest. */
    if (patient->plan.kind == RECOVERY_FROM_ONE)
        reached = own.layout == view.newest ? patient->ahead_era : own;
    return (struct approval){.view = view,
                             .mode = modes[patient->plan.kind],
                             .sources = patient->plan.sources,
                             .met = patient->plan.met,
                             .reached = reached,
                             .current = patient->plan.sources & ~patient->answers.set_back,
                             .risk = risk_of(core, patient)};
}

static void round_end(struct core *core)
{
    struct move *move = core->move;
    free(move->recover->patients);
    free(move->recover);
    move->recover = NULL;
    move->recover_at_us = core->now_us + RECOVER_RETRY_MS * 1000;
}

static void round_next(struct core *core)
{
    struct move *move = core->move;
    struct recover *recover = move->recover;
    if (recover->is_void) {
        round_end(core);
        return;
    }
    if (!recover->raising) {
        uint32_t merging = move->recovery_wait.merging;
        move->recovery_wait = (struct recovery_wait){0};
        for (uint32_t i = 0; i < recover->count; i++) {
            judge(core, &recover->patients[i]);
            note_wait(&recover->patients[i], &move->recovery_wait);
        }
        if (move->recovery_wait.merging != merging)
            move->merge_advanced_us = core->now_us;
        recover->raising = true;
        ask_all(core);
        return;
    }
    for (uint32_t i = 0; i < recover->count; i++) {
        const struct patient *patient = &recover->patients[i];
        struct view now = view_of(core, patient->partition);
        bool same = now.oldest == patient->view.oldest && now.newest == patient->view.newest;
        if (patient->plan.kind != RECOVERY_WAITS && same &&
            patient->noted == patient->plan.sources && now.epoch == patient->epoch)
            move->approvals[patient->partition] = approval_of(core, patient);
    }
    round_end(core);
    move_hold(core);
}

/* Sources are named by their place in the electorate, so for one view only. */
bool move_approved(const struct core *core, uint32_t partition)
{
    const struct view *then = &core->move->approvals[partition].view;
    struct view now = view_of(core, partition);
    return then->oldest == now.oldest && then->newest == now.newest && then->epoch == now.epoch;
}

static bool is_patient(struct core *core, uint32_t partition)
{
    return view_partition(core, partition)->mute && view_owner(core, partition, core->id) &&
           core->move->not_before_us[partition] <= core->now_us &&
           !move_approved(core, partition) && !move_awaits_layout(core, partition);
}

static void patient_init(struct core *core, struct patient *patient, uint32_t partition)
{
    struct electorate *electorate = &patient->electorate;
    const struct partition *own = view_partition(core, partition);
    patient->partition = partition;
    patient->view = view_of(core, partition);
    view_electorate(core, partition, 0, 0, electorate);
    for (unsigned i = 0; i < electorate->member_count; i++) {
        patient->answers.self |= (uint32_t)(electorate->members[i] == core->id) << i;
        patient->answers.gone |= (uint32_t)gone_is(core, electorate->members[i]) << i;
        patient->answers.culprit |= (uint32_t)(electorate->members[i] == own->fork.node) << i;
    }
    note_recovering(patient, patient->answers.self, own->voted, own->fork.epoch != 0);
}

void move_recover(struct core *core)
{
    struct move *move = core->move;
    uint32_t count = view_partition_count(core);
    if (move->recover || core->now_us < move->recover_at_us || !core->config.storing)
        return;
    uint32_t patients = 0;
    bool recovers = false;
    for (uint32_t i = 0; i < count; i++) {
        patients += is_patient(core, i);
        recovers = recovers || view_mute(core, i);
    }
    if (!recovers)
        move->gives_up_unsynced = move->is_merging = false;
    if (patients == 0) {
        move->recovery_wait = (struct recovery_wait){0};
        return;
    }
    struct recover *recover = base_alloc(sizeof *recover);
    recover->patients = base_alloc(patients * sizeof *recover->patients);
    for (uint32_t i = 0; i < count; i++)
        if (is_patient(core, i))
            patient_init(core, &recover->patients[recover->count++], i);
    move->recover = recover;
    ask_all(core);
}

void move_recover_restart(struct core *core)
{
    struct move *move = core->move;
    if (move->recover != NULL)
        move->recover->is_void = true;
    for (uint32_t i = 0; move->targets != NULL && i < view_partition_slots(core); i++) {
        move->targets[i] = 0;
        move->approvals[i] = (struct approval){0};
    }
    move_holds_repeat_all(core);
}

void move_recover_free(struct move *move)
{
    if (move->recover)
        free(move->recover->patients);
    free(move->recover);
    map_free(&move->damaged);
    free(move->targets);
    free(move->approvals);
}
