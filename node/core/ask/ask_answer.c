/* ask_answer: handles a coordinator's reply to a forwarded put
 * (protocol/exclusive-put.md#the-coordinator). The put succeeds, is refused, or is sent to the next
 * replica. Replicas may also report success directly (TOLD).
 *
 * An op is never applied twice. Every reply either proves that its try left the op nowhere, or
 * leaves the op in doubt for good. An op gets a new id only while no try is in doubt. */
#include "core/ask/ask_put.h"
#include "core/retire/retire.h"
#include "core/view/view.h"
#include "rules/key.h"

/* True if the reply proves that this try has left the op in no register, and never will. A
 * coordinator that has sent an accept with the op replies INDETERMINATE instead of any of these. */
static bool left_no_trace(const struct given *given, enum toystore_status status)
{
    switch (status) {
    case TOYSTORE_CONFLICT:
    case TOYSTORE_NOT_FOUND:
    case TOYSTORE_IS_DIRECTORY:
        return !given->again; /* the register records the refusal of a repeated op */
    case TOYSTORE_TOO_LARGE:
    case TOYSTORE_RETIRED:
    case TOYSTORE_TOO_LATE:
    case TOYSTORE_NOT_APPLIED:
    case TOYSTORE_STALE:
    case TOYSTORE_NOT_LEADER:
    case TOYSTORE_MUTE:
    case TOYSTORE_BUSY:
    case TOYSTORE_UNKNOWN:
    case TOYSTORE_NO_SPACE:
    case TOYSTORE_IO:
        return true;
    default:
        return false;
    }
}

static void done(struct core *core, struct ask_put *put, const struct forward_reply *reply)
{
    struct toystore_result result = {.status = TOYSTORE_OK, .created = reply->created};
    struct record replaced = {0};
    /* The next put of this node is stamped later, so no snapshot shows it without this one. */
    snapshot_clock_observe(core, reply->view.marks);
    if (reply->record.size > 0 && record_decode(&put->arena, reply->record, &replaced) == 0)
        result_versions(&put->arena, &replaced, &result);
    ask_finish(core, put, &result);
}

static void refused(struct core *core, struct ask_put *put, struct given *given,
                    const struct forward_reply *reply)
{
    if (put->stored) {
        put->refused = true;
        /* A publication that found no majority has left copies, which are siblings now: CONFLICT
         * would deny what readers will see. It is finished as what it has become. */
        if (!ask_any_open(put))
            ask_move(core, put, ASK_SLOPPY);
        return;
    }
    if (put->unsure) {
        if (!ask_any_open(put))
            ask_finish_failed(core, put);
        return;
    }
    if (given->again || !ask_in_doubt(put)) {
        struct toystore_result result = {.status = (enum toystore_status)reply->status};
        struct record record = {0};
        if (reply->record.size > 0 && record_decode(&put->arena, reply->record, &record) == 0)
            result_versions(&put->arena, &record, &result);
        ask_finish(core, put, &result);
        return;
    }
    given->tried = false; /* judged as if it were alone: asked again, it remembers its refusal */
    if (!ask_any_open(put))
        ask_move(core, put, ASK_ROUTE);
}

/* A refusal that no register records. It is the result of the put only if no other try is in
 * doubt. */
static void turned_down(struct core *core, struct ask_put *put, enum toystore_status status)
{
    if (!ask_in_doubt(put))
        ask_finish_status(core, put, status);
    else if (!ask_any_open(put))
        ask_finish_failed(core, put);
}

static void start_new_pass(struct core *core, struct ask_put *put, unsigned state)
{
    for (unsigned i = 0; i < put->given_count; i++)
        put->given[i].tried = false;
    ask_move(core, put, state);
}

static void new_name(struct core *core, struct ask_put *put, unsigned state)
{
    assert(!ask_in_doubt(put));
    put->repeated = false;
    put->foreign_op = false;
    put->name.era = (struct era){0};
    start_new_pass(core, put, state);
}

