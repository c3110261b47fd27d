/* coord_fetch: reads an immutable key, such as a chunk (protocol/chunks.md#immutable-keys). Any one
 * intact copy will do.
 *
 * Each read costs a disk seek, so a read goes to one replica and may wait in its queue until the
 * deadline. The next replica is tried when that one has no copy, is busy or becomes unreachable. A
 * read is hedged to one further replica if that one should have answered long ago. If no replica
 * returns a copy, all other storage nodes are asked: they may be former replicas or hold a hint.
 *
 * An erasure-coded chunk is read in the same way from k replicas at once, and decoded here. For a
 * part of it, the first attempt asks only for the rows of the shards that contain the part's
 * frames. If that fails for any reason, the other attempts ask for whole shards, which replicas
 * verify.
 *
 * A witness is asked for a file chunk only with all other nodes. If it and a data replica have only
 * the head, and the other nodes are dead, the read fails at once: the chunk had a single body.
 *
 * In the masks of the quorum_call, `good` means that the replica has nothing for the key. */
#include "core/coord/get/chunk_decoding.h"
#include "core/coord/get/replica_read_load.h"
#include "core/coord/quorum_call.h"
#include "core/coord/witness_failover.h"
#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "core/replica/replica.h"
#include "rules/chunk.h"
#include "rules/compression_frames.h"
#include "rules/key.h"
#include "rules/lost_chunk.h"
#include "rules/reed_solomon_shards.h"

#include <stdlib.h>

enum {
    HEDGES_MAX = 1,   /* reachable replicas that work on a read beyond those that it needs */
    HEDGE_FACTOR = 4, /* a read is hedged after this many times the latency of the other replica */
    HEDGE_AFTER_MS = 4 * HEDGE_MS_MIN,
    HEDGE_COST = 16,
    HEDGE_BURST = 32,
    UNREADABLE_PASSES = 2 /* a body that moves between two nodes can escape one pass */
};

enum { QUORUM_STATES(FETCH), FETCH_ALL };

#define STATE(name) FETCH_##name
#define TO(name)    (1u << FETCH_##name)

static void fetch_ask(struct core *core, struct operation *operation);
static void fetch_all(struct core *core, struct operation *operation);
static void fetch_end(struct core *core, struct operation *operation);

#define FETCH_ROWS(S)                                                                              \
    S(NEW, NULL, TO(ASK))                                                                          \
    S(ASK, fetch_ask, TO(ALL) | TO(PAUSE) | TO(STALE) | TO(DONE))                                  \
    S(ALL, fetch_all, TO(PAUSE) | TO(STALE) | TO(DONE))                                            \
    S(PAUSE, quorum_pause, TO(ASK) | TO(DONE))                                                     \
    S(STALE, quorum_stale, TO(ASK) | TO(DONE))                                                     \
    S(DONE, fetch_end, 0)

/* A replica counts only if it was asked, and counts once. */
static bool fetch_holds(struct operation *operation)
{
    const struct quorum_call *call = container_of(operation, struct quorum_call, op);
    return ((call->good | call->failed) & ~call->asked) == 0 && (call->good & call->failed) == 0;
}

OPERATION_TABLE_THAT(fetch_table, "fetch", FETCH_ROWS, fetch_holds)

/* What the replies of one attempt have shown. */
enum finding {
    FOUND_BUSY = 1,       /* a node's disk queue is full */
    FOUND_UNREADABLE = 2, /* a node has the key, but not an intact value */
    FOUND_DELETED = 4,    /* a node has a tombstone */
    FOUND_SILENT = 8,     /* a node did not answer, or is recovering */
    FOUND_DEAD = 16, /* instead of that, in a partition with a witness: gossip says it is dead */
    FOUND_DATA_NODE = 32 /* in such a partition: a data node has answered */
};

struct coord_fetch {
    struct quorum_call call;
    uint64_t offset, size; /* of the part that is wanted; size 0: all */
    unsigned unreadable_passes;
    /* the current attempt */
    uint64_t sent_us[ELECTORATE_MAX];
    uint64_t last_sent_us;
    unsigned findings;
    size_t outsiders_pending;
    struct shard_set shards; /* of all attempts with the same method */
    unsigned attempts;
};

static struct coord_fetch *fetch_of(struct operation *operation)
{
    return container_of(operation, struct coord_fetch, call.op);
}

static void answer(struct core *core, struct quorum_call *call, struct toystore_result *result)
{
    quorum_answer(core, call, result);
    operation_move(core, &call->op, FETCH_DONE);
}

