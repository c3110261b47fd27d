/* witness_space: see witness_space.h. One measurement runs at a time, and serves all puts that
 * wait for it or follow soon. A witness that does not answer counts as unchanged. */
#include "core/coord/put/witness_space.h"

#include "core/coord/put/coord_put.h"
#include "core/coord/witness_failover.h"
#include "core/members/disk_usage.h"

enum {
    /* A measurement is valid for VALID_TRIPS of its own round trips, within these limits, so that
     * a distant witness does not slow every put down. */
    VALID_TRIPS = 4,
    VALID_MIN_MS = 20,
    VALID_MAX_MS = 500
};

static struct rpc_request request_at(const struct buf *requests, size_t offset)
{
    struct rpc_request request;
    memcpy(&request, requests->blob->data + offset, sizeof request);
    return request;
}

static void requests_free(struct buf *requests)
{
    for (size_t at = 0; at < requests->size; at += sizeof(struct rpc_request)) {
        struct blob *frame = request_at(requests, at).frame;
        blob_unref(&frame);
    }
    buf_free(requests);
}

void witness_space_free(struct coord *coord)
{
    requests_free(&coord->witness_space.parked);
}

static void measurement_on_answers(struct core *core, uint64_t begun_us,
                                   const struct rpc_answer *answers, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct room_reply reply;
        if (answers[i].status == TOYSTORE_OK && room_reply_decode(answers[i].result, &reply) &&
            reply.status == TOYSTORE_OK && reply.free < disk_full_below(reply.size))
            stand_in_on_no_space(core, answers[i].from);
    }
    uint64_t valid_us = max_u64(VALID_TRIPS * (core->now_us - begun_us), VALID_MIN_MS * 1000ULL);
    struct buf parked = core->coord->witness_space.parked;
    core->coord->witness_space.parked = (struct buf){0};
    core->coord->witness_space.valid_until_us =
        core->now_us + min_u64(valid_us, VALID_MAX_MS * 1000ULL);
    for (size_t at = 0; at < parked.size; at += sizeof(struct rpc_request)) {
        struct rpc_request request = request_at(&parked, at);
        coord_put_handle(core, &request);
    }
    requests_free(&parked);
}

bool witness_space_park(struct core *core, const struct rpc_request *request, uint32_t partition,
                        const struct electorate *electorate)
{
    struct buf *parked = &core->coord->witness_space.parked;
    if (core->now_us < core->coord->witness_space.valid_until_us ||
        view_is_witness(core, core->id) || parked->size >= COORD_OPS_MAX * sizeof *request)
        return false;
    uint32_t reachable = electorate_reachable(core, partition, electorate);
    if (!electorate_has(electorate, reachable, QUORUM_ACCEPT) ||
        electorate_has(electorate, reachable & ~electorate->witnesses, QUORUM_ACCEPT))
        return false;
    if (parked->size == 0) {
        node_id witnesses[sizeof electorate->members / sizeof *electorate->members];
        size_t count = 0;
        for (uint32_t left = reachable & electorate->witnesses; left != 0; left &= left - 1)
            witnesses[count++] = electorate->members[__builtin_ctz(left)];
        members_call(core, witnesses, count, METHOD_ROOM,
                     RPC_PARAMS(room_request, {.asker = core->id}), REPLICA_TIMEOUT_MS,
                     measurement_on_answers, core->now_us);
    }
    struct rpc_request kept = *request;
    kept.frame = blob_ref(request->frame);
    kept.right = NULL;
    buf_append(parked, &kept, sizeof kept);
    return true;
}