/* This node was taken for dead, or an earlier put of its session is a sibling that stays. What has
 * certainly not happened is begun anew in the new session; but not what its caller has named, or
 * tied to the old one. */
void ask_retired(struct core *core, struct ask_put *put)
{
    session_renew(core, &put->name.id.session);
    bool renewed = session_compare(&put->name.id.session, &core->session) != 0;
    if (!renewed || put->foreign_op || put->bound || ask_in_doubt(put) ||
        ++put->renames >= ROUNDS_MAX) {
        turned_down(core, put, TOYSTORE_RETIRED);
        return;
    }
    ask_leave_line(core, put);
    put->name.id.session = core->session;
    new_name(core, put, ASK_WAITING);
}

/* An op of an older era than the key's chain is refused because it may have been applied and
 * deleted, and its tombstone collected. If the partition has not been collected since the op's era,
 * that did not happen: the coordinator's majority would have shown the op. The majority has also
 * promised a ballot of the present era, so the op can only be chosen in that era or a later one.
 * It may therefore keep its id and take the chain's era. Sloppy copies have no such promise. */
static bool may_advance_era(const struct ask_put *put, const struct forward_reply *reply)
{
    return !put->stored && !put->unsure && era_compare(put->name.era, reply->era) < 0 &&
           era_compare(reply->view.collected, put->name.era) <= 0;
}

/* The op is older than its key's chain, so this coordinator cannot tell whether it was applied
 * before. If it exists nowhere, it is replaced by a new op with a later time and era. Otherwise
 * the replies of the other coordinators decide, unless only its era is in the way. */
static void too_late(struct core *core, struct ask_put *put, const struct forward_reply *reply)
{
    if (put->asks_only) {
        ask_finish_status(core, put, TOYSTORE_INDETERMINATE);
        return;
    }
    core_hybrid_told(core, reply->floor_us);
    put->floor_us = max_u64(put->floor_us, reply->floor_us);
    put->stale_view = reply->view;
    if (!ask_in_doubt(put) && ++put->renames < ROUNDS_MAX) {
        new_name(core, put, ASK_STALE);
    } else if (may_advance_era(put, reply)) {
        put->name.era = reply->era;
        start_new_pass(core, put, ASK_STALE);
    } else if (put->stored || era_compare(put->name.era, reply->era) >= 0) {
        ask_without_majority(core, put);
    } else if (!ask_any_open(put)) { /* a sloppy put of an older era would be refused too */
        ask_move(core, put, ASK_PAUSE);
    }
}

static void answered(struct core *core, struct ask_put *put, struct given *given,
                     const struct forward_reply *reply)
{
    switch ((enum toystore_status)reply->status) {
    case TOYSTORE_CONFLICT:
    case TOYSTORE_NOT_FOUND:
    case TOYSTORE_IS_DIRECTORY:
        refused(core, put, given, reply);
        return;
    case TOYSTORE_TOO_LARGE:
        turned_down(core, put, TOYSTORE_TOO_LARGE);
        return;
    case TOYSTORE_RETIRED:
        ask_retired(core, put);
        return;
    case TOYSTORE_TOO_LATE:
        put->stale_from = given->id;
        too_late(core, put, reply);
        return;
    case TOYSTORE_STALE:
    case TOYSTORE_NOT_LEADER:
        given->tried = reply->status == TOYSTORE_NOT_LEADER;
        put->stale_view = reply->view;
        put->stale_from = given->id;
        ask_move(core, put, ASK_STALE);
        return;
    case TOYSTORE_MUTE:
        view_note_mute(core, put->partition, given->id);
        ask_move(core, put, ASK_ROUTE);
        return;
    case TOYSTORE_BUSY:
    case TOYSTORE_UNKNOWN:
    case TOYSTORE_NO_SPACE:
    case TOYSTORE_IO:
        put->last = (enum toystore_status)reply->status;
        ask_move(core, put, ASK_ROUTE);
        return;
    default:
        ask_without_majority(core, put);
        return;
    }
}

