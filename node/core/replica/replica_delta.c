/* replica_delta: serves a Delta (protocol/exclusive-put.md#deltas).
 *
 * The base is read in its key's queue, and the rebuilt request is then dispatched as if it had just
 * arrived, with all the usual checks. Its handler replies. Only the checksum of the result decides
 * whether the base was right, so a stale, corrupt or absent record is harmless: the Delta fails
 * with UNKNOWN, and the sender repeats the request whole. */
#include "base/record_delta.h"
#include "core/replica/replica_priv.h"
#include "core/view/view.h"
#include "rules/key.h"
#include "wire/methods.h"

/* Returns the rebuilt parameters, or NULL if the stored record is not the base of the delta. */
static struct blob *rebuild(const struct delta_request *delta, struct replica_work *work)
{
    struct buf params = {0};
    struct record record;
    struct slice base = work->entry.record;
    if (work->status != 0)
        return NULL;
    if (delta->of_value) {
        if (record_decode(&work->arena, base, &record) != 0)
            return NULL;
        base = record.reg.version.value;
    }
    buf_reserve(&params, base.size + delta->steps.size);
    if (record_delta_apply(&params, base, delta->steps) &&
        hash64(buf_slice(&params)) == delta->checksum)
        return buf_take(&params);
    buf_free(&params);
    return NULL;
}

/* Dispatches the rebuilt request. If that queues an operation on the base's key, the operation
 * takes the place of the read. It would otherwise follow the reads of later Deltas, which build on
 * it. */
static void dispatch_in_turn(struct core *core, struct replica_work *read,
                             const struct rpc_request *whole)
{
    struct replica_op *op = replica_op_of(read);
    struct list *waiting = &op->queue->waiting, *last = waiting->prev;
    core->hooks->request(core, whole);
    struct list *added = waiting->prev;
    if (added == last || op->aside) /* a read that has waited for a sync has left the queue */
        return;
    list_remove(added);
    list_push_back(op->link.next, added); /* before the read's successor */
}

static void delta_on_base_read(struct core *core, struct replica_work *work)
{
    struct replica_request *request = pool_get(&core->replica->requests, work->handle);
    struct blob *params = rebuild(&request->delta, work);
    struct rpc_request whole = {.origin = request->origin,
                                .from = request->from,
                                .session = request->session,
                                .method = request->method,
                                .params = blob_slice(params),
                                .frame = params};
    replica_request_free(core, request);
    if (params != NULL)
        dispatch_in_turn(core, work, &whole);
    else
        rpc_fail(core, &whole.origin, TOYSTORE_UNKNOWN, "the base of this delta is not here");
    blob_unref(&params);
}

void replica_handle_delta(struct core *core, const struct rpc_request *request)
{
    struct delta_request delta;
    char error[160];
    if (!delta_request_decode(request->params, &delta) ||
        wire_methods[wire_method_find(delta.method)].encoding != ENCODING_DELTA ||
        key_check(delta.base_key, error, sizeof error) != TOYSTORE_OK ||
        key_is_immutable(delta.base_key)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Delta");
        return;
    }
    if (view_partition_count(core) == 0) {
        rpc_fail(core, &request->origin, TOYSTORE_UNAVAILABLE, "not in a cluster yet");
        return;
    }
    struct replica_request *own = replica_request_new(core, request);
    if (own == NULL)
        return;
    own->method = wire_method_find(delta.method);
    own->delta = delta;
    own->session = request->session;
    replica_run_raw(core, delta.base_key, replica_no_change, delta_on_base_read, own->handle, 0);
}
