/* Passes the file layer's requests and timers to the node in this process; see
 * embedded_store_backend.h. */
#include "embed/embedded_store_backend.h"

#include "embed/reduced_redundancy_notice.h"
#include "embed/node_pending_cleanups.h"
#include "embed/node_thread.h"
#include "embed/shared_chunk_transfer_queues.h"

#include <errno.h>

/* Returns NULL once the node is freed. Its users still close their files then. */
static struct toystore *node_of(void *arg)
{
    return *(struct toystore **)arg;
}

static int backend_submit(void *arg, const struct toystore_request *request, toystore_done_fn *done,
                          void *done_arg)
{
    return node_of(arg) ? toystore_submit(node_of(arg), request, done, done_arg) : -ESHUTDOWN;
}

static struct toystore_op backend_op_new(void *arg)
{
    return node_of(arg) ? toystore_op_new(node_of(arg)) : (struct toystore_op){0};
}

static uint64_t backend_after(void *arg, unsigned ms, void (*fire)(void *), void *fire_arg)
{
    return node_of(arg) ? toystore_after(node_of(arg), ms, fire, fire_arg) : 0;
}

static void backend_cancel(void *arg, uint64_t timer)
{
    if (node_of(arg))
        toystore_cancel(node_of(arg), timer);
}

static uint64_t backend_now_ns(void *arg)
{
    (void)arg;
    return toystore_now_ns();
}

static int64_t backend_wall_ns(void *arg)
{
    (void)arg;
    return toystore_wall_ns();
}

static unsigned backend_protocol(void *arg)
{
    return node_of(arg) ? toystore_protocol(node_of(arg)) : 0;
}

static bool backend_majority(void *arg)
{
    return node_of(arg) && toystore_majority(node_of(arg));
}

static bool backend_degraded(void *arg)
{
    return node_of(arg) && node_is_degraded(node_of(arg));
}

static struct transfer_queues *backend_transfers(void *arg)
{
    return node_of(arg) ? node_transfers(node_of(arg)) : NULL;
}

struct store_face backend_node(struct toystore **node)
{
    return (struct store_face){.arg = node,
                               .submit = backend_submit,
                               .op_new = backend_op_new,
                               .after = backend_after,
                               .cancel = backend_cancel,
                               .now_ns = backend_now_ns,
                               .wall_ns = backend_wall_ns,
                               .protocol = backend_protocol,
                               .majority = backend_majority,
                               .degraded = backend_degraded,
                               .transfers = backend_transfers,
                               .leftovers = *node ? node_leftovers(*node) : NULL,
                               .announcer = *node ? (*node)->announcer : NULL,
                               .census = *node ? (*node)->census : NULL};
}