static void on_deadline(struct core *core, struct timer *deadline)
{
    answer(core, container_of(deadline, struct quorum_call, deadline),
           &(struct toystore_result){.status = TOYSTORE_UNAVAILABLE});
}

/* ---- choosing replicas ---- */

/* Returns this node if it is in `candidates`, else the least busy of the nearest ones. Rank breaks
 * ties, so that repeated reads of a chunk find it in the same page cache. */
static unsigned choose_replica(const struct core *core, const struct electorate *electorate,
                               uint32_t candidates)
{
    int self = electorate_index(electorate, core->id);
    if (self >= 0 && (candidates & 1u << self))
        return (unsigned)self;
    uint32_t nearest = electorate_equally_near(core, electorate, candidates);
    unsigned best = (unsigned)__builtin_ctz(nearest);
    for (uint32_t left = nearest; left != 0; left &= left - 1) {
        unsigned member = (unsigned)__builtin_ctz(left);
        if (read_load_pending(core, electorate->members[member]) <
            read_load_pending(core, electorate->members[best]))
            best = member;
    }
    return best;
}

static unsigned fastest_replica(const struct core *core, const struct electorate *electorate,
                                uint32_t candidates)
{
    unsigned best = (unsigned)__builtin_ctz(candidates);
    for (uint32_t left = candidates; left != 0; left &= left - 1) {
        unsigned member = (unsigned)__builtin_ctz(left);
        if (read_load_latency_us(core, electorate->members[member]) <
            read_load_latency_us(core, electorate->members[best]))
            best = member;
    }
    return best;
}

static void send_read(struct core *core, struct coord_fetch *fetch, unsigned member)
{
    fetch->sent_us[member] = fetch->last_sent_us = core->now_us;
    read_load_begin(core, fetch->call.tally.electorate.members[member]);
    quorum_send(core, &fetch->call, 1u << member);
}

/* Whether the last read has waited for much longer than `member` would need. */
static bool is_overdue(const struct core *core, const struct coord_fetch *fetch, unsigned member)
{
    uint64_t latency_us = read_load_latency_us(core, fetch->call.tally.electorate.members[member]);
    latency_us = max_u64(latency_us, 1000ULL * quorum_expected_latency_ms(core, &fetch->call));
    return core->now_us - fetch->last_sent_us >=
           max_u64(1000ULL * HEDGE_AFTER_MS, HEDGE_FACTOR * latency_us);
}

/* On an overloaded machine every node stalls now and then, and hedging each stalled read would
 * double the load. Beyond a burst, only one read in HEDGE_COST is therefore hedged early. */
static bool may_hedge(struct core *core, const struct coord_fetch *fetch)
{
    unsigned *debt = &core->coord->hedge_debt;
    if (*debt + HEDGE_COST > HEDGE_BURST * HEDGE_COST)
        return core->now_us - fetch->last_sent_us >= 1000ULL * REPLICA_TIMEOUT_MS;
    *debt += HEDGE_COST;
    return true;
}

static void fetch_on_timer(struct core *core, struct timer *timer);

static int replies_needed(const struct core *core, const struct coord_fetch *fetch)
{
    unsigned k = key_is_coded(fetch->call.key) ? view_newest(core)->stripe : 0;
    return k > fetch->shards.count ? (int)(k - fetch->shards.count) : 1;
}

static bool asks_for_rows(const struct coord_fetch *fetch)
{
    return fetch->call.method == METHOD_PART && key_is_coded(fetch->call.key);
}

/* State ASK: sends the read to one more replica if that is due. */
static void ask_next(struct core *core, struct coord_fetch *fetch)
{
    struct quorum_call *call = &fetch->call;
    const struct electorate *electorate = &call->tally.electorate;
    uint32_t reachable = electorate_reachable(core, call->partition, electorate);
    reachable &= ~stand_in_witnesses(electorate, call->key);
    uint32_t queued = quorum_pending(call) & reachable, unasked = reachable & ~call->asked;
    if (unasked == 0 && queued == 0) {
        bool again = (fetch->findings & FOUND_BUSY) || asks_for_rows(fetch);
        operation_move(core, &call->op, again ? FETCH_PAUSE : FETCH_ALL);
        return;
    }
    int needed = replies_needed(core, fetch);
    int lacking = needed - __builtin_popcount(quorum_pending(call));
    if (lacking > 0 && unasked != 0) {
        for (; lacking > 0 && unasked != 0; lacking--, unasked &= ~call->asked)
            send_read(core, fetch, choose_replica(core, electorate, unasked));
    } else if (unasked != 0 && __builtin_popcount(queued) < needed + HEDGES_MAX) {
        unsigned fastest = fastest_replica(core, electorate, unasked);
        if ((__builtin_popcount(queued) < needed || is_overdue(core, fetch, fastest)) &&
            may_hedge(core, fetch))
            send_read(core, fetch, fastest);
    } else if (unasked == 0 && (call->good | call->failed) != 0 &&
               core->now_us - fetch->last_sent_us >= 1000ULL * REPLICA_TIMEOUT_MS &&
               !(fetch->findings & FOUND_BUSY)) {
        /* The last replica's disk may hang. */
        operation_move(core, &call->op, asks_for_rows(fetch) ? FETCH_PAUSE : FETCH_ALL);
        return;
    }
    uint64_t waited_ms = (core->now_us - fetch->last_sent_us) / 1000;
    timer_set_after_ms(core, &call->timer,
                       min_u64(max_u64(waited_ms / 2, HEDGE_AFTER_MS), SILENT_MS), fetch_on_timer);
}

