/* move_raise: RAISE at an owner (protocol/rebalancing.md#raising-the-epoch): the epochs are noted,
 * fsynced, before it answers what it has noted; epoch 0 only asks. It says, too, where it is mute.
 * Enters from dispatch.c; leaves to view_raise.c and back to the one who recovers. */
#include <stdlib.h>

#include "core/move/move_priv.h"

struct raise_parked {
    struct rpc_origin origin;
    struct view_epoch *asked;
    uint32_t count;
};

static void raises_noted(struct core *core, const struct core_event *event, struct resume resume)
{
    struct raise_parked *parked = pool_get(&core->move->raises, resume.handle);
    struct buf items = {0};
    (void)event;
    for (uint32_t i = 0; i < parked->count; i++) {
        const struct partition *partition = view_partition(core, parked->asked[i].partition);
        raise_fork_item_encode(
            &items,
            &(struct raise_fork_item){.partition = parked->asked[i].partition,
                                      .epoch = partition->epoch,
                                      .mute = partition->mute,
                                      .era = partition->mute ? partition->voted : partition->held,
                                      .forked = partition->fork.epoch != 0});
    }
    RPC_REPLY(core, &parked->origin, raise_reply,
              {.status = TOYSTORE_OK, .items = {parked->count, buf_slice(&items)}});
    buf_free(&items);
    free(parked->asked);
    pool_delete(&core->move->raises, resume.handle);
}

/* An older member names no culprit. */
static bool read_item(struct cursor *cursor, struct raise_culprit_item *ret)
{
    struct cursor with_culprit = *cursor;
    struct raise_item item;
    if (!raise_item_read(cursor, &item))
        return false;
    if (!raise_culprit_item_read(&with_culprit, ret))
        *ret = (struct raise_culprit_item){item.partition, item.epoch, item.mute, 0};
    return true;
}

void move_handle_raise(struct core *core, const struct rpc_request *request)
{
    struct raise_request in;
    pool_handle handle;
    const struct layout *newest = view_newest(core);
    if (!raise_request_decode(request->params, &in) || in.items.count > 2 * PARTITIONS_MAX) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "malformed Raise");
        return;
    }
    struct raise_parked *parked = NULL;
    if (newest && newest->number >= in.layout)
        parked = pool_new(&core->move->raises, &handle);
    else
        view_fetch(core, request->from);
    if (!parked) {
        rpc_fail(core, &request->origin, TOYSTORE_BUSY,
                 "this node cannot start a new epoch now; try again");
        return;
    }
    parked->origin = request->origin;
    parked->asked = base_alloc((in.items.count + 1) * sizeof *parked->asked);
    struct cursor cursor = cursor_of(in.items.items);
    struct raise_culprit_item item;
    struct batch batch = {.need = BATCH_ESSENTIAL};
    bool has_joined = false;
    for (uint32_t i = 0; i < in.items.count && read_item(&cursor, &item); i++) {
        if (item.partition >= layout_partition_count(newest))
            continue;
        parked->asked[parked->count++] = (struct view_epoch){item.partition, item.epoch};
        struct partition_fork fork = {item.epoch != 0 ? item.epoch : FORK_UNJOINED, item.culprit};
        if (item.mute && move_fork_join(core, item.partition, fork, &batch))
            has_joined = true;
    }
    if (has_joined)
        move_recover_restart(core);
    if (batch.count > 0) /* the fsync of the epochs covers it */
        disk_commit(core, &batch, false, (struct resume){0});
    view_raise_many(core, parked->asked, parked->count, resume_to(raises_noted, handle, 0));
}

void move_raises_init(struct move *move)
{
    pool_init(&move->raises, sizeof(struct raise_parked), RAISES_MAX);
}

void move_raises_free(struct move *move)
{
    for (size_t i = 0; i < move->raises.capacity; i++)
        if (move->raises.objects[i])
            free(((struct raise_parked *)move->raises.objects[i])->asked);
    pool_free(&move->raises);
}
