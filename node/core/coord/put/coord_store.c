/* coord_store: an immutable key (a chunk, a page) goes to all owners of every live layout at once
 * and is acknowledged at q in each; who misses it gets a hint (protocol/chunks.md#immutable-keys).
 *
 * A reachable replica has until the deadline, because its disk may have a long queue. A replica
 * whose queue is full is sent the chunk again after a growing pause, while it is needed for the
 * quorum. Neither case makes the store sloppy, or repeats a write that is queued or done.
 *
 * A witness has no body of a file chunk, so it counts only in place of data replicas that are down
 * (witness_failover.h). Those get their hints with the acknowledgement, even if they may yet reply.
 *
 * A client sends a large chunk through one replica (relay/chunk_relay.h), and still gets every
 * reply. */
#include "base/bulk_buffer.h"
#include "core/coord/get/coord_get.h"
#include "core/coord/put/delta_base_cache.h"
#include "core/coord/put/chunk_replica_requests.h"
#include "core/coord/relay/chunk_relay.h"
#include "core/coord/witness_failover.h"
#include "core/retire/clean_session_end.h"
#include "core/retire/retire.h"
#include "rules/key.h"
#include "rules/request_flags.h"
#include "rules/erasure_coding_layout.h"

enum { BUSY_DOUBLINGS_MAX = 4, UNCODED_LOG_MS = 60000 };

#define ONE_COPY_REFUSED "a data node is down, and the rewritten data would lose a copy"

struct coord_store {
    struct quorum_call call;
    struct store_payload payload;
    struct relay relay;
    unsigned w;
    bool strict, no_space;
    bool rewrites;   /* STORE_REWRITES */
    uint32_t down;   /* with a witness: data replicas that are not waited for */
    uint32_t stored; /* owners that have it, while fallbacks are asked */
    uint32_t busy;   /* replicas whose disk queue was full */
    unsigned resends;
    unsigned hints_open;
};

enum { QUORUM_STATES(STORE), STORE_SLOPPY, STORE_BEHIND };

#define STATE(name) STORE_##name
#define TO(name)    (1u << STORE_##name)

static void store_ask(struct core *core, struct operation *operation);
static void store_sloppy(struct core *core, struct operation *operation);
static void store_behind(struct core *core, struct operation *operation);
static void store_stale(struct core *core, struct operation *operation);
static void store_end(struct core *core, struct operation *operation);

#define STORE_ROWS(S)                                                                              \
    S(NEW, NULL, TO(ASK))                                                                          \
    S(ASK, store_ask, TO(PAUSE) | TO(STALE) | TO(SLOPPY) | TO(BEHIND) | TO(DONE))                  \
    S(SLOPPY, store_sloppy, TO(PAUSE) | TO(DONE))                                                  \
    S(BEHIND, store_behind, TO(DONE))                                                              \
    S(PAUSE, quorum_pause, TO(ASK) | TO(DONE))                                                     \
    S(STALE, store_stale, TO(ASK) | TO(DONE))                                                      \
    S(DONE, store_end, 0)

/* Who has gone on behind the answer has it at a quorum. */
static bool store_holds(struct operation *operation)
{
    const struct coord_store *store = container_of(operation, struct coord_store, call.op);
    const struct quorum_call *call = &store->call;
    return operation->state != STORE_BEHIND ||
           electorate_enough(&call->tally.electorate, call->good, store->w);
}

OPERATION_TABLE_THAT(store_table, "store", STORE_ROWS, store_holds)

static struct coord_store *store_of(struct operation *operation)
{
    return container_of(operation, struct coord_store, call.op);
}

static void store_move(struct core *core, struct coord_store *store, unsigned state)
{
    operation_move(core, &store->call.op, state);
}

static void store_stale(struct core *core, struct operation *operation)
{
    relay_end(core, &store_of(operation)->relay);
    quorum_stale(core, operation);
}

static void store_end(struct core *core, struct operation *operation)
{
    relay_end(core, &store_of(operation)->relay);
    payload_free(&store_of(operation)->payload);
    quorum_end(core, operation);
}

