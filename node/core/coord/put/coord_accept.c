/* coord_accept: the accepts of a put, own first (protocol/replica-operations.md#operations,
 * protocol/exclusive-put.md#a-put-by-the-leader): the coordinator commits its copy, then sends the
 * others theirs all at once, answers at q and finishes the rest behind the answer, with hints for
 * owners that could not be reached. */
#include "core/coord/put/coord_put.h"
#include "core/coord/put/full_disk_put_withdrawal.h"
#include "core/coord/witness_failover.h"
#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "core/replica/full_disk_deletes.h"
#include "core/replica/hint.h"
#include "core/replica/keys_awaiting_consensus.h"
#include "core/rpc/rpc_delta.h"
#include "rules/directory_delegation.h"

enum { TELL_FROM_US = 300 };

uint32_t put_self(const struct core *core, const struct coord_put *put)
{
    int index = electorate_index(&put->call.tally.electorate, core->id);
    return index < 0 ? 0 : 1u << index;
}

const struct ballot *put_promised(struct core *core, const struct coord_put *put,
                                  const struct replica_work *work)
{
    const struct ballot *all = &view_partition(core, put->call.partition)->promised;
    return ballot_compare(all, &work->entry.promised) > 0 ? all : &work->entry.promised;
}

uint32_t put_targets(struct core *core, struct coord_put *put, enum quorum quorum)
{
    const struct electorate *electorate = &put->call.tally.electorate;
    uint32_t mask =
        electorate_reachable(core, put->call.partition, electorate) | put_self(core, put);
    return electorate_has(electorate, mask, quorum) ? mask : electorate_all(electorate);
}

static bool enough(const struct coord_put *put)
{
    return electorate_enough(&put->call.tally.electorate, put->call.good, put->w);
}

bool put_alone(const struct coord_put *put)
{
    return put->call.tally.electorate.layout_count == 1 &&
           put->call.tally.electorate.layouts[0].n == 1;
}

bool put_adopts_recall(const struct coord_put *put, const struct record *record)
{
    const struct version *version = &record->reg.version;
    return record->has_register && version->kind == TOYSTORE_DIRECTORY &&
           (version->attributes.flags & DIRECTORY_RECALLED) != 0 &&
           !op_id_equal(&version->op, &put->put.op.id);
}

/* Whose op the accept is for, so that its asker is not told of its own change
 * (protocol/leases.md#rules). A round may find the op in place, from an attempt that was refused,
 * and accept it as it is. */
static struct op_id accept_for(const struct coord_put *put, const struct record *record)
{
    bool found = put->kind == TASK_PUT && op_id_equal(&record->reg.version.op, &put->put.op.id);
    bool is_own = (put->holds_op || found) && !put_adopts_recall(put, record);
    return is_own ? put->put.op.id : (struct op_id){.sequence = 0};
}

/* Where the asker is an owner, his own accept is the last that he needs. Others hear from the owners
 * sooner than from this node if it is far from them; else that would only be one more message. */
static bool tells_asker(const struct core *core, const struct coord_put *put)
{
    if (put->asker == 0 || !put->leading || !put->holds_op || put->kind != TASK_PUT ||
        !protocol_allows(core, PROTOCOL_TOLD))
        return false;
    return electorate_index(&put->call.tally.electorate, put->asker) >= 0 ||
           members_distance_us(core, put->asker) > TELL_FROM_US;
}

static void pack_accept(struct core *core, struct coord_put *put, const struct record *record)
{
    struct buf bytes = {0}, answer = {0};
    record_encode(&bytes, record);
    blob_unref(&put->record);
    put->record = buf_take(&bytes);
    blob_unref(&put->accept);
    struct put_tell_request accept = {.view = put->call.view,
                                      .key = put->call.key,
                                      .record = blob_slice(put->record),
                                      .on_behalf = accept_for(put, record),
                                      .durable = put->durable,
                                      .leader = put->leading,
                                      .asker = put->asker};
    put->tells = tells_asker(core, put);
    if (put->tells) {
        put_done_encode(core, put, &answer);
        accept.answer = buf_slice(&answer);
        put->accept = rpc_pack_put_tell_request(&accept);
        buf_free(&answer);
    } else {
        put->accept = RPC_PARAMS(put_request, {.view = accept.view,
                                               .key = accept.key,
                                               .record = accept.record,
                                               .on_behalf = accept.on_behalf,
                                               .durable = accept.durable,
                                               .leader = accept.leader});
    }
}

static enum wire_method accept_method(const struct coord_put *put)
{
    return put->tells ? METHOD_PUT_TELL : METHOD_PUT;
}

