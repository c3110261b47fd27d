/* quorum_call: attempts, requests and retries of a quorum operation; see quorum_call.h. */
#include "core/coord/quorum_call.h"

#include "core/members/members.h"
#include "core/replica/hint.h"
#include "core/rpc/send_record_to_member.h"

#include <limits.h>

static struct quorum_call *call_of(struct operation *operation)
{
    return container_of(operation, struct quorum_call, op);
}

/* ---- lifetime ---- */

void *quorum_new(struct core *core, struct pool *pool, const struct quorum_kind *kind,
                 struct slice key, unsigned deadline_ms)
{
    pool_handle own;
    struct quorum_call *call = pool_new(pool, &own);
    if (!call)
        return NULL;
    call->op = (struct operation){.table = kind->table, .handle = own};
    call->kind = kind;
    call->pool = pool;
    call->key_bytes = blob_copy(key);
    call->key = blob_slice(call->key_bytes);
    call->partition = view_partition_of(core, key);
    call->view = view_of(core, call->partition);
    call->created_us = call->begun_us = core->now_us;
    call->deadline_us = core->now_us + 1000ull * (deadline_ms ? deadline_ms : kind->deadline_ms);
    timer_set(core, &call->deadline, call->deadline_us, kind->late);
    return call;
}

void *quorum_new_for_request(struct core *core, struct pool *pool, const struct quorum_kind *kind,
                             const struct toystore_request *request, ask_done_fn *done,
                             uint64_t handle)
{
    struct quorum_call *call =
        quorum_new(core, pool, kind, slice_public(request->key), request->deadline_ms);
    if (!call) {
        ask_refuse(core, done, handle, TOYSTORE_BUSY, "too many requests");
        return NULL;
    }
    call->done = done;
    call->done_handle = handle;
    call->r = request->r;
    return call;
}

void quorum_answer(struct core *core, struct quorum_call *call, struct toystore_result *result)
{
    operation_answer(core, &call->op, toystore_status_word(result->status));
    timer_cancel(core, &call->deadline);
    if (!result->message)
        result->message = "";
    if (causes_apply_to(result->status))
        causes_publish(core, &call->causes, call->key, true);
    if (call->done)
        call->done(core, call->done_handle, result);
}

static void release(struct quorum_call *call)
{
    tally_clear(&call->tally);
    causes_free(&call->causes);
    blob_unref(&call->key_bytes);
    blob_unref(&call->params);
    blob_unref(&call->delta);
}

void quorum_free(struct core *core, struct quorum_call *call)
{
    timer_cancel(core, &call->timer);
    timer_cancel(core, &call->deadline);
    release(call);
    pool_delete(call->pool, call->op.handle);
}

void quorum_end(struct core *core, struct operation *operation)
{
    struct quorum_call *call = call_of(operation);
    assert(call->op.answered);
    quorum_free(core, call);
}

void quorum_free_all(struct pool *pool)
{
    for (size_t i = 0; i < pool->capacity; i++)
        if (pool->objects[i])
            release(pool->objects[i]);
    pool_free(pool);
}

/* ---- requests ---- */

void quorum_begin(struct core *core, struct quorum_call *call)
{
    tally_clear(&call->tally);
    call->view = view_of(core, call->partition);
    call->tally.collected = call->view.collected;
    view_electorate_key(core, call->key, 0, call->r, &call->tally.electorate);
}

void quorum_begin_request(struct quorum_call *call, enum wire_method method, struct blob *params,
                          rpc_done_fn *answered)
{
    blob_unref(&call->params);
    blob_unref(&call->delta);
    call->question++;
    call->method = method;
    call->params = params;
    call->answered = answered;
    call->asked = call->good = call->failed = 0;
}

void quorum_use_delta(struct quorum_call *call, struct blob *delta, uint32_t members)
{
    assert(call->delta == NULL);
    call->delta = delta;
    call->delta_members = members;
}

static unsigned timeout_ms_of(const struct core *core, const struct quorum_call *call)
{
    unsigned left_ms = until_ms(core, call->deadline_us, SYNC_TIMEOUT_MS);
    if (call->durable)
        return left_ms;
    unsigned usual_ms = replica_timeout_ms(core, call->created_us);
    return call->waits_for_disk && left_ms > usual_ms ? left_ms : usual_ms;
}

/* Returns the RPC index of the current request to `member`. It includes the method, so that the
 * reply to an earlier request can still be noted in the causes. */
static uint64_t index_of(const struct quorum_call *call, unsigned member)
{
    return (uint64_t)call->question << 16 | (uint64_t)call->method << 8 | member;
}

void quorum_send_one(struct core *core, struct quorum_call *call, unsigned member,
                     struct blob *params)
{
    call->asked |= 1u << member;
    causes_on_request(core, &call->causes, call->tally.electorate.members[member], call->method);
    bool as_delta = params == call->params && (call->delta_members & 1u << member) != 0;
    rpc_call_delta(core, call->tally.electorate.members[member], call->method, params,
                   as_delta ? call->delta : NULL, timeout_ms_of(core, call), call->answered,
                   call->op.handle, index_of(call, member));
}

