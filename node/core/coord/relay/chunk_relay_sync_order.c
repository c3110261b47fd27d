/* chunk_relay_sync_order: holds a Sync back while a relay is still passing one of its chunks on to
 * the Sync's receiver. A direct copy needs no such care, because the Sync follows it on its
 * connection (rpc/rpc_bulk.c).
 *
 * The relay may never succeed, so the wait is short. A Sync that is sent too early is only slower:
 * the receiver refuses it, and coord_sync.c asks again, key by key. */
#include "core/coord/relay/chunk_relay_priv.h"

#include "wire/values.h"

enum { HOLD_MS = 500 };

struct held_sync {
    pool_handle own;
    const struct relay *behind;
    struct timer timer;
    /* The saved arguments for the delayed rpc_call(). */
    node_id to;
    struct blob *params;
    unsigned timeout_ms;
    rpc_done_fn *done;
    uint64_t handle, index;
};

void relay_syncs_init(struct relays *relays)
{
    pool_init(&relays->held_syncs, sizeof(struct held_sync), COORD_OPS_MAX);
}

void relay_syncs_free(struct relays *relays)
{
    struct held_sync *held;
    POOL_EACH(held, &relays->held_syncs)
    blob_unref(&held->params);
    pool_free(&relays->held_syncs);
}

static bool is_passing_on(const struct core *core, const struct relay *relay, node_id to)
{
    int member = electorate_index(&relay->call->tally.electorate, to);
    return member >= 0 && (relay->entrusted & ~relay->call->failed & 1U << member) != 0 &&
           rpc_reachable(core, relay->node);
}

/* Returns a relay that the Sync with these `params` would overtake, or NULL. */
static const struct relay *find_relay_ahead(const struct core *core, node_id to,
                                            const struct blob *params)
{
    const struct map *by_key = &core->coord->relays->by_key;
    struct sync_request sync;
    struct slice key;
    if (by_key->count == 0 || !sync_request_decode(blob_slice(params), &sync))
        return NULL;
    struct cursor keys = cursor_of(sync.keys.items);
    for (size_t i = 0; i < sync.keys.count && wire_get_BYTES(&keys, &key); i++) {
        const struct relay *relay = map_get(by_key, key);
        if (relay != NULL && is_passing_on(core, relay, to))
            return relay;
    }
    return NULL;
}

static void held_send(struct core *core, struct held_sync *held)
{
    timer_cancel(core, &held->timer);
    rpc_call(core, held->to, METHOD_SYNC, held->params, held->timeout_ms, held->done, held->handle,
             held->index);
    pool_delete(&core->coord->relays->held_syncs, held->own);
}

static void held_on_timer(struct core *core, struct timer *timer)
{
    held_send(core, container_of(timer, struct held_sync, timer));
}

void relay_call_sync(struct core *core, node_id to, struct blob *params, unsigned timeout_ms,
                     rpc_done_fn *done, uint64_t handle, uint64_t index)
{
    pool_handle own = 0;
    const struct relay *ahead = find_relay_ahead(core, to, params);
    struct held_sync *held =
        ahead != NULL ? pool_new(&core->coord->relays->held_syncs, &own) : NULL;
    if (held == NULL) {
        rpc_call(core, to, METHOD_SYNC, params, timeout_ms, done, handle, index);
        return;
    }
    *held = (struct held_sync){.own = own,
                               .behind = ahead,
                               .to = to,
                               .params = params,
                               .timeout_ms = timeout_ms,
                               .done = done,
                               .handle = handle,
                               .index = index};
    timer_set_after_ms(core, &held->timer, HOLD_MS, held_on_timer);
}

void relay_syncs_resume(struct core *core, const struct relay *relay)
{
    struct held_sync *held;
    POOL_EACH(held, &core->coord->relays->held_syncs)
    {
        if (held->behind != relay)
            continue;
        held->behind = find_relay_ahead(core, held->to, held->params);
        if (held->behind == NULL)
            held_send(core, held);
    }
}
