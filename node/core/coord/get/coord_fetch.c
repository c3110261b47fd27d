/* coord_fetch: reads an immutable key: any one owner's copy whose checksum fits; all others and
 * the hint holders when it is missing (PROTOCOL 8). A `good` answer is one of a member that has
 * nothing: a copy ends it.
 *
 * Enters from: ask.c. Leaves to: GET (replica_request.c). */
#include "core/coord/quorum_call.h"
#include "core/members/protocol.h"
#include "core/replica/replica.h"

enum { QUORUM_STATES(FETCH), FETCH_ALL };

#define STATE(name) FETCH_##name
#define TO(name)    (1u << FETCH_##name)

static void fetch_ask(struct core *core, struct operation *operation);
static void fetch_all(struct core *core, struct operation *operation);

#define FETCH_ROWS(S)                                                                              \
    S(NEW, NULL, TO(ASK))                                                                          \
    S(ASK, fetch_ask, TO(ALL) | TO(STALE) | TO(DONE))                                              \
    S(ALL, fetch_all, TO(PAUSE) | TO(STALE) | TO(DONE))                                            \
    S(PAUSE, quorum_pause, TO(ASK) | TO(DONE))                                                     \
    S(STALE, quorum_stale, TO(ASK) | TO(DONE))                                                     \
    S(DONE, quorum_end, 0)

/* Whoever counts was asked, and counts once. */
static bool fetch_holds(struct operation *operation)
{
    const struct quorum_call *fetch = container_of(operation, struct quorum_call, op);
    return ((fetch->good | fetch->failed) & ~fetch->asked) == 0 &&
           (fetch->good & fetch->failed) == 0;
}

OPERATION_TABLE_THAT(fetch_table, "fetch", FETCH_ROWS, fetch_holds)

struct coord_fetch {
    struct quorum_call call;
    uint64_t offset, size; /* of the part that is wanted; size 0: all */
};

static struct quorum_call *fetch_of(struct operation *operation)
{
    return container_of(operation, struct quorum_call, op);
}

static void answer(struct core *core, struct quorum_call *fetch, struct toystore_result *result)
{
    quorum_answer(core, fetch, result);
    operation_move(core, &fetch->op, FETCH_DONE);
}

static void on_deadline(struct core *core, struct timer *deadline)
{
    answer(core, container_of(deadline, struct quorum_call, deadline),
           &(struct toystore_result){.status = TOYSTORE_UNAVAILABLE});
}

/* An owner that does not know parts has given all of it. */
static void cut(struct quorum_call *fetch, struct toystore_version *version)
{
    const struct coord_fetch *own = container_of(fetch, struct coord_fetch, call);
    if (own->size == 0 || fetch->method == METHOD_PART)
        return;
    uint64_t from = min_u64(own->offset, version->value.size);
    version->value.data = (const uint8_t *)version->value.data + from;
    version->value.size = min_u64(own->size, version->value.size - from);
}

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

/* True: the reply had the value, and the fetch is over. */
static bool take(struct core *core, struct quorum_call *fetch, const struct replica_reply *reply)
{
    struct arena arena = {0};
    struct record record = {0};
    struct toystore_result result = {.status = TOYSTORE_OK};
    bool good = record_decode(&arena, reply->record, &record) == 0;
    if (good) {
        result_versions(&arena, &record, &result);
        good = result.version_count == 1;
    }
    struct toystore_version version = good ? result.versions[0] : (struct toystore_version){0};
    cut(fetch, &version);
    result.versions = &version;
    bool gone = record.has_register && record.reg.version.kind == TOYSTORE_TOMBSTONE;
    if (gone)
        result = (struct toystore_result){.status = TOYSTORE_NOT_FOUND};
    if (good || gone)
        answer(core, fetch, &result);
    arena_free(&arena);
    return good || gone;
}

/* Nobody is left to be asked: the key is not there, or it could not be learnt. */
static void check(struct core *core, struct quorum_call *fetch)
{
    if (quorum_pending(fetch))
        return;
    if (fetch->op.state == FETCH_ASK)
        operation_move(core, &fetch->op, FETCH_ALL);
    else if (electorate_has(&fetch->tally.electorate, fetch->good, QUORUM_READ))
        answer(core, fetch, &(struct toystore_result){.status = TOYSTORE_NOT_FOUND});
    else
        operation_move(core, &fetch->op, FETCH_PAUSE);
}

static void on_shown(struct core *core, uint64_t handle, uint64_t index,
                     const struct rpc_answer *answer)
{
    struct replica_reply reply;
    struct quorum_call *fetch =
        quorum_on_reply(core, &core->coord->fetches, handle, index, answer, &reply);
    if (!fetch)
        return;
    if (reply.status == TOYSTORE_OK && reply.record.size > 0 &&
        !may_be_kept_elsewhere(core, reply.record)) {
        if (take(core, fetch, &reply))
            return;
        quorum_unreadable(fetch, index);
    }
    check(core, fetch);
}

/* A slow owner: the others are asked too. */
static void hedge(struct core *core, struct timer *timer)
{
    operation_move(core, &container_of(timer, struct quorum_call, timer)->op, FETCH_ALL);
}

/* This node's own copy, else that of the nearest owner that can be reached. */
static void fetch_ask(struct core *core, struct operation *operation)
{
    struct quorum_call *fetch = fetch_of(operation);
    const struct electorate *electorate = &fetch->tally.electorate;
    quorum_begin(core, fetch);
    const struct coord_fetch *own = container_of(fetch, struct coord_fetch, call);
    if (own->size > 0 && protocol_allows(core, PROTOCOL_PARTS))
        quorum_begin_request(
            fetch, METHOD_PART,
            RPC_PARAMS(
                part_request,
                {.view = fetch->view, .key = fetch->key, .offset = own->offset, .size = own->size}),
            on_shown);
    else
        quorum_begin_request(fetch, METHOD_GET,
                        RPC_PARAMS(get_request, {.view = fetch->view, .key = fetch->key}),
                        on_shown);
    int self = electorate_index(electorate, core->id);
    uint32_t reachable = electorate_reachable(core, fetch->partition, electorate);
    if (self < 0 && reachable == 0) {
        operation_move(core, &fetch->op, FETCH_ALL);
        return;
    }
    quorum_send(core, fetch,
               self >= 0 ? 1u << self : electorate_nearest(core, electorate, reachable));
    timer_set_after_ms(core, &fetch->timer,
                       max_size(4 * quorum_expected_latency_ms(core, fetch), 4 * HEDGE_MS_MIN), hedge);
}

static void fetch_all(struct core *core, struct operation *operation)
{
    struct quorum_call *fetch = fetch_of(operation);
    timer_cancel(core, &fetch->timer);
    quorum_fallbacks(core, fetch);
    quorum_send(core, fetch, electorate_all(&fetch->tally.electorate));
    check(core, fetch); /* of a single owner there is nobody else */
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
    if (!fetch)
        return;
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
    quorum_free_all(&coord->fetches);
}