static void log_uncoded(struct core *core)
{
    if (core->now_us < core->coord->uncoded_log_us)
        return;
    core->coord->uncoded_log_us = core->now_us + UNCODED_LOG_MS * 1000ULL;
    core_log(core, LOG_WARNING,
             "too few nodes are available for erasure coding, so new data is stored as copies; "
             "after toystore status --wait 3600, convert it with toystore class DIR --rewrite");
}

static void answer(struct core *core, struct coord_store *store, enum toystore_status status,
                   unsigned next)
{
    if (store->payload.kind == PAYLOAD_SHARDS && status != TOYSTORE_OK &&
        status != TOYSTORE_NO_SPACE)
        log_uncoded(core);
    bool spares_old_data = status == TOYSTORE_UNAVAILABLE && store->rewrites && store->down != 0;
    struct toystore_result result = {.status = status,
                                     .message = spares_old_data ? ONE_COPY_REFUSED : NULL,
                                     .op = op_to_public(store->payload.name),
                                     .sloppy = store->call.op.state == STORE_SLOPPY};
    clean_end_on_stored(core, store->call.key, store->payload.kind == PAYLOAD_TOMBSTONE, status);
    quorum_answer(core, &store->call, &result);
    store_move(core, store, next);
}

static void on_deadline(struct core *core, struct timer *deadline)
{
    struct coord_store *store = container_of(deadline, struct coord_store, call.deadline);
    answer(core, store, store->no_space ? TOYSTORE_NO_SPACE : TOYSTORE_INDETERMINATE, STORE_DONE);
}

/* ---- owners ---- */

static enum quorum quorum_of(const struct coord_store *store)
{
    return store->payload.kind == PAYLOAD_TOMBSTONE ? QUORUM_ACCEPT : QUORUM_BODIES;
}

/* Shards and links have no sloppy form. The caller stores a plain copy under another name. */
static bool has_substitute(const struct coord_store *store)
{
    return store->payload.kind == PAYLOAD_SHARDS || store->payload.kind == PAYLOAD_LINK;
}

/* Returns the replicas that are sent the chunk, and waited for. For a large chunk that includes
 * those whose replies are late: on a congested link, a second attempt would only add to the load.
 */
static uint32_t reachable_replicas(const struct core *core, const struct coord_store *store)
{
    const struct electorate *electorate = &store->call.tally.electorate;
    uint32_t reachable = electorate_reachable(core, store->call.partition, electorate);
    for (unsigned i = 0; is_bulk(store->payload.record.size) && i < electorate->member_count; i++)
        if (rpc_is_late(core, electorate->members[i]))
            reachable |= 1u << i;
    return reachable;
}

static uint32_t witnesses_of(const struct coord_store *store)
{
    const struct quorum_call *call = &store->call;
    return store->payload.kind == PAYLOAD_TOMBSTONE
               ? 0
               : stand_in_witnesses(&call->tally.electorate, call->key);
}

static bool is_quorum(const struct coord_store *store, uint32_t members)
{
    const struct electorate *electorate = &store->call.tally.electorate;
    if (witnesses_of(store) == 0)
        return electorate_has(electorate, members, quorum_of(store));
    return electorate_has_bodies(electorate, members, store->rewrites ? 0 : store->down);
}

/* Adds to store->down the data replicas that have died meanwhile, or have taken too long. */
static void find_down_replicas(struct core *core, struct coord_store *store)
{
    const struct quorum_call *call = &store->call;
    const struct electorate *electorate = &call->tally.electorate;
    if (witnesses_of(store) == 0)
        return;
    uint32_t awaited = (quorum_pending(call) | store->busy) & ~electorate->witnesses;
    store->down |= stand_in_down(core, call->partition, electorate) & awaited;
    if (core->now_us < stand_in_due_us(call->begun_us, call->deadline_us))
        return;
    store->down |= awaited;
    for (; awaited != 0; awaited &= awaited - 1)
        stand_in_on_stall(core, electorate->members[__builtin_ctz(awaited)]);
}

