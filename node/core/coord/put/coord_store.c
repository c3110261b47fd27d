/* coord_store: an immutable key (a chunk, a page) goes to all owners of every live layout at once
 * and is acknowledged at q in each; who misses it gets a hint (PROTOCOL 8).
 *
 * A reachable replica has until the deadline, because its disk may have a long queue. A replica
 * whose queue is full is sent the chunk again after a growing pause, while it is needed for the
 * quorum. Neither case makes the store sloppy, or repeats a write that is queued or done. */
#include "core/coord/get/coord_get.h"
#include "core/members/protocol.h"
#include "core/retire/retire.h"
#include "core/rpc/transfer.h"

#include "wire/pack.h"

enum { BUSY_DOUBLINGS_MAX = 4 };

struct coord_store {
    struct quorum_call call;
    struct op_id name;
    struct blob *packed; /* the first Transfer, whose bytes the record stays in */
    struct slice record;
    uint64_t time_us; /* when it was made, or deleted */
    unsigned w;
    bool strict, tombstone, no_space;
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
static void store_end(struct core *core, struct operation *operation);

#define STORE_ROWS(S)                                                                              \
    S(NEW, NULL, TO(ASK))                                                                          \
    S(ASK, store_ask, TO(PAUSE) | TO(STALE) | TO(SLOPPY) | TO(BEHIND) | TO(DONE))                  \
    S(SLOPPY, store_sloppy, TO(PAUSE) | TO(DONE))                                                  \
    S(BEHIND, store_behind, TO(DONE))                                                              \
    S(PAUSE, quorum_pause, TO(ASK) | TO(DONE))                                                     \
    S(STALE, quorum_stale, TO(ASK) | TO(DONE))                                                     \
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

static void store_end(struct core *core, struct operation *operation)
{
    blob_unref(&store_of(operation)->packed);
    quorum_end(core, operation);
}

static void answer(struct core *core, struct coord_store *store, enum toystore_status status,
                   unsigned next)
{
    struct toystore_result result = {.status = status,
                                     .op = op_to_public(store->name),
                                     .sloppy = store->call.op.state == STORE_SLOPPY};
    quorum_answer(core, &store->call, &result);
    store_move(core, store, next);
}

static void on_deadline(struct core *core, struct timer *deadline)
{
    struct coord_store *store = container_of(deadline, struct coord_store, call.deadline);
    answer(core, store, store->no_space ? TOYSTORE_NO_SPACE : TOYSTORE_INDETERMINATE, STORE_DONE);
}

/* ---- owners ---- */

static void check(struct core *core, struct coord_store *store)
{
    const struct quorum_call *call = &store->call;
    uint32_t open = quorum_pending(call);
    if (call->op.state == STORE_BEHIND) {
        if (open == 0 && store->hints_open == 0)
            store_move(core, store, STORE_DONE);
        return;
    }
    if (electorate_enough(&call->tally.electorate, call->good, store->w)) {
        answer(core, store, TOYSTORE_OK, STORE_BEHIND);
        return;
    }
    open |= store->busy;
    if (open != 0 && electorate_can(&call->tally.electorate, call->good, open, QUORUM_ACCEPT))
        return;
    if (store->no_space)
        answer(core, store, TOYSTORE_NO_SPACE, STORE_DONE);
    else
        store_move(core, store, store->strict ? STORE_PAUSE : STORE_SLOPPY);
}

/* By the first that has it. */
static void send_hint(struct core *core, const struct coord_store *store, unsigned missing,
                      struct slice record, rpc_done_fn *done)
{
    const struct quorum_call *call = &store->call;
    const node_id *members = call->tally.electorate.members;
    rpc_call(
        core, members[__builtin_ctz(call->good)], METHOD_HINT_PUT,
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
    if (answer->status != TOYSTORE_OK || !replica_reply_decode(answer->result, &reply) ||
        reply.status != TOYSTORE_OK)
        send_hint(core, store, (unsigned)missing, store->record, NULL);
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
    uint32_t reachable = electorate_reachable(core, call->partition, &call->tally.electorate);
    uint32_t silent = call->durable ? 0 : quorum_pending(call) & ~reachable;
    timer_set_after_ms(core, timer, REPLICA_TIMEOUT_MS, store_on_timer);
    if (call->op.state == STORE_BEHIND) {
        leave_hints(core, store, silent);
    } else {
        uint32_t again = reachable & ~call->good & ~quorum_pending(call);
        call->asked &= ~again;
        call->failed &= ~again;
        quorum_send(core, call, again);
        store->resends += store->busy != 0;
        store->busy = 0;
    }
    call->failed |= silent;
    check(core, store);
}

static void note_busy(struct core *core, struct coord_store *store, unsigned member)
{
    unsigned pause_ms = COORD_PAUSE_MS << min_size(store->resends, BUSY_DOUBLINGS_MAX);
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
    store->no_space = store->no_space || reply.status == TOYSTORE_NO_SPACE;
    if (reply.status != TOYSTORE_OK && store->call.op.state == STORE_BEHIND)
        leave_hints(core, store, 1u << quorum_member(index));
    else if (reply.status == TOYSTORE_BUSY || answer->status == TOYSTORE_BUSY)
        note_busy(core, store, quorum_member(index));
    check(core, store);
}

static struct transfer_request transfer_head(const struct coord_store *store)
{
    return (struct transfer_request){.view = store->call.view,
                                     .partition = store->call.partition,
                                     .reason = TRANSFER_IMMUTABLE,
                                     .durable = store->call.durable};
}

/* The record is copied once: into the Transfer that goes to all owners, and from which this node's
 * own replica gives it to its store. The fields are those of transfer_item. */
static void pack(struct coord_store *store, struct record *record, size_t value_size)
{
    struct version *version = &record->reg.version;
    version->checksum = version_checksum(version);
    struct buf out = {0};
    buf_reserve(&out, value_size + store->call.key.size + 2048);
    transfer_pack_head(&out, transfer_head(store));
    pack_array(&out, 3);
    pack_bytes(&out, store->call.key);
    size_t begun = pack_bytes_begin(&out);
    record_encode(&out, record);
    pack_bytes_end(&out, begun);
    size_t size = out.size - begun;
    pack_bool(&out, false);
    blob_unref(&store->packed);
    store->packed = buf_take(&out);
    store->record = slice_of(store->packed->data + begun, size);
}

/* Made in the era that it is asked for in: owners may have collected the partition in it since the
 * last try, and one of an older era would be dropped by one while others have the value. */
static void pack_tombstone(struct coord_store *store)
{
    struct record record = {.has_register = true, .reg.born = view_era(store->call.view)};
    record.reg.version.kind = TOYSTORE_TOMBSTONE;
    record.reg.version.time_us = store->time_us;
    pack(store, &record, 0);
}

static void pack_value(const struct core *core, struct coord_store *store,
                       const struct toystore_request *request)
{
    struct record record = {.has_register = true};
    record.reg.version = (struct version){.op = store->name,
                                          .kind = TOYSTORE_INTERNAL,
                                          .attributes = request->attributes,
                                          .value = slice_public(request->value),
                                          .extra = slice_public(request->extra),
                                          .time_us = store->time_us,
                                          .node = core->id};
    pack(store, &record, request->value.size + request->extra.size);
}

/* For another attempt, under another view. */
static struct blob *pack_again(struct coord_store *store)
{
    if (!store->tombstone)
        return transfer_pack(
            transfer_head(store),
            &(struct transfer_item){.key = store->call.key, .record = store->record});
    pack_tombstone(store);
    return blob_ref(store->packed);
}

static void store_ask(struct core *core, struct operation *operation)
{
    struct coord_store *store = store_of(operation);
    struct quorum_call *call = &store->call;
    const struct electorate *electorate = &call->tally.electorate;
    store->no_space = false;
    store->busy = 0;
    quorum_begin(core, call);
    bool first = call->question == 0;
    quorum_begin_request(call, METHOD_TRANSFER, first ? blob_ref(store->packed) : pack_again(store),
                    on_stored);
    uint32_t reachable = electorate_reachable(core, call->partition, electorate);
    bool few = !electorate_has(electorate, reachable, QUORUM_ACCEPT);
    quorum_send(core, call, few ? electorate_all(electorate) : reachable);
    timer_set_after_ms(core, &call->timer, REPLICA_TIMEOUT_MS, store_on_timer);
}

static void store_behind(struct core *core, struct operation *operation)
{
    struct coord_store *store = store_of(operation);
    const struct quorum_call *call = &store->call;
    uint32_t unasked = electorate_all(&call->tally.electorate) & ~call->asked;
    leave_hints(core, store, (unasked | call->failed) & ~call->good);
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
    if (have >= max_size(electorate->layouts[newest].w, wanted))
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
                                          .record = store->record,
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

static uint64_t time_of(struct core *core, const struct toystore_request *request)
{
    if (!protocol_allows(core, PROTOCOL_PAST))
        return 0;
    if (request->after != 0)
        return request->after;
    /* The clock is below the stamp of any later put of this node, which may name the chunk, and not
     * below that of the version that was seen to do without it. */
    if (protocol_allows(core, PROTOCOL_SEALS))
        return core->snapshot_clock.marks.clock_us;
    /* Made: never later than the put that names it. Deleted: behind the put that does so no more.
     */
    return request->change == TOYSTORE_DELETE ? core_hybrid_us(core) : core_cluster_us(core);
}

void coord_store(struct core *core, const struct toystore_request *request, struct op_id op,
                 ask_done_fn *done, uint64_t handle)
{
    struct coord_store *store =
        quorum_new_for_request(core, &core->coord->stores, &store_kind, request, done, handle);
    if (!store)
        return;
    store->name = op;
    store->time_us = time_of(core, request);
    store->w = request->w;
    store->call.durable = request->durable;
    store->strict = request->exclusive || request_strict(core, request);
    store->tombstone = request->change == TOYSTORE_DELETE;
    store->call.waits_for_disk = !store->tombstone;
    if (store->tombstone) {
        pack_tombstone(store);
    } else {
        session_stores(core, &op.session);
        pack_value(core, store, request);
    }
    store_move(core, store, STORE_ASK);
}

void coord_store_init(struct coord *coord)
{
    pool_init(&coord->stores, sizeof(struct coord_store), COORD_OPS_MAX);
}

void coord_store_free_all(struct coord *coord)
{
    struct coord_store *store;
    POOL_EACH(store, &coord->stores)
    blob_unref(&store->packed);
    quorum_free_all(&coord->stores);
}
