/* quota_gather: has every member read the list of quotas and report its changes now, instead of
 * within 2 s, so that a usage which is read next includes them
 * (protocol/quotas.md#gathering-reports).
 *
 * Normal path: one Gather request goes to each live member. The member flushes its file layer and
 * then its relay, and replies. If a member is dead or silent, the result is UNAVAILABLE. */
#include "core/coord/coord_priv.h"
#include "core/coord/usage/directory_usage_and_quotas.h"
#include "core/members/members.h"
#include "core/members/protocol_version.h"

#include <stdlib.h>

enum {
    GATHERS_MAX = 1024,
    GATHER_TIMEOUT_MS = 2500 /* by then, a running member has sent its periodic report anyway */
};

struct asking {
    ask_done_fn *done;
    uint64_t handle;
    bool has_dead_member; /* true if a member is dead, and so may not have reported its usage */
};

struct quota_gathers {
    struct pool asked;  /* gathers that this node has started (struct asking) */
    struct pool served; /* Gather requests that this node is serving (struct rpc_origin) */
};

/* ---- at a member ---- */

static void serve_on_relay_flushed(struct core *core, uint64_t handle)
{
    struct pool *served = &core->coord->quota_gathers->served;
    RPC_REPLY(core, pool_get(served, handle), gather_reply, {.status = TOYSTORE_OK});
    pool_delete(served, handle);
}

static void serve_on_files_flushed(struct core *core, const struct core_event *event,
                                   struct resume resume)
{
    (void)event;
    quota_relay_flush(core, serve_on_relay_flushed, resume.handle);
}

void quota_gather_handle(struct core *core, const struct rpc_request *request)
{
    pool_handle handle;
    struct rpc_origin *origin = pool_new(&core->coord->quota_gathers->served, &handle);
    if (origin == NULL) {
        rpc_fail(core, &request->origin, TOYSTORE_BUSY, "too many requests");
        return;
    }
    *origin = request->origin;
    core_act(core, ACTION_REPORT_USAGE)->resume = resume_to(serve_on_files_flushed, handle, 0);
}

/* ---- at the node of the command ---- */

static void gather_on_replies(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                              size_t count)
{
    struct pool *asked = &core->coord->quota_gathers->asked;
    struct asking asking = *(struct asking *)pool_get(asked, handle);
    bool is_complete = !asking.has_dead_member;
    for (size_t i = 0; i < count; i++)
        is_complete = is_complete && answers[i].status == TOYSTORE_OK;
    pool_delete(asked, handle);
    asking.done(core, asking.handle,
                &(struct toystore_result){
                    .status = is_complete ? TOYSTORE_OK : TOYSTORE_UNAVAILABLE, .message = ""});
}

void quota_gather(struct core *core, ask_done_fn *done, uint64_t handle)
{
    if (!protocol_allows(core, PROTOCOL_GATHERED_USAGE)) {
        ask_refuse(core, done, handle, TOYSTORE_NO_METHOD, "some members of the cluster are older");
        return;
    }
    pool_handle own;
    struct asking *asking = pool_new(&core->coord->quota_gathers->asked, &own);
    if (asking == NULL) {
        ask_refuse(core, done, handle, TOYSTORE_BUSY, "");
        return;
    }
    *asking = (struct asking){.done = done, .handle = handle};
    node_id *ids = base_alloc(members_count(core) * sizeof *ids);
    size_t count = 0;
    for (size_t i = 0; i < members_count(core); i++) {
        const struct member *member = members_at(core, i);
        if (members_alive(core, member->id))
            ids[count++] = member->id;
        else if (member->state != TOYSTORE_LEFT)
            asking->has_dead_member = true;
    }
    members_call(core, ids, count, METHOD_GATHER, RPC_PARAMS(gather_request, {.asker = core->id}),
                 GATHER_TIMEOUT_MS, gather_on_replies, own);
    free(ids);
}

void coord_quota_gather_init(struct coord *coord)
{
    coord->quota_gathers = base_alloc(sizeof *coord->quota_gathers);
    pool_init(&coord->quota_gathers->asked, sizeof(struct asking), GATHERS_MAX);
    pool_init(&coord->quota_gathers->served, sizeof(struct rpc_origin), GATHERS_MAX);
}

void coord_quota_gather_free_all(struct coord *coord)
{
    pool_free(&coord->quota_gathers->asked);
    pool_free(&coord->quota_gathers->served);
    free(coord->quota_gathers);
}