static void note_reply(struct core *core, struct coord_store *store, unsigned member,
                       enum toystore_status status)
{
    if (witnesses_of(store) == 0 || status == TOYSTORE_BUSY)
        return;
    if (stand_in_means_down(status)) {
        store->down |= 1u << member & ~witnesses_of(store);
        return;
    }
    store->down &= ~(1u << member);
    stand_in_on_answer(core, store->call.tally.electorate.members[member]);
}

static bool suffices(const struct coord_store *store, uint32_t members)
{
    return electorate_enough(&store->call.tally.electorate, members, store->w) &&
           is_quorum(store, members);
}

/* Sends the copies that the relay has not delivered. */
static void send_directly(struct core *core, struct coord_store *store)
{
    payload_send(core, &store->payload, &store->call, relay_take_back(core, &store->relay));
}

static void check(struct core *core, struct coord_store *store)
{
    const struct quorum_call *call = &store->call;
    if (store->relay.state == RELAY_WAITING && !suffices(store, call->good | quorum_pending(call)))
        send_directly(core, store);
    uint32_t open = quorum_pending(call);
    if (call->op.state == STORE_BEHIND) {
        if (open == 0 && store->hints_open == 0)
            store_move(core, store, STORE_DONE);
        return;
    }
    if (suffices(store, call->good)) {
        relay_on_quorum(core, &store->relay);
        answer(core, store, TOYSTORE_OK, STORE_BEHIND);
        return;
    }
    open |= store->busy;
    if (open != 0 && is_quorum(store, call->good | open))
        return;
    if (store->no_space)
        answer(core, store, TOYSTORE_NO_SPACE, STORE_DONE);
    else if (has_substitute(store) || (store->rewrites && witnesses_of(store) != 0))
        answer(core, store, TOYSTORE_UNAVAILABLE, STORE_DONE);
    else
        store_move(core, store, store->strict ? STORE_PAUSE : STORE_SLOPPY);
}

/* Asks a replica that has the chunk to keep a hint. That is not the relay if another data replica
 * has the chunk, since the relay may be the reason why the chunk is missing. */
static void send_hint(struct core *core, const struct coord_store *store, unsigned missing,
                      struct slice record, rpc_done_fn *done)
{
    const struct quorum_call *call = &store->call;
    const node_id *members = call->tally.electorate.members;
    uint32_t others = call->good & ~call->tally.electorate.witnesses & ~(1U << store->relay.member);
    uint32_t holders = store->relay.state != RELAY_UNUSED && others != 0 ? others : call->good;
    rpc_call(
        core, members[__builtin_ctz(holders)], METHOD_HINT_PUT,
        RPC_PARAMS(
            hint_put_request,
            {.view = call->view, .owner = members[missing], .key = call->key, .record = record}),
        REPLICA_TIMEOUT_MS, done, call->op.handle, missing);
}

/* Who does not know hints without a record, or has lost its copy, is sent the whole. */
static void on_hint(struct core *core, uint64_t handle, uint64_t missing,
                    const struct rpc_answer *answer)
{
    struct coord_store *store = pool_get(&core->coord->stores, handle);
    struct replica_reply reply;
    bool noted = answer->status == TOYSTORE_OK && replica_reply_decode(answer->result, &reply) &&
                 reply.status == TOYSTORE_OK;
    if (!noted && !has_substitute(store))
        send_hint(core, store, (unsigned)missing, store->payload.record, NULL);
    store->hints_open--;
    check(core, store);
}

/* An owner that has it keeps hints for those that have not: this node, if it is one. */
static void leave_hints(struct core *core, struct coord_store *store, uint32_t missing)
{
    int self = electorate_index(&store->call.tally.electorate, core->id);
    if (self >= 0 && (store->call.good & 1u << self)) {
        quorum_hint(core, &store->call, missing);
        return;
    }
    for (; missing; missing &= missing - 1, store->hints_open++)
        send_hint(core, store, (unsigned)__builtin_ctz(missing), slice_of(NULL, 0), on_hint);
}

