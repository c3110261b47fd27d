/* view_epochs: learns the epochs of many partitions in one request
 * (protocol/terms.md#learning-epochs).
 *
 * A tombstone collection changes the view of every partition, and only storage nodes are notified.
 * Another member would learn each view from a STALE reply, and send that request twice. After one
 * such reply it asks the same replica for the views of all its partitions. No request waits for the
 * result, and if the fetch fails, the next STALE reply starts another. */
#include "core/members/protocol_version.h"
#include "core/view/view_priv.h"

#include <stdlib.h>

void view_handle_epochs(struct core *core, const struct rpc_request *request)
{
    struct epochs_request in;
    if (!epochs_request_decode(request->params, &in)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Epochs");
        return;
    }
    /* The sender must not combine these epochs with layouts that have ended. */
    bool is_current = in.oldest >= core->views->oldest && in.newest >= core->views->newest;
    struct buf items = {0};
    uint32_t count = 0;
    for (uint32_t number = 0; is_current && number < view_partition_count(core); number++) {
        const struct partition *partition = view_partition(core, number);
        bool is_initial = partition->epoch == 0 && partition->collected.layout == 0;
        if (is_initial || partition->mute || !view_owner(core, number, core->id))
            continue;
        epochs_item_encode(&items, &(struct epochs_item){.partition = number,
                                                         .epoch = partition->epoch,
                                                         .collected = partition->collected});
        count++;
    }
    RPC_REPLY(core, &request->origin, epochs_reply, {.items = {count, buf_slice(&items)}});
    buf_free(&items);
}

static void fetch_end(struct epochs_fetch *fetch)
{
    free(fetch->items);
    *fetch = (struct epochs_fetch){0};
}

/* A collection can be recorded only after the epoch in which it took place. */
static void fetch_on_raised(struct core *core, const struct core_event *event, struct resume resume)
{
    struct epochs_fetch *fetch = &core->views->epochs_fetch;
    (void)event, (void)resume;
    for (size_t i = 0; i < fetch->count; i++)
        core->hooks->collected(core, fetch->items[i].partition, fetch->items[i].collected);
    fetch_end(fetch);
}

/* Whether this node can learn from the item. The replicas of a partition notify each other. */
static bool is_news(const struct core *core, uint32_t partition, uint32_t epoch,
                    struct era collected)
{
    if (partition >= view_partition_count(core) || view_owner(core, partition, core->id))
        return false;
    struct view mine = view_of(core, partition);
    return epoch > mine.epoch || era_compare(collected, mine.collected) > 0;
}

static void fetch_on_reply(struct core *core, uint64_t handle, uint64_t index,
                           const struct rpc_answer *answer)
{
    struct epochs_fetch *fetch = &core->views->epochs_fetch;
    struct epochs_reply reply;
    (void)handle, (void)index;
    if (answer->status != TOYSTORE_OK || !epochs_reply_decode(answer->result, &reply) ||
        reply.items.count > view_partition_slots(core)) {
        fetch_end(fetch);
        return;
    }
    struct view_epoch *epochs = base_alloc((reply.items.count + 1) * sizeof *epochs);
    fetch->items = base_alloc((reply.items.count + 1) * sizeof *fetch->items);
    struct cursor cursor = cursor_of(reply.items.items);
    struct epochs_item item;
    for (uint32_t i = 0; i < reply.items.count && epochs_item_read(&cursor, &item); i++) {
        if (!is_news(core, item.partition, item.epoch, item.collected))
            continue;
        epochs[fetch->count] = (struct view_epoch){item.partition, item.epoch};
        fetch->items[fetch->count++] = item;
    }
    if (fetch->count > 0)
        view_raise_many(core, epochs, fetch->count, resume_to(fetch_on_raised, 0, 0));
    else
        fetch_end(fetch);
    free(epochs);
}

void view_fetch_epochs(struct core *core, uint32_t partition, const struct view *theirs,
                       node_id from)
{
    struct views *views = core->views;
    if (views->epochs_fetch.is_running || !protocol_allows(core, PROTOCOL_EPOCH_TABLES) ||
        !is_news(core, partition, theirs->epoch, theirs->collected))
        return;
    views->epochs_fetch.is_running = true;
    rpc_call(core, from, METHOD_EPOCHS,
             RPC_PARAMS(epochs_request, {.oldest = views->oldest, .newest = views->newest}),
             REPLICA_TIMEOUT_MS, fetch_on_reply, 0, 0);
}
