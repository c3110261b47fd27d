/* coord_get_settle: what a get does before and behind its answer so that later gets do not go back
 * (protocol/get.md#quorum-get): a register that is not chosen is settled by an owner; siblings go
 * to n - r + 1 owners; stale and absent owners are repaired by an owner.
 *
 * Enters from: coord_get.c. Leaves to: REPAIR (coord_put.c), TRANSFER (replica_transfer.c). */
#include "core/coord/get/coord_get.h"
#include "core/rpc/send_record_to_member.h"

/* ---- settling ---- */

/* The owner's record is chosen, and at or above what was shown. */
static bool take_settled(const struct core *core, struct coord_get *get,
                         const struct replica_reply *reply)
{
    struct tally *tally = &get->call.tally;
    struct record record = {0};
    if (reply->record.size > 0) {
        struct slice bytes = arena_copy(&tally->arena, reply->record);
        if (record_take(&tally->arena, bytes, view_collected(core, get->call.key), &record) != 0)
            return false;
    }
    if (tally->base.has_register &&
        (!record.has_register || ballot_compare(&record.reg.ballot, &tally->base.reg.ballot) < 0))
        return false;
    record_merge(&tally->arena, &tally->base, &record, &tally->base);
    return true;
}

/* One owner after the other, by rank. */
static void settle_next(struct core *core, struct coord_get *get)
{
    struct quorum_call *call = &get->call;
    uint32_t left =
        electorate_reachable(core, call->partition, &call->tally.electorate) & ~call->asked;
    if (left)
        quorum_send(core, call, view_first(core, &call->tally.electorate, left));
    else if (get->admits) /* a full disk must not stop reads */
        get_answer(core, get, false);
    else
        get_no_quorum(core, get);
}

static void on_settled(struct core *core, uint64_t handle, uint64_t index,
                       const struct rpc_answer *answer)
{
    struct replica_reply reply;
    struct coord_get *get = quorum_on_reply(core, &core->coord->gets, handle, index, answer, &reply);
    if (!get)
        return;
    if (reply.status == TOYSTORE_OK && take_settled(core, get, &reply))
        get_chosen(core, get);
    else
        settle_next(core, get);
}

void get_settle(struct core *core, struct operation *operation)
{
    struct coord_get *get = get_of(operation);
    struct quorum_call *call = &get->call;
    timer_cancel(core, &call->timer);
    quorum_begin_request(
        call, METHOD_REPAIR,
        RPC_PARAMS(repair_request,
                   {.view = call->view, .key = call->key, .seen = call->tally.base.reg.ballot}),
        on_settled);
    settle_next(core, get);
}

/* ---- siblings ---- */

static struct blob *pack_repair(const struct coord_get *get, const struct record *record,
                                bool settled)
{
    struct buf bytes = {0};
    record_encode(&bytes, record);
    struct blob *params = transfer_pack(
        (struct transfer_request){
            .view = get->call.view, .partition = get->call.partition, .reason = TRANSFER_REPAIR},
        &(struct transfer_item){
            .key = get->call.key, .record = buf_slice(&bytes), .settled = settled});
    buf_free(&bytes);
    return params;
}

static void spread_check(struct core *core, struct coord_get *get)
{
    const struct electorate *electorate = &get->call.tally.electorate;
    if (electorate_has(electorate, get->call.good, QUORUM_SHOW))
        get_held(core, get);
    else if (!electorate_can(electorate, get->call.good, quorum_pending(&get->call), QUORUM_SHOW))
        get_no_quorum(core, get);
}

static void on_spread(struct core *core, uint64_t handle, uint64_t index,
                      const struct rpc_answer *answer)
{
    struct replica_reply reply;
    struct coord_get *get = quorum_on_reply(core, &core->coord->gets, handle, index, answer, &reply);
    if (get)
        spread_check(core, get);
}

/* Siblings alone: anybody may store them, while a register is taken only from an owner. */
void get_spread(struct core *core, struct operation *operation)
{
    struct coord_get *get = get_of(operation);
    struct quorum_call *call = &get->call;
    struct record siblings = call->tally.base;
    siblings.has_register = false;
    siblings.reg = (struct reg){0};
    timer_cancel(core, &call->timer);
    quorum_begin_request(call, METHOD_TRANSFER, pack_repair(get, &siblings, false), on_spread);
    call->asked = call->good = tally_sloppy_held(&call->tally);
    quorum_send(core, call, electorate_all(&call->tally.electorate));
    spread_check(core, get);
}

/* ---- repair behind the answer ---- */

/* Those that showed an older register than the base's, or none, or not all visible siblings. */
static uint32_t stale_owners(const struct coord_get *get)
{
    const struct tally *tally = &get->call.tally;
    uint32_t mask = tally->shown & ~tally_sloppy_held(tally);
    for (unsigned i = 0; i < tally->electorate.member_count; i++) {
        const struct record *record = tally->votes[i].record;
        if (record && tally->base.has_register &&
            (!record->has_register ||
             ballot_compare(&record->reg.ballot, &tally->base.reg.ballot) < 0))
            mask |= 1u << i;
    }
    return mask;
}

void get_repair(struct core *core, struct coord_get *get)
{
    const struct quorum_call *call = &get->call;
    const struct electorate *electorate = &call->tally.electorate;
    uint32_t stale = stale_owners(get);
    if (!stale)
        return;
    /* A reduced register is never stored: a replica reads the key again, with its old values. */
    bool is_whole = !get->is_reduced || !old_versions_have_gap(&call->tally.base.reg);
    if (is_whole && electorate_index(electorate, core->id) >= 0) {
        quorum_notify(core, call, stale, METHOD_TRANSFER,
                    pack_repair(get, &call->tally.base, get->settled));
        return;
    }
    uint32_t owners = electorate_reachable(core, call->partition, electorate);
    quorum_notify(core, call, view_first(core, electorate, owners), METHOD_REPAIR,
                RPC_PARAMS(repair_request, {.view = call->view, .key = call->key, .behind = true}));
}