/* Gives up on pending replicas that have become unreachable, unless the store is durable. While
 * the quorum is incomplete, sends the chunk to the reachable replicas that have not taken it. */
static void store_on_timer(struct core *core, struct timer *timer)
{
    struct coord_store *store = container_of(timer, struct coord_store, call.timer);
    struct quorum_call *call = &store->call;
    uint32_t reachable = reachable_replicas(core, store);
    find_down_replicas(core, store);
    uint32_t patient = witnesses_of(store) != 0 ? ~witnesses_of(store) & ~store->down : 0;
    uint32_t silent = call->durable ? 0 : quorum_pending(call) & ~reachable & ~patient;
    timer_set_after_ms(core, timer, REPLICA_TIMEOUT_MS, store_on_timer);
    if (call->op.state == STORE_BEHIND) {
        leave_hints(core, store, silent);
    } else if (store->relay.state != RELAY_WAITING) {
        uint32_t again = reachable & ~call->good & ~quorum_pending(call);
        call->asked &= ~again;
        call->failed &= ~again;
        payload_send(core, &store->payload, call, again);
        store->resends += store->busy != 0;
        store->busy = 0;
    }
    call->failed |= silent;
    check(core, store);
}

static void note_busy(struct core *core, struct coord_store *store, unsigned member)
{
    unsigned pause_ms = (unsigned)COORD_PAUSE_MS << min_size(store->resends, BUSY_DOUBLINGS_MAX);
    if (store->busy == 0)
        timer_set_after_ms(core, &store->call.timer, pause_ms, store_on_timer);
    store->busy |= 1u << member;
}

static void on_stored(struct core *core, uint64_t handle, uint64_t index,
                      const struct rpc_answer *answer)
{
    struct replica_reply reply;
    struct coord_store *store =
        quorum_on_reply(core, &core->coord->stores, handle, index, answer, &reply);
    if (!store)
        return;
    if (answer->status != TOYSTORE_OK && store->relay.state == RELAY_WAITING &&
        quorum_member(index) == store->relay.member) /* it may lack the chunk to pass on */
        send_directly(core, store);
    store->no_space = store->no_space || reply.status == TOYSTORE_NO_SPACE;
    note_reply(core, store, quorum_member(index),
               answer->status == TOYSTORE_BUSY ? TOYSTORE_BUSY : reply.status);
    if (reply.status != TOYSTORE_OK && store->call.op.state == STORE_BEHIND)
        leave_hints(core, store, 1u << quorum_member(index));
    else if (reply.status == TOYSTORE_BUSY || answer->status == TOYSTORE_BUSY)
        note_busy(core, store, quorum_member(index));
    check(core, store);
}

static void store_on_relayed(struct core *core, uint64_t handle, uint64_t index,
                             const struct rpc_answer *answer)
{
    struct coord_store *store = pool_get(&core->coord->stores, handle);
    unsigned member = quorum_member(index);
    if (store == NULL || !quorum_is_current(&store->call, index))
        return;
    struct rpc_answer of_replica = *answer;
    of_replica.from = store->call.tally.electorate.members[member];
    switch (relay_on_reply(core, &store->relay, member, answer)) {
    case RELAY_REPLIED:
        on_stored(core, handle, index, &of_replica);
        break;
    case RELAY_FAILED:
        if (store->call.op.state == STORE_BEHIND)
            leave_hints(core, store, 1U << member);
        check(core, store);
        break;
    case RELAY_OBSOLETE:
        break;
    }
}

static void store_on_relay_overdue(struct core *core, struct relay *relay)
{
    struct coord_store *store = container_of(relay, struct coord_store, relay);
    send_directly(core, store);
    check(core, store);
}