static void fetch_on_timer(struct core *core, struct timer *timer)
{
    ask_next(core, container_of(timer, struct coord_fetch, call.timer));
}

/* ---- replies ---- */

/* A replica that missed a chunk can have its tombstone while the others keep the chunk for a
 * snapshot. The tombstone then only says that this replica has nothing. */
static bool may_be_kept_elsewhere(const struct core *core, struct slice bytes)
{
    struct arena arena = {0};
    struct record record;
    bool deleted = !retention_is_off(&core->retention) && bytes.size <= IMMUTABLE_TOMBSTONE_MAX &&
                   record_decode(&arena, bytes, &record) == 0 && record.has_register &&
                   record.reg.version.kind == TOYSTORE_TOMBSTONE;
    arena_free(&arena);
    return deleted;
}

/* Like decode_value(), for a reply with the rows of a shard that contain the frames of `span`. */
static bool decode_rows(struct coord_fetch *fetch, struct arena *arena, struct record *record,
                        const struct frame_span *span, struct blob *frame,
                        struct blob **ret_decoded)
{
    struct shard_rows rows = shard_rows_of(record, span->stored_offset, span->stored_size);
    struct slice table = record->chunk.frames;
    record->chunk.body_size = rows.value_size;
    if (!shard_set_add(&fetch->shards, record, record->reg.version.value, frame))
        return false;
    *ret_decoded = shard_set_combine(&fetch->shards, record);
    shard_set_clear(&fetch->shards);
    record->chunk = (struct chunk_fields){0};
    const uint8_t *frames = (*ret_decoded)->data + (span->stored_offset - rows.value_offset);
    return frames_decode(arena, table, span, slice_of(frames, span->stored_size),
                         &record->reg.version.value);
}

/* Turns the record into a plain one with the wanted part of the contents. Returns false if that is
 * not possible, or not yet. `*ret_decoded` may then be a blob that the record borrows from. */
static bool decode_value(struct coord_fetch *fetch, struct arena *arena, struct record *record,
                         struct blob *frame, struct blob **ret_decoded)
{
    struct frame_span span;
    bool is_cut = fetch->call.method == METHOD_PART && record->chunk.stripe == 0;
    if (record->chunk.stripe != 0 && asks_for_rows(fetch) &&
        frames_span_within(record->chunk.frames, record->chunk.body_size, fetch->offset,
                           fetch->size, &span))
        return decode_rows(fetch, arena, record, &span, frame, ret_decoded);
    if (record->chunk.stripe != 0) {
        if (!shard_set_add(&fetch->shards, record, record->reg.version.value, frame))
            return false;
        *ret_decoded = shard_set_decode(&fetch->shards, record);
        shard_set_clear(&fetch->shards);
        if (*ret_decoded == NULL)
            return false;
        record->reg.version.value = blob_slice(*ret_decoded);
    } else if (record->chunk.body_size != 0) {
        return false;
    }
    return fetch->size == 0 || is_cut ? chunk_unframe(arena, record)
                                      : chunk_cut(arena, record, fetch->offset, fetch->size);
}

/* Ends the fetch and returns true if the record is a tombstone, or completes an intact value.
 * `contents` is that value if it has been decoded already, and otherwise NULL. */
