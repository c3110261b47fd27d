/* coord_round: a put in two rounds (protocol/exclusive-put.md#a-full-round; CASPaxos): what any
 * owner can do. The own promise is committed first and its ballot is above all that this node has
 * seen, so that no ballot is used twice.
 *
 * Enters from: coord_put.c. Leaves to: coord_accept.c. */
#include "core/coord/put/coord_put.h"
#include "core/coord/put/full_disk_put_withdrawal.h"
#include "core/replica/full_disk_deletes.h"
#include "core/replica/snapshot_audit_progress.h"
#include "rules/sloppy_put_in_snapshot.h"

static bool view_moved(const struct core *core, const struct coord_put *put)
{
    struct view view = view_of(core, put->call.partition);
    return view.oldest != put->call.view.oldest || view.newest != put->call.view.newest ||
           view.epoch != put->call.view.epoch ||
           era_compare(view.collected, put->call.view.collected) != 0;
}

/* Begins again under what this node knows now, or gives up where it may not take part. */
static void round_lost(struct core *core, struct coord_put *put)
{
    if (view_mute(core, put->call.partition))
        put_answer(core, put, put->sent ? TOYSTORE_INDETERMINATE : TOYSTORE_MUTE);
    else if (put->unknown)
        put_answer(core, put, put->sent ? TOYSTORE_INDETERMINATE : TOYSTORE_UNKNOWN);
    else
        put_move(core, put, PUT_PAUSE);
}

/* ---- the own promise ---- */

/* No promise takes the place of the damaged copy: only a put that can do without its value. */
static void show_listed(struct coord_put *put, struct replica_work *work, int self)
{
    struct blob *frame = blob_copy(work->listed);
    put->unread = true;
    tally_show(&put->call.tally, (unsigned)self, blob_slice(frame), true, frame);
    blob_unref(&frame);
}

static void promise_work(struct core *core, struct replica_work *work)
{
    struct coord_put *put = put_working(core, work);
    if (!put || view_moved(core, put) || view_mute(core, put->call.partition) ||
        put_is_retired(core, put))
        return;
    const struct ballot *promised = put_promised(core, put, work);
    struct era era = view_era(put->call.view);
    put->unread = false;
    put->unknown = work->damaged && (!put_alone(put) || put->kind != TASK_PUT);
    uint64_t seen = put->counter_seen;
    if (era_compare(promised->era, era) == 0)
        seen = max_u64(seen, promised->counter);
    put->ballot = (struct ballot){.era = era, .counter = seen + 1, .node = core->id};
    put->counter_seen = seen + 1;
    if (put->unknown || era_compare(promised->era, era) > 0)
        return;
    int self = electorate_index(&put->call.tally.electorate, core->id);
    memset(put->progress, 0, sizeof put->progress);
    put->progress[self] = audited_progress(core, put->call.partition);
    if (work->damaged) {
        show_listed(put, work, self);
        return;
    }
    work->entry.promised = put->ballot;
    work->write = true;
    work->durable = key_is_durable(put->call.key);
    if (put->withdraws)
        return;
    struct buf bytes = {0};
    if (work->record.has_register || work->record.sloppy_count > 0)
        record_encode(&bytes, &work->record);
    struct blob *frame = buf_take(&bytes);
    tally_show(&put->call.tally, (unsigned)self, blob_slice(frame), work->entry.settled, frame);
    blob_unref(&frame);
}

static void promise_done(struct core *core, struct replica_work *work)
{
    struct coord_put *put = put_working(core, work);
    if (!put)
        return;
    if (work->status != 0)
        put_own_failed(core, put, work);
    else if (!work->write && put_is_retired(core, put))
        put_retired(core, put);
    else if (!work->write && !put->unread)
        round_lost(core, put);
    else
        put_move(core, put, PUT_PREPARE);
}

void put_promise(struct core *core, struct operation *operation)
{
    struct coord_put *put = put_of(operation);
    if (put_begin(core, put))
        replica_run(core, put->call.key, promise_work, promise_done, put->call.op.handle,
                    put->call.question);
}

/* ---- judging the base of maj promises ---- */

