/* chunk_metadata_request: Head returns a chunk's record as it is stored, without reading its body.
 */
#include "core/replica/replica_priv.h"
#include "core/view/view.h"
#include "rules/key.h"

static void head_on_read(struct core *core, struct replica_work *work)
{
    struct replica_request *request = pool_get(&core->replica->requests, work->handle);
    enum toystore_status status = work->status != 0 ? replica_status(work->status)
                                  : work->damaged   ? TOYSTORE_IO
                                                    : TOYSTORE_OK;
    RPC_REPLY(core, &request->origin, replica_reply,
              {.status = status,
               .view = view_of(core, request->partition),
               .record = status == TOYSTORE_OK ? work->entry.record : slice_of(NULL, 0)});
    replica_request_free(core, request);
}

void replica_serve_head(struct core *core, const struct rpc_request *request)
{
    struct get_request get;
    if (!get_request_decode(request->params, &get) || !key_is_chunk(get.key)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Head request");
        return;
    }
    uint32_t partition = view_partition_of(core, get.key);
    if (!replica_admit(core, request, partition, &get.view))
        return;
    struct replica_request *own = replica_request_new(core, request);
    if (own == NULL)
        return;
    own->partition = partition;
    own->view = get.view;
    replica_run_immutable(core, get.key, &(struct replica_incoming){.record = {0}},
                          replica_no_change, head_on_read, own->handle, 0);
}