/* Returns true if a relay will pass the value on to the other data replicas among `replicas`. */
static bool begin_relay(struct core *core, struct coord_store *store, uint32_t replicas)
{
    struct quorum_call *call = &store->call;
    uint64_t limit_us = call->deadline_us;
    /* A witness must not stand in for a replica that has had no time to confirm a direct copy. */
    if (witnesses_of(store) != 0)
        limit_us = (call->begun_us + stand_in_due_us(call->begun_us, call->deadline_us)) / 2;
    return relay_begin(core, &store->relay, call,
                       &(struct relay_options){.replicas = replicas,
                                               .reachable = reachable_replicas(core, store),
                                               .limit_us = limit_us,
                                               .on_reply = store_on_relayed,
                                               .on_overdue = store_on_relay_overdue});
}

/* Returns true if shards would get their full redundancy: enough replicas are reachable, and no
 * forced removal has weakened the stripe. */
static bool can_store_shards(const struct core *core, const struct quorum_call *call,
                             uint32_t reachable)
{
    const struct electorate *electorate = &call->tally.electorate;
    for (unsigned i = 0; i < electorate->layout_count; i++) {
        const struct layout *layout = view_layout(core, electorate->layouts[i].number);
        unsigned count = (unsigned)__builtin_popcount(reachable & electorate->layouts[i].mask);
        if (layout->stripe == 0 || count < layout_shard_quorum(layout))
            return false;
    }
    return stripe_fits_partition(view_newest(core), call->partition);
}

static void store_ask(struct core *core, struct operation *operation)
{
    struct coord_store *store = store_of(operation);
    struct quorum_call *call = &store->call;
    const struct electorate *electorate = &call->tally.electorate;
    store->no_space = false;
    store->busy = 0;
    relay_end(core, &store->relay);
    quorum_begin(core, call);
    uint32_t reachable = reachable_replicas(core, store);
    if (has_substitute(store) && key_is_coded(call->key) &&
        !can_store_shards(core, call, reachable)) {
        answer(core, store, TOYSTORE_UNAVAILABLE, STORE_DONE);
        return;
    }
    payload_begin(&store->payload, call, on_stored);
    bool few = !electorate_has(electorate, reachable, QUORUM_ACCEPT);
    store->down = witnesses_of(store) != 0 ? stand_in_down(core, call->partition, electorate) : 0;
    if (witnesses_of(store) != 0) /* a silent replica is not down yet */
        reachable |= electorate_all(electorate) & ~store->down;
    if (store->payload.kind == PAYLOAD_VALUE && (few || !begin_relay(core, store, reachable)))
        sent_values_use_for_chunk(core, call);
    payload_send(core, &store->payload, call, few ? electorate_all(electorate) : reachable);
    timer_set_after_ms(core, &call->timer, REPLICA_TIMEOUT_MS, store_on_timer);
}

static void store_behind(struct core *core, struct operation *operation)
{
    struct coord_store *store = store_of(operation);
    struct quorum_call *call = &store->call;
    uint32_t unasked = electorate_all(&call->tally.electorate) & ~call->asked;
    /* Otherwise a stalled replica would keep a full queue of chunks here for each relay. */
    if (store->relay.state != RELAY_UNUSED)
        payload_drop(&store->payload, call);
    leave_hints(core, store, (unasked | call->failed | store->down) & ~call->good);
    check(core, store);
}

/* ---- no majority of owners: W storing members, fallbacks under hints ---- */

static void sloppy_check(struct core *core, struct coord_store *store)
{
    const struct electorate *electorate = &store->call.tally.electorate;
    unsigned newest = electorate->layout_count - 1;
    unsigned wanted = (unsigned)min_size(store->w, electorate->layouts[newest].left);
    unsigned have =
        (unsigned)(__builtin_popcount(store->stored) + __builtin_popcount(store->call.good));
    unsigned needed = (unsigned)max_size(electorate->layouts[newest].w, wanted);
    unsigned bodies = have - (unsigned)__builtin_popcount(store->stored & witnesses_of(store));
    uint32_t awaited = (electorate->layouts[0].mask | electorate->layouts[newest].mask) &
                       ~store->stored & ~store->down & ~witnesses_of(store);
    bool witness_counts = bodies > 0 && awaited == 0 && quorum_pending(&store->call) == 0;
    if ((witness_counts ? have : bodies) >= needed)
        answer(core, store, TOYSTORE_OK, STORE_DONE);
    else if (quorum_pending(&store->call) == 0)
        store_move(core, store, STORE_PAUSE);
}