static void encode_base(struct coord_put *put)
{
    struct buf bytes = {0};
    record_encode(&bytes, &put->call.tally.base);
    blob_unref(&put->record);
    put->record = buf_take(&bytes);
}

/* Would what is accepted have anything of a value that cannot be read? */
static bool needs_value(const struct coord_put *put)
{
    const struct record *base = &put->call.tally.base;
    bool directory = base->has_register && base->reg.version.kind == TOYSTORE_DIRECTORY;
    return put->judgement.verdict != VERDICT_APPLY || put->put.change == TOYSTORE_TOUCH ||
           put->put.change == TOYSTORE_SET_ATTRIBUTES ||
           (directory && put->put.change != TOYSTORE_DELETE);
}

/* Has the base chosen as it is, and then begins again (protocol/snapshot-sealing.md#late-puts). So
 * the history of a register has only chosen versions, and a late put ends with a final stamp. */
static void prove_base(struct core *core, struct coord_put *put)
{
    put->proving = true;
    put->judgement.record = put->call.tally.base;
    put_move(core, put, PUT_ADOPT);
}

/* True if a durable put finds that an earlier attempt has applied it. The replicas show what they
 * have committed, and that attempt's syncs may have failed or may still be running. */
static bool needs_sync(const struct coord_put *put)
{
    return put->durable && put->answer == TOYSTORE_OK;
}

/* What the judgement asks to be accepted, or the answer at once. */
static void judge_round(struct core *core, struct coord_put *put, bool chosen,
                        enum late_verdict late)
{
    struct judgement *judgement = &put->judgement;
    put->past.unread = put->unread;
    judge(&put->call.tally.arena, &put->call.tally.base, &put->put, judgement);
    if (late == LATE_UNPROVEN &&
        (judgement->verdict == VERDICT_APPLY || judgement->verdict == VERDICT_COPY)) {
        prove_base(core, put);
        return;
    }
    put_judged(core, put);
    put->answer = judgement->answer;
    if (put->unread && needs_value(put)) {
        bool applies = judgement->verdict == VERDICT_APPLY;
        put_answer(core, put, applies ? TOYSTORE_IO : judgement->answer);
        return;
    }
    if (put->finishing && judgement->verdict != VERDICT_ANSWERED) {
        put_retired(core, put);
        return;
    }
    put->holds_op = judgement->verdict == VERDICT_APPLY || judgement->verdict == VERDICT_REMEMBER;
    switch (judgement->verdict) {
    case VERDICT_APPLY:
    case VERDICT_REMEMBER:
        put_move(core, put, PUT_ADOPT);
        break;
    case VERDICT_ANSWERED:
    case VERDICT_REFUSED:
        judgement->record = put->call.tally.base;
        encode_base(put);
        if (chosen && !needs_sync(put))
            put_answer(core, put, put->answer);
        else if (judgement->record.has_register)
            put_move(core, put, PUT_ADOPT);
        else /* a sloppy put has replaced it, and no accept can sync that */
            put_answer(core, put, TOYSTORE_INDETERMINATE);
        break;
    case VERDICT_TOO_LATE:
        put_answer(core, put, put->sent ? TOYSTORE_INDETERMINATE : TOYSTORE_TOO_LATE);
        break;
    case VERDICT_SESSION:
        put_answer(core, put, put->sent ? TOYSTORE_INDETERMINATE : TOYSTORE_RETIRED);
        break;
    case VERDICT_COPY:
        put_move(core, put, PUT_COPY);
        break;
    case VERDICT_TOO_LARGE:
        put_answer(core, put, put->sent ? TOYSTORE_INDETERMINATE : TOYSTORE_TOO_LARGE);
        break;
    }
}

/* Returns true if the settled record has no quorum unless it is copied to a full replica. That
 * replica would take it from its reserve, which is for the gets and puts of deletions. */