/* Packs the accept as a Delta against the `replaced` record. Only a leader does, because a round
 * means that the replicas may differ. */
static void pack_accept_delta(struct core *core, struct coord_put *put, struct slice replaced)
{
    blob_unref(&put->accept_delta);
    if (put->leading && put->others != 0)
        put->accept_delta =
            rpc_delta_pack(core, accept_method(put), put->accept,
                           &(struct delta_base){.key = put->call.key, .bytes = replaced});
}

bool put_own_accept(struct core *core, struct coord_put *put, struct replica_work *work,
                    const struct record *record)
{
    assert(record->has_register);
    if (ballot_compare(put_promised(core, put, work), &put->ballot) > 0)
        return false;
    if (replica_refuses_late(core, work, record, put->call.view.marks.fence_us))
        return false;
    struct record before = work->record, old = before, accepted = *record;
    old.has_register = false;
    accepted.reg.ballot = put->ballot;
    record_merge(&work->arena, &old, &accepted, &work->record);
    work->entry.promised = put->ballot;
    work->entry.settled = put_alone(put);
    work->write = true;
    work->durable = key_is_durable(put->call.key); /* else it is synced beside the others */
    unsettled_on_accept(core, work);
    if (register_has(&record->reg, &put->put.op.id))
        put->held_in = put->ballot.era;
    put->siblings = work->record.sloppy_count > 0;
    put->sent_before = put->sent;
    put->sent = put->sent || put->holds_op;
    pack_accept(core, put, &work->record);

    uint32_t asked = put_targets(core, put, QUORUM_ACCEPT);
    const struct electorate *electorate = &put->call.tally.electorate;
    put->others = asked & ~put_self(core, put);
    if (full_replica_must_accept(core, &(struct accept_facts){.partition = put->call.partition,
                                                              .electorate = electorate,
                                                              .version = &record->reg.version,
                                                              .on_behalf = accept_for(put, record),
                                                              .is_own = true}))
        work->batch.need = BATCH_UNBLOCKS;
    pack_accept_delta(core, put, work->entry.record);
    uint32_t hinted = electorate_all(electorate) & ~asked;
    for (unsigned i = 0; i < electorate->member_count; i++)
        if (hinted & 1u << i)
            hint_add(core, &work->batch, electorate->members[i], put->call.key);
    return true;
}

void put_own_failed(struct core *core, struct coord_put *put, const struct replica_work *work)
{
    int status = work->status;
    if (!work->written) /* else it stands there, and may be found and chosen */
        put->sent = put->sent_before;
    enum toystore_status word = status == -ENOSPC  ? TOYSTORE_NO_SPACE
                                : status == -EBUSY ? TOYSTORE_BUSY
                                                   : TOYSTORE_IO;
    put_answer(core, put, put->sent ? TOYSTORE_INDETERMINATE : word);
}

/* ---- the others ---- */

static bool settled_needed(const struct core *core, const struct coord_put *put)
{
    const struct electorate *electorate = &put->call.tally.electorate;
    if (put_alone(put) || view_of(core, put->call.partition).newest != put->call.view.newest)
        return false;
    for (unsigned i = 0; i < electorate->layout_count; i++)
        if (electorate->layouts[i].r < electorate->layouts[i].maj)
            return true;
    return put->siblings;
}

static void tell_settled(struct core *core, struct coord_put *put, uint32_t members)
{
    quorum_notify(core, &put->call, members, METHOD_SETTLED,
                RPC_PARAMS(settled_request,
                           {.view = put->call.view, .key = put->call.key, .ballot = put->ballot}));
}

/* Behind the answer, where a get may otherwise have to ask more, or sloppy puts can go. */
static void send_settled(struct core *core, struct coord_put *put, uint32_t members)
{
    if (settled_needed(core, put))
        tell_settled(core, put, members);
    else if (put->past.audited && put->past.now_us != 0) /* spares new replicas a round each */
        tell_settled(core, put, members & ~put->call.tally.electorate.layouts[0].mask);
}

/* A replica has missed a stamped put. Those that have it note that it was chosen, or a later round
 * might take it for a late put (rules/snapshot_late_put.h). With a quorum of two, any copy but the
 * coordinator's proves that by itself. */
static void note_chosen_for_snapshots(struct core *core, struct coord_put *put)
{
    const struct electorate *electorate = &put->call.tally.electorate;
    if (!put->chosen || put->past.now_us == 0 || put->call.good == electorate_all(electorate) ||
        settled_needed(core, put))
        return;
    bool pairs = electorate->layout_count == 1 && electorate->layouts[0].q <= 2;
    tell_settled(core, put, pairs ? put_self(core, put) : put->call.good);
}