void quorum_send_relay(struct core *core, struct quorum_call *call, unsigned member, node_id relay,
                       rpc_done_fn *answered)
{
    node_id to = call->tally.electorate.members[member];
    call->asked |= 1U << member;
    causes_on_request(core, &call->causes, to, call->method);
    rpc_call(core, relay, METHOD_RELAY,
             RPC_PARAMS(relay_request, {.key = call->key, .size = call->params->size, .to = to}),
             timeout_ms_of(core, call), answered, call->op.handle, index_of(call, member));
}

void quorum_send_outsider(struct core *core, struct quorum_call *call, node_id id)
{
    causes_on_request(core, &call->causes, id, call->method);
    rpc_call(core, id, call->method, blob_ref(call->params), timeout_ms_of(core, call),
             call->answered, call->op.handle, index_of(call, QUORUM_OUTSIDER));
}

void quorum_send(struct core *core, struct quorum_call *call, uint32_t members)
{
    for (members &= ~call->asked; members; members &= members - 1)
        quorum_send_one(core, call, (unsigned)__builtin_ctz(members), blob_ref(call->params));
}

unsigned quorum_expected_latency_ms(const struct core *core, const struct quorum_call *call)
{
    uint64_t most = 0;
    for (uint32_t left = quorum_pending(call); left != 0; left &= left - 1) {
        node_id id = call->tally.electorate.members[__builtin_ctz(left)];
        most = max_u64(most, max_u64(rpc_p95_ms(core, id), members_distance_us(core, id) / 1000));
    }
    return (unsigned)most;
}

/* Returns the replicas that have failed the current request or were not sent it. */
static uint32_t absent_replicas(const struct quorum_call *call)
{
    uint32_t replicas = 0;
    for (unsigned i = 0; i < call->tally.electorate.layout_count; i++)
        replicas |= call->tally.electorate.layouts[i].mask;
    return replicas & (call->failed | ~call->asked);
}

static void wait_on_timer(struct core *core, struct timer *timer)
{
    struct quorum_call *call = container_of(timer, struct quorum_call, timer);
    if (call->question != call->waiting || call->op.answered)
        return;
    uint32_t again = absent_replicas(call) &
                     electorate_reachable(core, call->partition, &call->tally.electorate);
    call->asked &= ~again;
    call->failed &= ~again;
    quorum_send(core, call, again);
    quorum_wait(core, call);
}

void quorum_wait(struct core *core, struct quorum_call *call)
{
    if (!call->durable || absent_replicas(call) == 0)
        return;
    call->waiting = call->question;
    timer_set_after_ms(core, &call->timer, REPLICA_TIMEOUT_MS, wait_on_timer);
}

void quorum_notify(struct core *core, const struct quorum_call *call, uint32_t members,
                   enum wire_method method, struct blob *params)
{
    for (; members; members &= members - 1)
        rpc_call(core, call->tally.electorate.members[__builtin_ctz(members)], method,
                 blob_ref(params), REPLICA_TIMEOUT_MS, NULL, 0, 0);
    blob_unref(&params);
}

uint32_t quorum_fallbacks(struct core *core, struct quorum_call *call)
{
    struct electorate *electorate = &call->tally.electorate;
    node_id ranked[ELECTORATE_MAX + QUORUM_FALLBACKS_MAX];
    size_t count =
        layout_rank_storing(view_newest(core), call->partition, ranked, ARRAY_COUNT(ranked));
    uint32_t replicas = electorate_all(electorate);
    size_t most = min_size(electorate->member_count + QUORUM_FALLBACKS_MAX, ELECTORATE_MAX);
    for (size_t i = 0; i < count && electorate->member_count < most; i++)
        if (electorate_index(electorate, ranked[i]) < 0 && rpc_reachable(core, ranked[i]))
            electorate->members[electorate->member_count++] = ranked[i];
    return electorate_all(electorate) & ~replicas;
}

uint32_t electorate_reachable(const struct core *core, uint32_t partition,
                              const struct electorate *electorate)
{
    uint32_t mask = 0;
    for (unsigned i = 0; i < electorate->member_count; i++)
        if (view_reachable(core, partition, electorate->members[i]))
            mask |= 1u << i;
    return mask;
}

/* Returns 0 for a round trip below 0.5 ms, and one more for each doubling. */
static unsigned distance_class(const struct core *core, node_id id)
{
    uint64_t half_ms = members_distance_us(core, id) / 500;
    return half_ms == 0 ? 0 : 64 - (unsigned)__builtin_clzll(half_ms);
}