static bool take(struct core *core, struct coord_fetch *fetch, struct slice bytes,
                 struct blob *frame, const struct blob *contents)
{
    struct arena arena = {0};
    struct record record = {0};
    struct blob *decoded = NULL;
    struct toystore_result result = {.status = TOYSTORE_OK};
    bool good = record_decode(&arena, bytes, &record) == 0 && record.has_register;
    bool gone = good && record.reg.version.kind == TOYSTORE_TOMBSTONE;
    if (contents != NULL)
        record.reg.version.value = blob_slice(contents);
    else
        good = good && !gone && decode_value(fetch, &arena, &record, frame, &decoded);
    if (good) {
        result_versions(&arena, &record, &result);
        good = result.version_count == 1;
    }
    if (gone)
        result = (struct toystore_result){.status = TOYSTORE_NOT_FOUND};
    if (good || gone)
        answer(core, &fetch->call, &result);
    blob_unref(&decoded);
    arena_free(&arena);
    return good || gone;
}

/* State ALL: once every node has answered, decides between an error and another attempt. */
static void conclude(struct core *core, struct coord_fetch *fetch)
{
    struct quorum_call *call = &fetch->call;
    if (quorum_pending(call) != 0 || fetch->outsiders_pending != 0)
        return;
    bool exists = (fetch->findings & FOUND_BUSY) ||
                  (fetch->findings & (FOUND_UNREADABLE | FOUND_DELETED)) == FOUND_UNREADABLE;
    unsigned findings = fetch->findings & ~(unsigned)(FOUND_DELETED | FOUND_DATA_NODE);
    bool is_on_dead_node =
        findings == (FOUND_UNREADABLE | FOUND_DEAD) && (fetch->findings & FOUND_DATA_NODE);
    if (!exists && electorate_has(&call->tally.electorate, call->good, QUORUM_READ))
        answer(core, call, &(struct toystore_result){.status = TOYSTORE_NOT_FOUND});
    else if ((findings == FOUND_UNREADABLE || is_on_dead_node) &&
             ++fetch->unreadable_passes == UNREADABLE_PASSES)
        answer(core, call,
               &(struct toystore_result){.status = TOYSTORE_IO,
                                         .message = is_on_dead_node ? DOWN_CHUNK_MESSAGE
                                                                    : LOST_CHUNK_MESSAGE});
    else
        operation_move(core, &call->op, FETCH_PAUSE);
}

static unsigned finding_of(const struct core *core, const struct rpc_answer *answer,
                           const struct replica_reply *reply)
{
    if (answer->status == TOYSTORE_BUSY || reply->status == TOYSTORE_BUSY)
        return FOUND_BUSY;
    if (reply->status == TOYSTORE_UNKNOWN || reply->status == TOYSTORE_IO)
        return FOUND_UNREADABLE;
    if (reply->status != TOYSTORE_OK)
        return gone_is(core, answer->from) ? 0 : FOUND_SILENT;
    if (reply->record.size == 0)
        return 0;
    return may_be_kept_elsewhere(core, reply->record) ? FOUND_DELETED : FOUND_UNREADABLE;
}

static void note_finding(const struct core *core, struct coord_fetch *fetch, node_id from,
                         unsigned finding)
{
    const struct quorum_call *call = &fetch->call;
    if (stand_in_witnesses(&call->tally.electorate, call->key) == 0)
        fetch->findings |= finding;
    else if (finding == FOUND_SILENT)
        fetch->findings |= members_alive(core, from) ? FOUND_SILENT : FOUND_DEAD;
    else
        fetch->findings |= finding | (view_is_witness(core, from) ? 0 : FOUND_DATA_NODE);
}

/* Ends the read in the replica's load, also if the fetch has ended meanwhile. */
static void note_latency(struct core *core, uint64_t handle, uint64_t index,
                         const struct rpc_answer *answer)
{
    const struct coord_fetch *fetch = pool_get(&core->coord->fetches, handle);
    struct replica_reply reply;
    bool has_data = fetch != NULL && quorum_is_current(&fetch->call, index) &&
                    answer->status == TOYSTORE_OK && replica_reply_decode(answer->result, &reply) &&
                    reply.record.size > 0;
    read_load_end(core, answer->from,
                  has_data ? max_u64(core->now_us - fetch->sent_us[quorum_member(index)], 1) : 0);
}

static void take_reply(struct core *core, uint64_t handle, uint64_t index,
                       const struct rpc_answer *answer, const struct blob *contents)
{
    bool outsider = quorum_member(index) == QUORUM_OUTSIDER;
    struct replica_reply reply;
    struct coord_fetch *fetch =
        quorum_on_reply(core, &core->coord->fetches, handle, index, answer, &reply);
    if (fetch == NULL)
        return;
    unsigned finding = finding_of(core, answer, &reply);
    if (finding == FOUND_UNREADABLE && reply.status == TOYSTORE_OK) {
        if (take(core, fetch, reply.record, answer->frame, contents))
            return;
        if (!outsider)
            quorum_unreadable(&fetch->call, index);
    }
    if (reply.status == TOYSTORE_OK && finding != FOUND_UNREADABLE && !outsider)
        causes_on_status(&fetch->call.causes, answer->from, fetch->call.method, TOYSTORE_NOT_FOUND);
    note_finding(core, fetch, answer->from, finding);
    fetch->outsiders_pending -= outsider;
    if (fetch->call.op.state == FETCH_ASK)
        ask_next(core, fetch);
    else
        conclude(core, fetch);
}