void ask_answer(struct core *core, uint64_t handle, uint64_t index, const struct rpc_answer *answer)
{
    struct ask_put *put = ask_find(core, handle);
    if (!put || put->op.answered)
        return;
    struct given *given = &put->given[index];
    given->state = GIVEN_IDLE;
    struct forward_reply reply;
    bool good = answer->status == TOYSTORE_OK && forward_reply_decode(answer->result, &reply);
    if (good && reply.status == TOYSTORE_OK) {
        done(core, put, &reply);
        return;
    }
    struct forward_failure_reply failure;
    if (good && forward_failure_reply_decode(answer->result, &failure))
        causes_on_report(core, &put->causes, given->id, METHOD_FORWARD, failure.causes);
    causes_on_answer(&put->causes, METHOD_FORWARD, answer, good ? reply.status : TOYSTORE_INVALID);
    if (good ? !left_no_trace(given, (enum toystore_status)reply.status) : answer->sent)
        put->maybe = true;
    if (put->op.state != ASK_GIVEN) /* the put has gone on without this reply */
        return;
    if (good)
        answered(core, put, given, &reply);
    else if (!ask_any_open(put))
        ask_move(core, put, ASK_ROUTE);
}

/* ---- told by the owners ---- */

static struct ask_put *find_put(struct core *core, struct slice key, const struct op_id *op)
{
    uint8_t name[SESSION_SIZE + TOYSTORE_KEY_SIZE_MAX];
    if (key.size == 0 || key.size > TOYSTORE_KEY_SIZE_MAX)
        return NULL;
    memcpy(name, op->session.bytes, SESSION_SIZE);
    memcpy(name + SESSION_SIZE, key.data, key.size);
    struct ask_line *line = map_get(&core->asks->lines, slice_of(name, SESSION_SIZE + key.size));
    struct ask_put *put = line ? container_of(line->waiting.next, struct ask_put, link) : NULL;
    return put && op_id_equal(&put->name.id, op) ? put : NULL;
}

/* The leader had its own copy before it asked anybody, but for what has to be synced: then it tells of
 * that itself. */
static uint32_t who_has(const struct ask_put *put, const struct electorate *electorate,
                        node_id owner, node_id leader)
{
    int at = electorate_index(electorate, owner), first = electorate_index(electorate, leader);
    bool unsynced = put->request.durable && !key_is_durable(put->key);
    if (at < 0 || first < 0)
        return 0;
    return 1u << at | (unsynced ? 0 : 1u << first);
}

/* Enough owners, of one view and in one ballot, make it chosen, whoever counts them. */
static void told(struct core *core, struct ask_put *put, node_id from,
                 const struct told_request *request)
{
    struct electorate electorate;
    struct forward_reply reply;
    struct view view = view_of(core, put->partition);
    bool same_view = view.oldest == request->view.oldest && view.newest == request->view.newest &&
                     view.epoch == request->view.epoch;
    if (put->op.state != ASK_GIVEN || put->op.answered || !same_view)
        return; /* the leader will say */
    view_electorate_key(core, put->key, 0, 0, &electorate);
    if (ballot_compare(&put->told, &request->ballot) != 0)
        put->told_by = 0;
    put->told = request->ballot;
    put->told_by |= who_has(put, &electorate, from, request->ballot.node);
    if (electorate_enough(&electorate, put->told_by, put->request.w) &&
        forward_reply_decode(request->answer, &reply))
        done(core, put, &reply);
}

void ask_handle_told(struct core *core, const struct rpc_request *request)
{
    struct told_request in;
    if (!told_request_decode(request->params, &in)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Told");
        return;
    }
    struct ask_put *put = find_put(core, in.key, &in.op);
    if (put)
        told(core, put, request->origin.conn == 0 ? core->id : request->from, &in);
    RPC_REPLY(core, &request->origin, told_reply, {.status = TOYSTORE_OK});
}