/* A full replica has missed the put, and may lack it for long. If the others note that it was
 * chosen, one of them can fail, and a get still need not copy the record to the full one. A tiny
 * record is cheap to copy. Returns true if they have been told. */
static bool note_chosen_beside_full(struct core *core, struct coord_put *put)
{
    const struct electorate *electorate = &put->call.tally.electorate;
    uint32_t missed = electorate_all(electorate) & ~put->call.good;
    if (!put->chosen || missed == 0 || blob_slice(put->record).size <= TINY_RECORD_MAX ||
        (missed & full_replicas(core, electorate)) == 0 || settled_needed(core, put) ||
        view_of(core, put->call.partition).newest != put->call.view.newest)
        return false;
    tell_settled(core, put, put->call.good);
    return true;
}

static void reached(struct core *core, struct coord_put *put)
{
    if (put->proving) {
        put->proven = put->ballot;
        put_move(core, put, PUT_PROMISE);
        return;
    }
    put->chosen = true;
    if (put->at) {
        put->at->chosen = put->ballot;
        put->at->chosen_in = put->call.view;
    }
    if (!put->leading)
        put_remember_round(core, put);
    send_settled(core, put, put->call.good);
    put_answer(core, put, put->answer);
}

/* A NACK for this ballot's own leadership and a later turn: the later put settles this one too. */
static bool overtaken(const struct coord_put *put, const struct ballot *promised)
{
    struct ballot same = *promised;
    same.turn = put->ballot.turn;
    return put->leading && promised->turn > put->ballot.turn &&
           ballot_compare(&same, &put->ballot) == 0;
}

/* The own copy stands and is not durable: it may be found and chosen all the same. */
static void own_unsynced(struct core *core, struct coord_put *put)
{
    put_answer(core, put, put->sent ? TOYSTORE_INDETERMINATE : TOYSTORE_IO);
}

static void check_accepts(struct core *core, struct coord_put *put)
{
    struct quorum_call *call = &put->call;
    uint32_t open = quorum_pending(call);
    if (enough(put))
        reached(core, put);
    else if (open != 0 && electorate_can(&call->tally.electorate, call->good, open, QUORUM_ACCEPT))
        quorum_wait(core, call);
    else if (call->failed & put_self(core, put))
        own_unsynced(core, put);
    else if (withdrawal_begin(put))
        put_move(core, put, PUT_PROMISE);
    else
        put_short(core, put);
}

/* Hints for those that missed it: also for those that were full, mute or busy. */
static void check_stragglers(struct core *core, struct coord_put *put)
{
    if (quorum_pending(&put->call))
        return;
    quorum_hint(core, &put->call, put->call.failed & ~put_self(core, put));
    if (!note_chosen_beside_full(core, put))
        note_chosen_for_snapshots(core, put);
    put_move(core, put, PUT_DONE);
}

static void accept_answer(struct core *core, uint64_t handle, uint64_t index,
                          const struct rpc_answer *answer)
{
    struct replica_reply reply;
    struct coord_put *put = quorum_on_reply(core, &core->coord->puts, handle, index, answer, &reply);
    if (!put)
        return;
    if (reply.status == TOYSTORE_NO_SPACE) {
        stand_in_on_no_space(core, answer->from);
        put->refused_by |= 1u << quorum_member(index);
    }
    if (put->call.op.state == PUT_BEHIND) {
        if (reply.status == TOYSTORE_OK && put->chosen)
            send_settled(core, put, 1u << quorum_member(index));
        check_stragglers(core, put);
    } else if (reply.status == TOYSTORE_NACK && !overtaken(put, &reply.promised)) {
        put_nacked(core, put, &reply.promised);
    } else {
        check_accepts(core, put);
    }
}

void put_accept(struct core *core, struct operation *operation)
{
    struct coord_put *put = put_of(operation);
    quorum_begin_request(&put->call, accept_method(put), put->accept, accept_answer);
    quorum_use_delta(&put->call, put->accept_delta, put->others);
    put->accept = put->accept_delta = NULL;
    put->refused_by = 0;
    if (put->durable && !key_is_durable(put->call.key)) /* this node has its copy, not synced yet */
        put->others |= put_self(core, put);
    else
        put->call.asked = put->call.good = put_self(core, put);
    quorum_send(core, &put->call, put->others);
    check_accepts(core, put);
}

void put_behind(struct core *core, struct operation *operation)
{
    struct coord_put *put = put_of(operation);
    blob_unref(&put->call.params);
    check_stragglers(core, put);
}