static void fetch_on_reply(struct core *core, uint64_t handle, uint64_t index,
                           const struct rpc_answer *answer)
{
    const struct coord_fetch *fetch = pool_get(&core->coord->fetches, handle);
    if (quorum_member(index) != QUORUM_OUTSIDER)
        note_latency(core, handle, index, answer);
    if (fetch == NULL || fetch->size != 0 ||
        !fetch_decode(core, &fetch->shards, answer, take_reply, handle, index))
        take_reply(core, handle, index, answer, NULL);
}

/* ---- states ---- */

static void fetch_ask(struct core *core, struct operation *operation)
{
    struct coord_fetch *fetch = fetch_of(operation);
    struct quorum_call *call = &fetch->call;
    bool may_cut = fetch->attempts++ == 0 || !key_is_coded(call->key);
    if (asks_for_rows(fetch))
        shard_set_clear(&fetch->shards);
    quorum_begin(core, call);
    fetch->findings = 0;
    fetch->outsiders_pending = 0;
    if (fetch->size > 0 && protocol_allows(core, PROTOCOL_PARTS) && may_cut)
        quorum_begin_request(call, METHOD_PART,
                             RPC_PARAMS(part_request, {.view = call->view,
                                                       .key = call->key,
                                                       .offset = fetch->offset,
                                                       .size = fetch->size}),
                             fetch_on_reply);
    else
        quorum_begin_request(call, METHOD_GET,
                             RPC_PARAMS(get_request, {.view = call->view, .key = call->key}),
                             fetch_on_reply);
    ask_next(core, fetch);
}

static void fetch_all(struct core *core, struct operation *operation)
{
    struct coord_fetch *fetch = fetch_of(operation);
    struct quorum_call *call = &fetch->call;
    const struct electorate *electorate = &call->tally.electorate;
    timer_cancel(core, &call->timer);
    for (uint32_t left = electorate_all(electorate) & ~call->asked; left != 0; left &= left - 1)
        send_read(core, fetch, (unsigned)__builtin_ctz(left));
    size_t count;
    node_id *nodes = view_everybody(core, &count);
    for (size_t i = 0; i < count; i++) {
        if (electorate_index(electorate, nodes[i]) >= 0)
            continue;
        if (rpc_reachable(core, nodes[i])) {
            quorum_send_outsider(core, call, nodes[i]);
            fetch->outsiders_pending++;
        } else {
            note_finding(core, fetch, nodes[i], FOUND_SILENT);
        }
    }
    free(nodes);
    conclude(core, fetch);
}

static void fetch_end(struct core *core, struct operation *operation)
{
    shard_set_clear(&fetch_of(operation)->shards);
    quorum_end(core, operation);
}

static void view_taken(struct core *core, uint64_t handle)
{
    quorum_on_view_adopted(core, pool_get(&core->coord->fetches, handle));
}

static const struct quorum_kind fetch_kind = {&fetch_table, GET_DEADLINE_MS, on_deadline,
                                              view_taken};

void coord_fetch(struct core *core, const struct toystore_request *request, ask_done_fn *done,
                 uint64_t handle)
{
    struct coord_fetch *fetch =
        quorum_new_for_request(core, &core->coord->fetches, &fetch_kind, request, done, handle);
    if (fetch == NULL)
        return;
    core->coord->hedge_debt -= core->coord->hedge_debt > 0;
    fetch->call.waits_for_disk = true;
    fetch->offset = request->after;
    fetch->size = request->type == TOYSTORE_PART ? request->limit : 0;
    operation_move(core, &fetch->call.op, FETCH_ASK);
}

void coord_fetch_init(struct coord *coord)
{
    pool_init(&coord->fetches, sizeof(struct coord_fetch), COORD_OPS_MAX);
}

void coord_fetch_free_all(struct coord *coord)
{
    struct coord_fetch *fetch;
    POOL_EACH(fetch, &coord->fetches)
    {
        shard_set_clear(&fetch->shards);
    }
    quorum_free_all(&coord->fetches);
    read_load_free(&coord->read_loads);
}