static void on_fallback(struct core *core, uint64_t handle, uint64_t index,
                        const struct rpc_answer *answer)
{
    struct replica_reply reply;
    struct coord_store *store =
        quorum_on_reply(core, &core->coord->stores, handle, index, answer, &reply);
    if (store)
        sloppy_check(core, store);
}

/* Each fallback stands for one of the owners that did not take it. */
static void store_sloppy(struct core *core, struct operation *operation)
{
    struct coord_store *store = store_of(operation);
    struct quorum_call *call = &store->call;
    const struct electorate *electorate = &call->tally.electorate;
    uint32_t missing = electorate_all(electorate) & ~call->good;
    uint32_t fallbacks = quorum_fallbacks(core, call);
    timer_cancel(core, &call->timer);
    store->stored = call->good;
    quorum_begin_request(call, METHOD_HINT_PUT, NULL, on_fallback);
    for (; missing && fallbacks; missing &= missing - 1, fallbacks &= fallbacks - 1)
        quorum_send_one(
            core, call, (unsigned)__builtin_ctz(fallbacks),
            RPC_PARAMS(hint_put_request, {.view = call->view,
                                          .owner = electorate->members[__builtin_ctz(missing)],
                                          .key = call->key,
                                          .record = store->payload.record,
                                          .durable = store->call.durable}));
    sloppy_check(core, store);
}

/* ---- the door ---- */

static void view_taken(struct core *core, uint64_t handle)
{
    quorum_on_view_adopted(core, pool_get(&core->coord->stores, handle));
}

static const struct quorum_kind store_kind = {&store_table, PUT_DEADLINE_MS, on_deadline,
                                              view_taken};

static void store_start(struct core *core, const struct toystore_request *request, struct op_id op,
                        const struct encoded_value *value, ask_done_fn *done, uint64_t handle)
{
    struct coord_store *store =
        quorum_new_for_request(core, &core->coord->stores, &store_kind, request, done, handle);
    if (!store)
        return;
    store->w = request->w;
    store->rewrites = (request->attributes.flags & STORE_REWRITES) != 0;
    store->call.durable = request->durable;
    store->strict = request->exclusive || request_strict(core, request);
    payload_init(core, &store->payload, &store->call, request, op, value);
    store->call.waits_for_disk = store->payload.kind != PAYLOAD_TOMBSTONE;
    if (store->payload.kind != PAYLOAD_TOMBSTONE)
        session_stores(core, &op.session);
    store_move(core, store, STORE_ASK);
}

void coord_store(struct core *core, const struct toystore_request *request, struct op_id op,
                 ask_done_fn *done, uint64_t handle)
{
    struct toystore_request named = *request;
    char key[PART_KEY_SIZE_MAX];
    if (request->type == TOYSTORE_LINK) {
        memcpy(key, request->key.data, request->key.size);
        named.key.data = key;
        if (!payload_name_link(core, slice_public(request->value), &op, key, request->key.size)) {
            ask_refuse(core, done, handle, TOYSTORE_UNAVAILABLE, "no name fits the chunk");
            return;
        }
    }
    if (request->change != TOYSTORE_DELETE)
        clean_end_on_store(core, slice_public(named.key), slice_public(request->value));
    store_encode(core, &named, op, store_start, done, handle);
}

void coord_store_init(struct coord *coord)
{
    pool_init(&coord->stores, sizeof(struct coord_store), COORD_OPS_MAX);
}

void coord_store_free_all(struct coord *coord)
{
    struct coord_store *store;
    POOL_EACH(store, &coord->stores)
    payload_free(&store->payload);
    quorum_free_all(&coord->stores);
}