static bool needs_copy_on_full(const struct core *core, const struct coord_put *put)
{
    const struct tally *tally = &put->call.tally;
    const struct record *record = &put->judgement.record;
    uint32_t lacking = full_replicas(core, &tally->electorate) & ~tally->electorate.witnesses;
    for (unsigned i = 0; i < tally->electorate.member_count && lacking != 0; i++) {
        const struct record *vote = tally->votes[i].record;
        if (vote != NULL && vote->has_register &&
            op_id_equal(&vote->reg.version.op, &record->reg.version.op))
            lacking &= ~(1U << i);
    }
    if (lacking == 0 || !record->has_register || key_is_internal(put->call.key))
        return false;
    uint32_t reachable = electorate_reachable(core, put->call.partition, &tally->electorate);
    if (electorate_has(&tally->electorate, reachable & ~lacking, QUORUM_ACCEPT))
        return false;
    struct buf bytes = {0};
    record_encode(&bytes, record);
    bool is_tiny = bytes.size <= TINY_RECORD_MAX;
    buf_free(&bytes);
    return !is_tiny;
}

/* Accepts the base again. With `admits`, it also enters the snapshots as a sloppy put shows it. */
static void settle_round(struct core *core, struct coord_put *put, bool admits)
{
    put->answer = TOYSTORE_OK;
    put->judgement.record = put->call.tally.base;
    /* A sloppy twin of what the register holds may cover more than it: with that both can go. */
    register_take_over(&put->call.tally.arena, &put->judgement.record.reg, &put->call.tally.base,
                       view_era(put->call.view));
    old_versions_expire(&put->call.tally.arena, &put->past, &put->judgement.record.reg);
    if (admits) {
        struct judgement *judgement = &put->judgement;
        bool ready = shown_sibling_admit(&put->call.tally.arena, &put->past, put->ballot.era,
                                         &judgement->record, &judgement->copy);
        judgement->verdict = ready ? VERDICT_APPLY : VERDICT_COPY;
        put->admitted = put->admitted || ready;
        put_judged(core, put);
        put_move(core, put, ready ? PUT_ADOPT : PUT_COPY);
        return;
    }
    if (put->kind == TASK_SETTLE && needs_copy_on_full(core, put)) { /* no client waits for it */
        put_answer(core, put, TOYSTORE_NO_SPACE);
        return;
    }
    if (put->call.tally.base.has_register) {
        put_move(core, put, PUT_ADOPT);
        return;
    }
    encode_base(put);
    put_answer(core, put, TOYSTORE_OK); /* no register: nothing to settle */
}

/* A round that finds no register sends no accept. If a slow replica alone has one, the replicas
 * would still differ, and the next such round would pre-empt that replica's own again. */
static bool awaits_register(const struct coord_put *put)
{
    return put->kind == TASK_SETTLE && !put->call.tally.base.has_register &&
           quorum_pending(&put->call) != 0;
}

/* True if another round has done what a get has asked for. Accepting the base again would make the
 * replicas differ for as long as their syncs take, and the gets of that time would ask again. */
static bool is_repaired(const struct coord_put *put, bool chosen)
{
    const struct record *base = &put->call.tally.base;
    return put->kind == TASK_REPAIR && put->call.durable && chosen && base->has_register &&
           ballot_compare(&base->reg.ballot, &put->seen) >= 0;
}

/* The queued requests then need no round either; see known_chosen(). */
static void answer_repaired(struct core *core, struct coord_put *put)
{
    put->at->chosen = put->call.tally.base.reg.ballot;
    put->at->chosen_in = put->call.view;
    put->at->lost_rounds = 0;
    encode_base(put);
    put_answer(core, put, TOYSTORE_OK);
}

static void prepared(struct core *core, struct coord_put *put)
{
    tally_merge(&put->call.tally);
    if (awaits_register(put))
        return;
    bool chosen = tally_chosen(&put->call.tally);
    put_follow_past(core, put);
    enum late_verdict late = put_check_late(core, put);
    if (late == LATE_UNDECIDED)
        return;
    if (put->own.sloppy_count > 0)
        record_merge(&put->call.tally.arena, &put->call.tally.base, &put->own,
                     &put->call.tally.base);
    bool admits = put->kind != TASK_PUT && shown_sibling_is_due(&put->call.tally.base);
    bool sealed = put->call.tally.base.reg.since_us <= put->call.view.marks.fence_us;
    if (late == LATE_UNPROVEN && (sealed || admits))
        prove_base(core, put);
    else if (put->withdraws)
        withdrawal_on_promises(core, put);
    else if (put->kind == TASK_PUT)
        judge_round(core, put, chosen, late);
    else if (!admits && is_repaired(put, chosen))
        answer_repaired(core, put);
    else
        settle_round(core, put, admits);
}

