/* chunk_redundancy_query: see chunk_redundancy_query.h. */
#include "core/repair/chunk_redundancy_query.h"

#include "core/coord/witness_failover.h"
#include "core/members/members.h"
#include "core/state/state.h"
#include "core/view/view.h"
#include "rules/chunk.h"

bool spare_copies_ask(struct core *core, struct slice key, members_done_fn *done, uint64_t handle)
{
    struct electorate replicas;
    node_id others[ARRAY_COUNT(replicas.members)];
    size_t count = 0;
    view_electorate_key(core, key, 0, 0, &replicas);
    uint32_t witnesses = stand_in_witnesses(&replicas, key);
    for (unsigned i = 0; i < replicas.member_count; i++)
        if (replicas.members[i] != core->id && members_alive(core, replicas.members[i]) &&
            (witnesses >> i & 1) == 0)
            others[count++] = replicas.members[i];
    if (count == 0)
        return false;
    uint32_t partition = view_partition_of(core, key);
    struct buf keys = {0};
    wire_put_BYTES(&keys, key);
    members_call(core, others, count, METHOD_KEEPS,
                 RPC_PARAMS(keeps_request, {.view = view_of(core, partition),
                                            .partition = partition,
                                            .keys = {1, buf_slice(&keys)}}),
                 BODY_TIMEOUT_MS, done, handle);
    buf_free(&keys);
    return true;
}

static bool confirms(const struct rpc_answer *answer)
{
    struct keeps_reply reply;
    uint32_t result;
    if (answer->status != TOYSTORE_OK || !keeps_reply_decode(answer->result, &reply) ||
        reply.status != TOYSTORE_OK)
        return false;
    struct cursor results = cursor_of(reply.results.items);
    return wire_get_U32(&results, &result) && result == TOYSTORE_OK;
}

bool spare_copies_exist(struct slice head, const struct rpc_answer *answers, size_t count)
{
    struct arena arena = {0};
    uint64_t needed = max_u64(chunk_decode(&arena, head)->chunk.stripe, 1), copies = 0;
    arena_free(&arena);
    for (size_t i = 0; i < count; i++)
        copies += confirms(&answers[i]);
    return copies > needed;
}

bool spare_copies_are_undecided(struct core *core, struct slice key,
                                const struct rpc_answer *answers, size_t count)
{
    bool is_undecided = false;
    for (size_t i = 0; i < count; i++) {
        struct keeps_reply reply;
        bool is_decoded =
            answers[i].status == TOYSTORE_OK && keeps_reply_decode(answers[i].result, &reply);
        uint32_t status = is_decoded ? reply.status : answers[i].status;
        if (is_decoded && status == TOYSTORE_STALE)
            view_adopt(core, view_partition_of(core, key), &reply.view, answers[i].from,
                       REPLICA_TIMEOUT_MS, NULL, 0);
        is_undecided = is_undecided || status == TOYSTORE_STALE || status == TOYSTORE_BUSY;
    }
    return is_undecided;
}
