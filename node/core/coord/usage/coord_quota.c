/* coord_quota: forwards a mount's report of added and removed data to the quota's counter, and
 * returns the current usage (protocol/quotas.md#reports). The counter is the first reachable
 * replica of the quota's name (quota/counter.c). If it fails, the result has that error, and the
 * usage that was last stored. */
#include "core/coord/coord_priv.h"
#include "core/coord/quorum_call.h"
#include "core/coord/usage/directory_usage_and_quotas.h"
#include "core/members/protocol_version.h"
#include "core/view/view.h"

enum { USE_TIMEOUT_MS = 2000, STORED_DEADLINE_MS = 1500 };

struct coord_use {
    ask_done_fn *done;
    uint64_t done_handle;
    char key[PART_KEY_SIZE_MAX];
    size_t key_size;
    enum toystore_status status; /* outcome of the request to the node that tracks the quota */
};

/* `reply` may be empty. */
static void use_end(struct core *core, uint64_t handle, struct slice reply)
{
    struct coord_use use = *(struct coord_use *)pool_get(&core->coord->uses, handle);
    struct toystore_version version = {.kind = TOYSTORE_INTERNAL, .value = slice_to_public(reply)};
    struct toystore_result result = {.status = use.status,
                                     .message = "",
                                     .versions = reply.size > 0 ? &version : NULL,
                                     .version_count = reply.size > 0};
    pool_delete(&core->coord->uses, handle);
    use.done(core, use.done_handle, &result);
}

static void stored_on_get(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct quota_record record;
    struct quota_use use = {.known = true};
    struct buf reply = {0};
    if (result->status == TOYSTORE_OK &&
        quota_record_decode(slice_public(result->versions[0].value), &record)) {
        uint64_t now_us = core_cluster_us(core);
        quota_record_bounds(&record, use.bounds);
        use_aged_reply_encode(&reply,
                              &(struct use_aged_reply){
                                  .known = true,
                                  .bytes = quota_used(&use, QUOTA_BYTES),
                                  .files = quota_used(&use, QUOTA_FILES),
                                  .age_ms = (now_us - min_u64(now_us, record.counted_us)) / 1000});
    }
    use_end(core, handle, buf_slice(&reply));
    buf_free(&reply);
}

/* A counter of an older version may have left the stored usage unchanged for long. */
static void use_on_reply(struct core *core, uint64_t handle, uint64_t index,
                         const struct rpc_answer *answer)
{
    struct coord_use *use = pool_get(&core->coord->uses, handle);
    struct toystore_request get = {
        .type = TOYSTORE_GET, .key = {use->key, use->key_size}, .deadline_ms = STORED_DEADLINE_MS};
    (void)index;
    use->status = answer->status;
    if (answer->status == TOYSTORE_OK)
        use_end(core, handle, answer->result);
    else if (use->key_size > 0 && protocol_allows(core, PROTOCOL_STORED_USAGE))
        coord_get(core, &get, stored_on_get, handle);
    else
        use_end(core, handle, slice_of(NULL, 0));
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
    struct use_aged_request asked;
    if (use_aged_request_decode(slice_public(request->value), &asked) &&
        asked.action == USE_GATHER) {
        quota_gather(core, done, handle);
        return;
    }
    node_id first = coord_first_replica(core, slice_public(request->key));
    struct coord_use *use = first != 0 ? pool_new(&core->coord->uses, &own) : NULL;
    if (use == NULL) {
        ask_refuse(core, done, handle, first != 0 ? TOYSTORE_BUSY : TOYSTORE_UNAVAILABLE, "");
        return;
    }
    *use = (struct coord_use){.done = done, .done_handle = handle};
    if (request->key.size > 0 && request->key.size <= sizeof use->key) {
        use->key_size = request->key.size;
        memcpy(use->key, request->key.data, use->key_size);
    }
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
