/* cluster_wide_requests: requests that go to all storage nodes of the newest layout.
 *
 * ROOM returns the cluster's size and free space for statfs: the sum over the disks of the data
 * nodes, divided by the number of data replicas. A node that does not answer counts with its last
 * report, so the totals do not shrink when a node dies.
 *
 * ENDED checks whether a session has ended, so that its operations are no longer accepted. One
 * positive reply is enough (session_retirement_request.c).
 *
 * FOLLOW subscribes to changes in a set of directories (lease/directory_change_subscriptions.c). */
#include "core/coord/coord_priv.h"
#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "core/view/view.h"

#include <stdlib.h>

/* The caller's callback. */
struct coord_members {
    ask_done_fn *done;
    uint64_t done_handle;
};

struct space_request {
    struct rpc_origin origin;
};

static void members_finish(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct coord_members *members = pool_get(&core->coord->members, handle);
    members->done(core, members->done_handle, result);
    pool_delete(&core->coord->members, handle);
}

/* Answers a ROOM request with the sums of the nodes' disk sizes and free space, divided by the
 * replication factor. A node whose disk size is unknown counts as the average of the others. */
static void space_on_replies(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                             size_t count)
{
    struct toystore_result result = {.status = TOYSTORE_UNAVAILABLE, .message = ""};
    uint64_t size = 0, free_bytes = 0, known = 0;
    uint64_t copies = max_size(layout_data_owner_count(view_newest(core)), 1);
    for (size_t i = 0; i < count; i++) {
        const struct condition *last = members_condition(core, answers[i].from);
        struct room_reply reply;
        if (answers[i].status == TOYSTORE_OK && room_reply_decode(answers[i].result, &reply) &&
            reply.status == TOYSTORE_OK)
            result.status = TOYSTORE_OK;
        else
            reply = (struct room_reply){.size = last->disk_size, .free = last->disk_free};
        known += reply.size != 0;
        size += min_u64(reply.size, UINT64_MAX - size);
        free_bytes += min_u64(reply.free, UINT64_MAX - free_bytes);
    }
    if (known != 0) {
        result.room_size = size / known * count / copies;
        result.room_free = free_bytes / known * count / copies;
    }
    members_finish(core, handle, &result);
}

static void ended_on_replies(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                             size_t count)
{
    struct toystore_result result = {.status = TOYSTORE_UNAVAILABLE, .message = ""};
    struct ended_reply reply;
    for (size_t i = 0; i < count && result.status != TOYSTORE_OK; i++)
        if (answers[i].status == TOYSTORE_OK && ended_reply_decode(answers[i].result, &reply))
            result.status = reply.status == TOYSTORE_OK ? TOYSTORE_OK : TOYSTORE_NOT_FOUND;
    members_finish(core, handle, &result);
}

/* Answers a FOLLOW request from the nodes' replies: OK if any node accepted the subscription. The
 * next renewal retries the others. */
static void subscribe_on_replies(struct core *core, uint64_t handle,
                                 const struct rpc_answer *answers, size_t count)
{
    struct toystore_result result = {.status = TOYSTORE_UNAVAILABLE, .message = ""};
    struct follow_reply reply;
    for (size_t i = 0; i < count; i++) {
        if (answers[i].status != TOYSTORE_OK || !follow_reply_decode(answers[i].result, &reply))
            continue;
        result.more = result.more || reply.missed;
        if (result.status != TOYSTORE_OK)
            result.status = (enum toystore_status)reply.status;
    }
    members_finish(core, handle, &result);
}

static struct blob *pack_follow(const struct toystore_request *request)
{
    struct buf items = {0};
    for (size_t i = 0; i < request->key_count; i++)
        wire_put_BYTES(&items, slice_public(request->keys[i]));
    struct blob *params = RPC_PARAMS(
        follow_request, {.directories = {(uint32_t)request->key_count, buf_slice(&items)}});
    buf_free(&items);
    return params;
}

/* Returns the number of ids that are left, which is all of them if there is no data node. */
static size_t keep_data_nodes(const struct core *core, node_id *ids, size_t count)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++)
        if (!view_is_witness(core, ids[i]))
            ids[kept++] = ids[i];
    return kept > 0 ? kept : count;
}

void coord_members(struct core *core, const struct toystore_request *request, ask_done_fn *done,
                   uint64_t handle)
{
    pool_handle own;
    if (request->type == TOYSTORE_FOLLOW && !protocol_allows(core, PROTOCOL_FOLLOWS)) {
        ask_refuse(core, done, handle, TOYSTORE_INVALID, "an older member does not know it");
        return;
    }
    struct coord_members *members = pool_new(&core->coord->members, &own);
    if (members == NULL) {
        ask_refuse(core, done, handle, TOYSTORE_BUSY, "too many requests");
        return;
    }
    *members = (struct coord_members){done, handle};
    size_t count;
    node_id *ids = layout_ids(view_newest(core), &count);
    if (request->type == TOYSTORE_ROOM)
        members_call(core, ids, keep_data_nodes(core, ids, count), METHOD_ROOM,
                     RPC_PARAMS(room_request, {.asker = core->id}), REPLICA_TIMEOUT_MS,
                     space_on_replies, own);
    else if (request->type == TOYSTORE_FOLLOW)
        members_call(core, ids, count, METHOD_FOLLOW, pack_follow(request), REPLICA_TIMEOUT_MS,
                     subscribe_on_replies, own);
    else
        members_call(core, ids, count, METHOD_ENDED,
                     RPC_PARAMS(ended_request, {.session = op_from_public(request->op).session}),
                     REPLICA_TIMEOUT_MS, ended_on_replies, own);
    free(ids);
}

/* ---- at a storage node ---- */

static void space_on_disk_result(struct core *core, const struct core_event *event,
                                 struct resume resume)
{
    struct space_request *serve = pool_get(&core->coord->room_serves, resume.handle);
    enum toystore_status status = event->status == 0 ? TOYSTORE_OK : TOYSTORE_IO;
    RPC_REPLY(core, &serve->origin, room_reply,
              {.status = status, .size = event->room_size, .free = event->room_free});
    pool_delete(&core->coord->room_serves, resume.handle);
}

void room_handle(struct core *core, const struct rpc_request *request)
{
    pool_handle handle;
    struct space_request *serve = pool_new(&core->coord->room_serves, &handle);
    if (serve == NULL) {
        rpc_fail(core, &request->origin, TOYSTORE_BUSY, "too many requests");
        return;
    }
    serve->origin = request->origin;
    disk_room(core, resume_to(space_on_disk_result, handle, 0));
}

void coord_members_init(struct coord *coord)
{
    pool_init(&coord->members, sizeof(struct coord_members), COORD_OPS_MAX);
    pool_init(&coord->room_serves, sizeof(struct space_request), COORD_OPS_MAX);
}

void coord_members_free_all(struct coord *coord)
{
    pool_free(&coord->members);
    pool_free(&coord->room_serves);
}
