/* A pass over the hints of one owner: some thousand are read from the disk and put in the order of
 * their partitions, so that one message takes several (hinted_handoff_batch.c). At most HINT_WINDOW
 * parcels are on their way, and fewer while there are clients (pace.h). Whatever says that the
 * receiver cannot take more now ends the pass; the next round begins again.
 * Enters from hint_round.c (rounds, news of members) and from parcels that are over; leaves to
 * hinted_handoff_batch.c. */
#include "core/replica/hint.h"
#include "core/replica/hint_priv.h"
#include "core/rpc/rpc.h"
#include "core/view/view.h"

#include <stdlib.h>

static void lane_pass(struct core *core, struct hint_lane *lane);
static void pass_scan(struct core *core, struct hint_lane *lane);

/* A commit that failed may have left a key in the set that is not on the disk. */
static void forget_unwritten(struct hint_lane *lane)
{
    struct hint_owner *owner = lane->owner;
    if (lane->stop || lane->found != 0 || lane->added)
        return;
    if (lane->size == HINT_LARGE)
        hint_set_free(&owner->large); /* if there are any, they count as small ones now */
    else if (owner->large.count == 0)
        hint_set_free(&owner->keys);
}

static void pass_end(struct core *core, struct hint_lane *lane)
{
    forget_unwritten(lane);
    lane->sweep = lane->sweep && (lane->stop || lane->added);
    lane->passing = false;
    hint_queue_drop(lane);
    blob_unref(&lane->after);
    if (lane->wanted && !lane->stop)
        lane_pass(core, lane);
}

void hint_pump(struct core *core, struct hint_lane *lane)
{
    if (!lane->passing)
        return;
    if (core->stopping)
        lane->stop = true;
    while (lane->queue_first < lane->queue_count && !lane->stop && lane->open < HINT_WINDOW)
        lane->stop = !hint_parcel_start(core, lane);
    if (lane->stop)
        hint_queue_drop(lane);
    if (lane->open > 0 || lane->queue_first < lane->queue_count)
        return;
    if (lane->more && !lane->stop)
        pass_scan(core, lane);
    else
        pass_end(core, lane);
}

/* ---- reading ---- */

static void queue_add(struct core *core, struct hint_lane *lane, struct slice key)
{
    if (hint_set_has(&lane->owner->large, hint_hash(key)) != (lane->size == HINT_LARGE))
        return;
    /* The record may be one that the recovery gives up. A later pass sends what is left. */
    if (view_mute(core, view_partition_of(core, key))) {
        lane->added = true;
        return;
    }
    ARRAY_RESERVE(lane->queue, lane->queue_count, lane->queue_size, HINT_PARCEL_MAX);
    lane->queue[lane->queue_count++] =
        (struct hint_key){view_partition_of(core, key), blob_copy(key)};
    lane->found++;
}

static int by_partition(const void *a, const void *b)
{
    const struct hint_key *one = a, *other = b;
    if (one->partition != other->partition)
        return one->partition < other->partition ? -1 : 1;
    return slice_compare(blob_slice(one->name), blob_slice(other->name));
}

static void pass_scanned(struct core *core, const struct core_event *event, struct resume resume)
{
    struct hint_lane *lane = &hint_owner_find(core->hints, resume.handle)->lanes[resume.index];
    node_id id;
    struct slice key;
    lane->more = event->more;
    if (event->status != 0) {
        lane->stop = true;
        core_log(core, LOG_ERROR, "cannot read the stored hints: %s", strerror(-event->status));
    }
    for (size_t i = 0; i < event->pair_count; i++)
        if (hint_pair_key(event->pairs[i].key, &id, &key))
            queue_add(core, lane, key);
    if (event->pair_count > 0 &&
        hint_pair_key(event->pairs[event->pair_count - 1].key, &id, &key)) {
        blob_unref(&lane->after);
        lane->after = blob_copy(key);
    }
    if (lane->more && !lane->stop && lane->queue_count < HINT_QUEUE_MAX) {
        pass_scan(core, lane);
        return;
    }
    if (lane->queue_count > 1)
        qsort(lane->queue, lane->queue_count, sizeof *lane->queue, by_partition);
    hint_pump(core, lane);
}

static void pass_scan(struct core *core, struct hint_lane *lane)
{
    node_id id = lane->owner->id;
    struct buf from = {0};
    struct blob *first = hint_pair(id, blob_slice(lane->after));
    struct blob *end = hint_pair(id + 1, slice_of(NULL, 0));
    lane->advanced_us = core->now_us;
    if (lane->queue_first == lane->queue_count)
        lane->queue_first = lane->queue_count = 0;
    buf_append(&from, first->data, first->size);
    if (lane->after != NULL)
        buf_append(&from, "", 1); /* the next key there could be */
    disk_scan(core, TOYSTORE_HINTS, buf_slice(&from),
              id == UINT64_MAX ? slice_of(NULL, 0) : blob_slice(end), HINT_SCAN_MAX,
              resume_to(pass_scanned, id, lane->size));
    buf_free(&from);
    blob_unref(&first);
    blob_unref(&end);
}

static void lane_pass(struct core *core, struct hint_lane *lane)
{
    const struct hint_owner *owner = lane->owner;
    size_t large = owner->large.count;
    if (lane->passing) {
        lane->wanted = true;
        return;
    }
    lane->wanted = false;
    if ((lane->size == HINT_LARGE ? large : owner->keys.count - large) == 0 ||
        view_partition_count(core) == 0 || (!lane->sweep && !rpc_reachable(core, owner->id)))
        return;
    lane->passing = true;
    lane->stop = lane->more = lane->added = false;
    lane->found = 0;
    pass_scan(core, lane);
}

void hint_pass(struct core *core, struct hint_owner *owner)
{
    for (size_t i = 0; i < HINT_LANES; i++)
        lane_pass(core, &owner->lanes[i]);
}
