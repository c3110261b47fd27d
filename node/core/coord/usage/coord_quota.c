/* coord_quota: forwards a mount's report of added and removed data to the quota's counter, and
 * returns the current usage (PROTOCOL 15). The counter is the first reachable replica of the
 * quota's name (quota/counter.c). */
#include "core/coord/coord_priv.h"
#include "core/coord/quorum_call.h"
#include "core/coord/usage/usage.h"
#include "core/members/protocol.h"
#include "core/view/view.h"

enum { USE_TIMEOUT_MS = 2000 };

struct coord_use {
    ask_done_fn *done;
    uint64_t done_handle;
};

static void use_on_reply(struct core *core, uint64_t handle, uint64_t index,
                         const struct rpc_answer *answer)
{
    struct coord_use use = *(struct coord_use *)pool_get(&core->coord->uses, handle);
    struct toystore_version version = {.kind = TOYSTORE_INTERNAL,
                                       .value = slice_to_public(answer->result)};
    struct toystore_result result = {.status = answer->status, .message = ""};
    (void)index;
    if (answer->status == TOYSTORE_OK) {
        result.versions = &version;
        result.version_count = 1;
    }
    pool_delete(&core->coord->uses, handle);
    use.done(core, use.done_handle, &result);
}

node_id coord_first_replica(struct core *core, struct slice key)
{
    struct electorate electorate;
    view_electorate_key(core, key, 0, 0, &electorate);
    uint32_t reachable = electorate_reachable(core, view_partition_of(core, key), &electorate);
    uint32_t first = view_first(core, &electorate, reachable);
    return first != 0 ? electorate.members[__builtin_ctz(first)] : 0;
}

void coord_use(struct core *core, const struct toystore_request *request, ask_done_fn *done,
               uint64_t handle)
{
    pool_handle own;
    if (!protocol_allows(core, PROTOCOL_QUOTAS)) {
        ask_refuse(core, done, handle, TOYSTORE_NO_METHOD,
                   "some members of the cluster are older and know no quotas");
        return;
    }
    node_id first = coord_first_replica(core, slice_public(request->key));
    struct coord_use *use = first != 0 ? pool_new(&core->coord->uses, &own) : NULL;
    if (use == NULL) {
        ask_refuse(core, done, handle, first != 0 ? TOYSTORE_BUSY : TOYSTORE_UNAVAILABLE, "");
        return;
    }
    *use = (struct coord_use){done, handle};
    rpc_call(core, first, METHOD_USE, blob_copy(slice_public(request->value)), USE_TIMEOUT_MS,
             use_on_reply, own, 0);
}

void coord_use_of(struct core *core, const struct quota_item *item, struct use_aged_request request,
                  ask_done_fn *done, uint64_t handle)
{
    char key[PART_KEY_SIZE_MAX];
    struct buf value = {0};
    request.teller = core->session;
    struct toystore_request use = quota_request(item, request, key, &value);
    coord_use(core, &use, done, handle);
    buf_free(&value);
}

void coord_use_init(struct coord *coord)
{
    pool_init(&coord->uses, sizeof(struct coord_use), COORD_OPS_MAX);
}

void coord_use_free_all(struct coord *coord)
{
    pool_free(&coord->uses);
}