/* ---- the others' promises ---- */

static void check_promises(struct core *core, struct coord_put *put)
{
    const struct tally *tally = &put->call.tally;
    uint32_t open = quorum_pending(&put->call);
    enum quorum needed = put->withdraws ? QUORUM_BLOCK : QUORUM_MAJORITY;
    if (electorate_has(&tally->electorate, tally->shown, needed))
        prepared(core, put);
    else if (!electorate_can(&tally->electorate, tally->shown, open, needed))
        put_short(core, put);
    else
        quorum_wait(core, &put->call);
}

static void prepare_answer(struct core *core, uint64_t handle, uint64_t index,
                           const struct rpc_answer *answer)
{
    struct replica_reply reply;
    struct coord_put *put =
        quorum_on_reply(core, &core->coord->puts, handle, index, answer, &reply);
    if (!put)
        return;
    if (reply.status == TOYSTORE_OK && !tally_show(&put->call.tally, quorum_member(index),
                                                   reply.record, reply.settled, answer->frame))
        quorum_unreadable(&put->call, index);
    struct promise_reply promise;
    struct audit_progress *progress = &put->progress[quorum_member(index)];
    if (reply.status == TOYSTORE_OK && promise_reply_decode(answer->result, &promise))
        *progress = (struct audit_progress){promise.audited_us, promise.unaudited_us,
                                            promise.caught_up, false};
    progress->recovering = reply.status == TOYSTORE_MUTE;
    if (reply.status == TOYSTORE_NACK)
        put_nacked(core, put, &reply.promised);
    else if (reply.status == TOYSTORE_RETIRED)
        put_retired(core, put);
    else
        check_promises(core, put);
}

void put_prepare(struct core *core, struct operation *operation)
{
    struct coord_put *put = put_of(operation);
    struct op_id on_behalf = {.sequence = 0};
    if (put->kind == TASK_PUT && !put->finishing)
        on_behalf = put->put.op.id;
    quorum_begin_request(&put->call, METHOD_PREPARE,
                         RPC_PARAMS(prepare_request, {.view = put->call.view,
                                                      .key = put->call.key,
                                                      .ballot = put->ballot,
                                                      .on_behalf = on_behalf}),
                         prepare_answer);
    put->call.asked = put->call.good = put_self(core, put);
    uint32_t targets = put_targets(core, put, QUORUM_MAJORITY);
    quorum_send(core, &put->call, put->withdraws ? targets & put->refused_by : targets);
    check_promises(core, put);
}

/* ---- the own accept ---- */

static void adopt_work(struct core *core, struct replica_work *work)
{
    struct coord_put *put = put_working(core, work);
    if (!put || view_moved(core, put) || view_mute(core, put->call.partition) ||
        (put->holds_op && put_is_retired(core, put)))
        return;
    work->damaged = work->damaged && !put->unread;
    if (!put_own_accept(core, put, work, &put->judgement.record))
        put->counter_seen = max_u64(put->counter_seen, put_promised(core, put, work)->counter);
}

static void adopt_done(struct core *core, struct replica_work *work)
{
    struct coord_put *put = put_working(core, work);
    if (!put)
        return;
    if (work->status != 0)
        put_own_failed(core, put, work);
    else if (!work->write && put->holds_op && put_is_retired(core, put))
        put_retired(core, put);
    else if (!work->write)
        round_lost(core, put);
    else
        put_move(core, put, PUT_ACCEPT);
}

void put_adopt(struct core *core, struct operation *operation)
{
    struct coord_put *put = put_of(operation);
    quorum_end_request(&put->call); /* promises that still come */
    struct op_id writer = put->put.op.id;
    if (put_adopts_recall(put, &put->judgement.record))
        writer = (struct op_id){.sequence = 0};
    replica_change(core, put->call.key, &writer, adopt_work, adopt_done, put->call.op.handle,
                   put->call.question);
}