uint32_t electorate_equally_near(const struct core *core, const struct electorate *electorate,
                                 uint32_t mask)
{
    uint32_t nearest = 0;
    unsigned least = UINT_MAX;
    if ((mask & ~electorate->witnesses) != 0)
        mask &= ~electorate->witnesses;
    for (uint32_t left = mask; left != 0; left &= left - 1) {
        unsigned class = distance_class(core, electorate->members[__builtin_ctz(left)]);
        if (class < least)
            nearest = 0;
        if (class <= least)
            nearest |= left & -left;
        least = class < least ? class : least;
    }
    return nearest;
}

uint32_t electorate_nearest(const struct core *core, const struct electorate *electorate,
                            uint32_t mask)
{
    uint32_t nearest = electorate_equally_near(core, electorate, mask);
    return nearest & -nearest;
}

bool quorum_is_reachable(const struct core *core, struct slice key)
{
    struct electorate electorate;
    view_electorate_key(core, key, 0, 0, &electorate);
    uint32_t reachable = electorate_reachable(core, view_partition_of(core, key), &electorate);
    return electorate_has(&electorate, reachable, QUORUM_MAJORITY);
}

void quorum_hint(struct core *core, const struct quorum_call *call, uint32_t members)
{
    struct batch batch = {0};
    for (; members; members &= members - 1)
        hint_add(core, &batch, call->tally.electorate.members[__builtin_ctz(members)], call->key);
    if (batch.count > 0)
        disk_commit(core, &batch, false, (struct resume){0});
    batch_free(&batch);
}

/* ---- replies ---- */

static void decode_reply(enum wire_method method, const struct rpc_answer *answer,
                         struct replica_reply *ret)
{
    *ret = (struct replica_reply){.status = TOYSTORE_UNAVAILABLE};
    if (answer->status != TOYSTORE_OK)
        return;
    bool good = method == METHOD_TRANSFER ? transfer_result(answer->result, ret)
                                          : replica_reply_decode(answer->result, ret);
    if (!good)
        ret->status = TOYSTORE_INVALID;
}

static void note_cause(const struct core *core, struct quorum_call *call, enum wire_method method,
                       const struct rpc_answer *answer, enum toystore_status status)
{
    struct repair_failure_reply failure;
    if (method == METHOD_REPAIR && answer->status == TOYSTORE_OK &&
        repair_failure_reply_decode(answer->result, &failure))
        causes_on_report(core, &call->causes, answer->from, method, failure.causes);
    causes_on_answer(&call->causes, method, answer, status);
}

static bool may_adopt_view(const struct operation *operation)
{
    return operation->table->states[operation->state].next & 1u << QUORUM_STALE;
}

void *quorum_on_reply(struct core *core, struct pool *pool, uint64_t handle, uint64_t index,
                      const struct rpc_answer *answer, struct replica_reply *ret_reply)
{
    struct quorum_call *call = pool_get(pool, handle);
    if (!call)
        return NULL;
    enum wire_method method = (enum wire_method)(index >> 8 & 0xff);
    decode_reply(method, answer, ret_reply);
    note_cause(core, call, method, answer, ret_reply->status);
    if (!quorum_is_current(call, index))
        return NULL;
    snapshot_clock_observe(core, ret_reply->view.marks);
    uint32_t bit = quorum_member(index) == QUORUM_OUTSIDER ? 0 : 1u << quorum_member(index);
    if (ret_reply->status == TOYSTORE_OK)
        call->good |= bit;
    else
        call->failed |= bit;
    if (ret_reply->status == TOYSTORE_MUTE)
        view_note_mute(core, call->partition, answer->from);
    if (ret_reply->status == TOYSTORE_STALE && may_adopt_view(&call->op)) {
        call->newer = ret_reply->view;
        call->newer_from = answer->from;
        operation_move(core, &call->op, QUORUM_STALE);
        return NULL;
    }
    return call;
}

void quorum_unreadable(struct quorum_call *call, uint64_t index)
{
    call->good &= ~(1u << quorum_member(index));
    call->failed |= 1u << quorum_member(index);
}

/* ---- the next attempt ---- */

static void again(struct core *core, struct timer *timer)
{
    operation_move(core, &container_of(timer, struct quorum_call, timer)->op, QUORUM_ASK);
}

void quorum_pause(struct core *core, struct operation *operation)
{
    struct quorum_call *call = call_of(operation);
    quorum_end_request(call);
    timer_set_after_ms(core, &call->timer, COORD_PAUSE_MS, again);
}

void quorum_stale(struct core *core, struct operation *operation)
{
    struct quorum_call *call = call_of(operation);
    quorum_end_request(call);
    timer_cancel(core, &call->timer);
    view_adopt(core, call->partition, &call->newer, call->newer_from,
               until_ms(core, call->deadline_us, REPLICA_TIMEOUT_MS), call->kind->view_taken,
               call->op.handle);
}

void quorum_on_view_adopted(struct core *core, struct quorum_call *call)
{
    if (call && call->op.state == QUORUM_STALE)
        operation_move(core, &call->op, QUORUM_ASK);
}
