/* chunk_disk_usage: how much disk a chunk takes on all its replicas, according to the first head
 * that one of them returns. In the masks of the quorum_call, `good` means that a replica has no
 * chunk. */
#include "core/coord/quorum_call.h"
#include "rules/chunk.h"
#include "rules/reed_solomon_shards.h"

enum { QUORUM_STATES(FOOTPRINT) };

#define STATE(name) FOOTPRINT_##name
#define TO(name)    (1u << FOOTPRINT_##name)

static void footprint_ask(struct core *core, struct operation *operation);

#define FOOTPRINT_ROWS(S)                                                                          \
    S(NEW, NULL, TO(ASK))                                                                          \
    S(ASK, footprint_ask, TO(PAUSE) | TO(STALE) | TO(DONE))                                        \
    S(PAUSE, quorum_pause, TO(ASK) | TO(DONE))                                                     \
    S(STALE, quorum_stale, TO(ASK) | TO(DONE))                                                     \
    S(DONE, quorum_end, 0)

OPERATION_TABLE(footprint_table, "footprint", FOOTPRINT_ROWS)

static void answer(struct core *core, struct quorum_call *call, struct toystore_result result)
{
    quorum_answer(core, call, &result);
    operation_move(core, &call->op, FOOTPRINT_DONE);
}

static void answer_with_size(struct core *core, struct quorum_call *call, const struct record *head)
{
    const struct electorate *electorate = &call->tally.electorate;
    const struct chunk_fields *chunk = &head->chunk;
    uint64_t size = chunk->stripe != 0      ? shard_size(chunk->body_size, chunk->stripe)
                    : chunk->body_size != 0 ? chunk->body_size
                                            : head->reg.version.value.size;
    const struct layout *layout = view_newest(core);
    unsigned copies = electorate->layouts[electorate->layout_count - 1].n -
                      (layout->witnessed && key_is_file_chunk(call->key));
    struct toystore_version version = {
        .kind = TOYSTORE_INTERNAL,
        .attributes.size = size * copies,
        .time_us = head->reg.version.time_us,
        .value = slice_to_public(chunk->origin.size > 0 ? chunk->origin : call->key)};
    answer(core, call, (struct toystore_result){.versions = &version, .version_count = 1});
}

static void footprint_on_reply(struct core *core, uint64_t handle, uint64_t index,
                               const struct rpc_answer *rpc_answer)
{
    struct replica_reply reply;
    struct arena arena = {0};
    struct quorum_call *call =
        quorum_on_reply(core, &core->coord->footprints, handle, index, rpc_answer, &reply);
    if (call == NULL)
        return;
    const struct record *head =
        reply.status == TOYSTORE_OK ? chunk_decode(&arena, reply.record) : NULL;
    if (head && head->reg.version.kind != TOYSTORE_TOMBSTONE)
        answer_with_size(core, call, head);
    else if (quorum_pending(call) == 0 &&
             electorate_has(&call->tally.electorate, call->good, QUORUM_READ))
        answer(core, call, (struct toystore_result){.status = TOYSTORE_NOT_FOUND});
    else if (quorum_pending(call) == 0)
        operation_move(core, &call->op, FOOTPRINT_PAUSE);
    arena_free(&arena);
}

static void footprint_ask(struct core *core, struct operation *operation)
{
    struct quorum_call *call = container_of(operation, struct quorum_call, op);
    quorum_begin(core, call);
    quorum_begin_request(call, METHOD_HEAD,
                         RPC_PARAMS(get_request, {.view = call->view, .key = call->key}),
                         footprint_on_reply);
    quorum_send(core, call, electorate_all(&call->tally.electorate));
}

static void footprint_on_deadline(struct core *core, struct timer *deadline)
{
    answer(core, container_of(deadline, struct quorum_call, deadline),
           (struct toystore_result){.status = TOYSTORE_UNAVAILABLE});
}

static void footprint_on_view(struct core *core, uint64_t handle)
{
    quorum_on_view_adopted(core, pool_get(&core->coord->footprints, handle));
}

static const struct quorum_kind footprint_kind = {&footprint_table, GET_DEADLINE_MS,
                                                  footprint_on_deadline, footprint_on_view};

void coord_footprint(struct core *core, const struct toystore_request *request, ask_done_fn *done,
                     uint64_t handle)
{
    struct quorum_call *call = quorum_new_for_request(core, &core->coord->footprints,
                                                      &footprint_kind, request, done, handle);
    if (call)
        operation_move(core, &call->op, FOOTPRINT_ASK);
}

void coord_footprint_init(struct coord *coord)
{
    pool_init(&coord->footprints, sizeof(struct quorum_call), COORD_OPS_MAX);
}

void coord_footprint_free_all(struct coord *coord)
{
    quorum_free_all(&coord->footprints);
}
