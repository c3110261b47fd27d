/* snapshot_view_backend: the snapshot backend (see snapshot_view_backend.h). Chunks and extent
 * pages are immutable, and those that a snapshot needs are retained, so requests for them pass
 * through unchanged. */
#include "fs/core/store/snapshot_view_backend.h"

#include <errno.h>

bool backend_snapshot_convert(struct toystore_request *request, uint64_t at_us)
{
    switch (request->type) {
    case TOYSTORE_GET:
    case TOYSTORE_STAT:
    case TOYSTORE_WATCH:
        request->type = TOYSTORE_GET_AT;
        request->op = (struct toystore_op){.sequence = at_us};
        return true;
    case TOYSTORE_LIST:
        request->type = TOYSTORE_LIST_AT;
        request->op = (struct toystore_op){.sequence = at_us};
        return true;
    case TOYSTORE_PUT:
    case TOYSTORE_STORE:
    case TOYSTORE_LINK:
    case TOYSTORE_USE:
    case TOYSTORE_SUM: /* these indexes cover only the current state */
    case TOYSTORE_LIST_SORTED:
        return false;
    default:
        return true;
    }
}

static int backend_submit(void *arg, const struct toystore_request *request, toystore_done_fn *done,
                          void *done_arg)
{
    const struct backend_snapshot *snapshot = arg;
    struct toystore_request converted = *request;
    if (!backend_snapshot_convert(&converted, snapshot->at_us))
        return -EROFS;
    return snapshot->now.submit(snapshot->now.arg, &converted, done, done_arg);
}

static struct toystore_op backend_op_new(void *arg)
{
    const struct backend_snapshot *snapshot = arg;
    return snapshot->now.op_new(snapshot->now.arg);
}

static uint64_t backend_after(void *arg, unsigned ms, void (*fire)(void *fire_arg), void *fire_arg)
{
    const struct backend_snapshot *snapshot = arg;
    return snapshot->now.after(snapshot->now.arg, ms, fire, fire_arg);
}

static void backend_cancel(void *arg, uint64_t timer)
{
    const struct backend_snapshot *snapshot = arg;
    snapshot->now.cancel(snapshot->now.arg, timer);
}

static uint64_t backend_now_ns(void *arg)
{
    const struct backend_snapshot *snapshot = arg;
    return snapshot->now.now_ns(snapshot->now.arg);
}

static int64_t backend_wall_ns(void *arg)
{
    const struct backend_snapshot *snapshot = arg;
    return snapshot->now.wall_ns(snapshot->now.arg);
}

static unsigned backend_protocol(void *arg)
{
    const struct backend_snapshot *snapshot = arg;
    return snapshot->now.protocol(snapshot->now.arg);
}

static struct transfer_queues *backend_transfers(void *arg)
{
    const struct backend_snapshot *snapshot = arg;
    return snapshot->now.transfers ? snapshot->now.transfers(snapshot->now.arg) : NULL;
}

struct store_face backend_snapshot(struct backend_snapshot *snapshot)
{
    return (struct store_face){.arg = snapshot,
                               .submit = backend_submit,
                               .op_new = backend_op_new,
                               .after = backend_after,
                               .cancel = backend_cancel,
                               .now_ns = backend_now_ns,
                               .wall_ns = backend_wall_ns,
                               .protocol = backend_protocol,
                               .transfers = backend_transfers};
}
