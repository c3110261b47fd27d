/* chunk_clone_request: Link adds a chunk that shares the body of another chunk of the same
 * partition (protocol/chunks.md#clones). The new head is the source's, under its own name and time,
 * and names the chunk that first had the body as its origin. The request succeeds only if the body
 * is here after the head has been committed, because the source may be deleted meanwhile. */
#include "core/replica/replica_priv.h"
#include "core/replica/snapshot_only_data.h"
#include "core/view/view.h"
#include "rules/chunk.h"
#include "rules/key.h"

static void link_reply(struct core *core, struct replica_request *request,
                       enum toystore_status status)
{
    RPC_REPLY(core, &request->origin, replica_reply,
              {.status = status, .view = view_of(core, request->partition)});
    replica_request_free(core, request);
}

static enum toystore_status status_of(const struct replica_request *request,
                                      const struct replica_work *work)
{
    return work->status != 0 ? replica_status(work->status) : request->status;
}

static bool lacks_value(const struct replica_work *work)
{
    return work->damaged || work->entry.record.size == 0 ||
           (chunk_body_size(work->entry.record) > 0 && !work->has_body);
}

static void verify_work(struct core *core, struct replica_work *work)
{
    struct replica_request *request = pool_get(&core->replica->requests, work->handle);
    bool head_suffices =
        replica_discards_body(core, work->key) && !work->damaged && work->entry.record.size > 0;
    request->status = lacks_value(work) && !head_suffices ? TOYSTORE_UNKNOWN : TOYSTORE_OK;
    work->durable = request->link.durable;
}

static void verify_on_done(struct core *core, struct replica_work *work)
{
    struct replica_request *request = pool_get(&core->replica->requests, work->handle);
    link_reply(core, request, status_of(request, work));
}

static void store_work(struct core *core, struct replica_work *work)
{
    struct replica_request *request = pool_get(&core->replica->requests, work->handle);
    request->status = replica_still(core, request);
    work->from_writer = true;
    if (request->status == TOYSTORE_OK)
        request->status = retained_immutable(core, work);
}

static void store_on_done(struct core *core, struct replica_work *work)
{
    struct replica_request *request = pool_get(&core->replica->requests, work->handle);
    if (status_of(request, work) != TOYSTORE_OK)
        link_reply(core, request, status_of(request, work));
    else
        replica_run_immutable(core, request->link.key,
                              &(struct replica_incoming){.durable = request->link.durable},
                              verify_work, verify_on_done, request->handle, 0);
}

/* Returns true if the record is a head, or a chunk that is too small to become one. A larger chunk
 * has yet to be converted. The body is checked only once, under the new key. */
static bool can_be_cloned(const struct core *core, const struct record *source)
{
    size_t body_min = core->config.body_min != 0 ? core->config.body_min : BODY_SIZE_MIN;
    return source != NULL && source->reg.version.kind != TOYSTORE_TOMBSTONE &&
           source->reg.version.value.size < body_min;
}

static void source_on_done(struct core *core, struct replica_work *work)
{
    struct replica_request *request = pool_get(&core->replica->requests, work->handle);
    const struct link_request *link = &request->link;
    const struct record *source = chunk_decode(&work->arena, work->entry.record);
    if (work->status != 0 || work->damaged || !can_be_cloned(core, source)) {
        link_reply(core, request, TOYSTORE_UNKNOWN);
        return;
    }
    struct record clone = chunk_clone(source, link->source, &link->op, link->time_us);
    struct buf encoded = {0};
    record_encode(&encoded, &clone);
    request->head = buf_take(&encoded);
    const struct replica_incoming incoming = {.record = blob_slice(request->head),
                                              .in = request->head};
    replica_run_immutable(core, link->key, &incoming, store_work, store_on_done, request->handle,
                          0);
}

void replica_serve_link(struct core *core, const struct rpc_request *request)
{
    struct link_request link;
    if (!link_request_decode(request->params, &link) || !key_is_chunk(link.key) ||
        !key_is_chunk(link.source) || slice_equal(link.key, link.source) ||
        view_partition_of(core, link.key) != view_partition_of(core, link.source)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Link request");
        return;
    }
    uint32_t partition = view_partition_of(core, link.key);
    if (!replica_admit(core, request, partition, &link.view))
        return;
    struct replica_request *own = replica_request_new(core, request);
    if (own == NULL)
        return;
    own->link = link;
    own->partition = partition;
    own->view = link.view;
    replica_read(core, link.source, replica_no_change, source_on_done, own->handle, 0);
}
