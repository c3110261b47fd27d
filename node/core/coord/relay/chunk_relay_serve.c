/* chunk_relay_serve: see chunk_relay_serve.h.
 *
 * The Transfer goes on unchanged, at once, and whether or not this node can store it. It keeps the
 * writer's checksum, and the writer's view. It is never repeated, so a copy that is late is refused
 * like any late message of that writer, and cannot bring back a deleted chunk. */
#include "core/coord/relay/chunk_relay_serve.h"

#include "base/bulk_buffer.h"
#include "core/coord/coord_priv.h"

enum {
    ARRIVAL_TIMEOUT_MS = 60000, /* from a Relay to the end of its Transfer, on a slow link */
    /* A call counts towards the bound on a peer's bytes only until its timeout, but its chunk stays
     * in memory until it is sent. The writer has its own timeout. */
    PASS_TIMEOUT_MS = 600000
};

/* One Relay request. It is in coord->relay_serves.expected until its Transfer arrives. */
struct relay_serve {
    pool_handle own;
    struct rpc_origin origin;
    node_id to;
    struct expected_transfer {
        uint64_t conn, key_hash, size;
    } transfer;
    struct relay_serve *next; /* next Relay request that waits for the same Transfer */
    struct timer timer;       /* timeout of that wait; set only in the first request of the chain */
};

static struct slice map_key_of(const struct expected_transfer *transfer)
{
    return slice_of(transfer, sizeof *transfer);
}

void coord_relay_serve_init(struct coord *coord)
{
    pool_init(&coord->relay_serves.all, sizeof(struct relay_serve), COORD_OPS_MAX);
}

void coord_relay_serve_free_all(struct coord *coord)
{
    map_free(&coord->relay_serves.expected);
    pool_free(&coord->relay_serves.all);
}

static void serve_fail(struct core *core, struct relay_serve *serve, enum toystore_status status,
                       const char *message)
{
    rpc_fail(core, &serve->origin, status, message);
    pool_delete(&core->coord->relay_serves.all, serve->own);
}

static void serve_on_timeout(struct core *core, struct timer *timer)
{
    struct relay_serve *serve = container_of(timer, struct relay_serve, timer);
    map_remove(&core->coord->relay_serves.expected, map_key_of(&serve->transfer));
    while (serve != NULL) {
        struct relay_serve *next = serve->next;
        serve_fail(core, serve, TOYSTORE_TIMEOUT, "the chunk to relay has not arrived");
        serve = next;
    }
}

void relay_handle(struct core *core, const struct rpc_request *request)
{
    struct relay_request relay;
    pool_handle own;
    if (!relay_request_decode(request->params, &relay) || relay.to == core->id ||
        !key_is_immutable(relay.key)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed relay request");
        return;
    }
    struct relay_serve *serve = pool_new(&core->coord->relay_serves.all, &own);
    if (serve == NULL) {
        rpc_fail(core, &request->origin, TOYSTORE_BUSY, "too many chunks are being relayed");
        return;
    }
    *serve =
        (struct relay_serve){.own = own,
                             .origin = request->origin,
                             .to = relay.to,
                             .transfer = {request->origin.conn, hash64(relay.key), relay.size}};
    struct map *expected = &core->coord->relay_serves.expected;
    struct relay_serve *first = map_get(expected, map_key_of(&serve->transfer));
    if (first != NULL) {
        serve->next = first->next;
        first->next = serve;
        return;
    }
    map_put(expected, map_key_of(&serve->transfer), serve);
    timer_set_after_ms(core, &serve->timer, ARRIVAL_TIMEOUT_MS, serve_on_timeout);
}

static void serve_on_reply(struct core *core, uint64_t handle, uint64_t index,
                           const struct rpc_answer *answer)
{
    (void)index;
    struct relay_serve *serve = pool_get(&core->coord->relay_serves.all, handle);
    struct buf result = {0};
    if (answer->status != TOYSTORE_OK) {
        serve_fail(core, serve, answer->status, "the relay could not pass the chunk on");
        return;
    }
    buf_append(&result, answer->result.data, answer->result.size);
    rpc_reply(core, &serve->origin, &result);
    pool_delete(&core->coord->relay_serves.all, handle);
}

/* Removes the Relay requests that wait for this Transfer, and returns the first, or NULL. */
static struct relay_serve *take_waiting(struct core *core, const struct rpc_request *request)
{
    struct map *expected = &core->coord->relay_serves.expected;
    struct transfer_request transfer;
    struct transfer_item item;
    if (expected->count == 0 || !transfer_request_decode(request->params, &transfer) ||
        transfer.reason != TRANSFER_IMMUTABLE || transfer.records.count != 1)
        return NULL;
    struct cursor records = cursor_of(transfer.records.items);
    if (!transfer_item_read(&records, &item))
        return NULL;
    struct expected_transfer arrived = {request->origin.conn, hash64(item.key),
                                        request->params.size};
    return map_remove(expected, map_key_of(&arrived));
}

void relay_on_transfer(struct core *core, const struct rpc_request *request)
{
    struct relay_serve *serve = take_waiting(core, request);
    if (serve == NULL)
        return;
    timer_cancel(core, &serve->timer);
    core_log(core, LOG_DEBUG, "relays a chunk of %zu bytes", request->params.size);
    struct blob *params = bulk_share(request->params);
    for (; serve != NULL; serve = serve->next)
        rpc_call(core, serve->to, METHOD_TRANSFER, blob_ref(params), PASS_TIMEOUT_MS,
                 serve_on_reply, serve->own, 0);
    blob_unref(&params);
}
