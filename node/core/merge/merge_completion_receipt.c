/* merge_completion_receipt: records a data loss if a node disappears before it has finished its
 * merge tasks (protocol/forks.md#watches-and-receipts).
 *
 * Only the merging node has its tasks. A replica that copies a merged record from it therefore
 * stores a *watch*, which ends when the merging node has put its *receipt*. That has the era of
 * each partition at a time when the node had neither tasks nor pending losses. Until then, the node
 * puts an empty receipt every few seconds. A watch becomes a loss if the node is gone for good, or
 * runs and puts nothing, as after another rollback. */
#include "core/merge/merge_task.h"

#include "core/losses/losses.h"
#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "core/merge/merge_tasks.h"
#include "core/view/view.h"
#include "rules/diverged_record_merge.h"

#include <stdio.h>

enum {
    BUSY_EVERY_MS = 5000,
    SILENCE_MAX_MS = 60000,
    RECEIPT_KEY_SIZE = sizeof KEY_MERGE_RECEIPTS + 2 * sizeof(node_id)
};

/* The bytes of a later era compare as greater. */
static uint64_t era_big_endian(struct era era)
{
    return htobe64((uint64_t)era.layout << 32 | era.epoch);
}

static struct slice receipt_key(char text[RECEIPT_KEY_SIZE], node_id node)
{
    snprintf(text, RECEIPT_KEY_SIZE, KEY_MERGE_RECEIPTS "%016llx", (unsigned long long)node);
    return slice_str(text);
}

/* ---- the merging node ---- */

static void receipt_put(struct core *core, struct slice eras, ask_done_fn *done)
{
    char text[RECEIPT_KEY_SIZE];
    struct toystore_request request = {.type = TOYSTORE_PUT,
                                       .key = slice_to_public(receipt_key(text, core->id)),
                                       .kind = TOYSTORE_INTERNAL,
                                       .value = slice_to_public(eras),
                                       .exclusive = true,
                                       .durable = eras.size > 0,
                                       .strict = 1};
    ask(core, &request, NULL, done, 0);
}

static void busy_on_put(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    (void)core;
    (void)handle;
    (void)result; /* the next one follows soon */
}

static void busy_on_timer(struct core *core, struct timer *timer)
{
    (void)timer;
    merge_receipts(core)->is_due = false;
    if (core->stopping || !merge_tasks_are_pending(core))
        return;
    if (core->ready)
        receipt_put(core, slice_of(NULL, 0), busy_on_put);
    merge_receipt_note_busy(core);
}

void merge_receipt_note_busy(struct core *core)
{
    struct merge_receipts *receipts = merge_receipts(core);
    if (receipts->is_due || !protocol_allows(core, PROTOCOL_MERGE_RECEIPTS))
        return;
    receipts->is_due = true;
    timer_set_after_ms(core, &receipts->busy, BUSY_EVERY_MS, busy_on_timer);
}

static void receipt_on_put(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    (void)handle;
    merge_task_end(core, result->status == TOYSTORE_OK ? TASK_DONE : TASK_WAITS);
}

void merge_receipt_begin(struct core *core, struct merge_task *task)
{
    struct merge_receipts *receipts = merge_receipts(core);
    if (losses_pending(core)->count > 0) {
        merge_task_end(core, TASK_WAITS);
        return;
    }
    uint32_t count = view_ring_size(core);
    uint64_t *eras = arena_alloc(&task->arena, count * sizeof *eras);
    for (uint32_t i = 0; i < count; i++)
        eras[i] = era_big_endian(view_era(view_of(core, i)));
    timer_cancel(core, &receipts->busy);
    receipts->is_due = false;
    receipt_put(core, slice_of(eras, count * sizeof *eras), receipt_on_put);
}

/* ---- the replicas that have copied from it ---- */

static bool receipt_has(struct slice eras, uint32_t partition, struct era era)
{
    uint64_t wanted = era_big_endian(era);
    return partition < eras.size / sizeof wanted &&
           memcmp(eras.data + partition * sizeof wanted, &wanted, sizeof wanted) >= 0;
}

static bool has_left(const struct core *core, node_id node)
{
    return gone_is(core, node) ||
           (!members_alive(core, node) && layout_find(view_newest(core), node) == NULL &&
            layout_find(view_oldest(core), node) == NULL);
}

/* All watches of one node share its silence, so that each does not wait again. */
static void watch_on_read(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    (void)handle;
    const struct merge_task *task = merge_task_current(core);
    struct merge_receipts *receipts = merge_receipts(core);
    node_id node = task->loser.node;
    bool exists = result->status == TOYSTORE_OK;
    bool is_known = exists || result->status == TOYSTORE_NOT_FOUND;
    struct op_id version = exists ? op_from_public(result->versions[0].op) : (struct op_id){0};
    if (exists && receipt_has(slice_public(result->versions[0].value),
                              view_partition_of(core, task->key), task->loser.covers[0].era)) {
        merge_task_end(core, TASK_DONE);
        return;
    }
    if (!is_known || !members_alive(core, node) || receipts->awaited != node ||
        !op_id_equal(&version, &receipts->version))
        receipts->silent_since_us = core->now_us;
    receipts->awaited = node;
    receipts->version = version;
    bool is_silent = core->now_us - receipts->silent_since_us >= SILENCE_MAX_MS * 1000ULL;
    merge_task_end(core, is_known && (is_silent || has_left(core, node)) ? TASK_LOST : TASK_WAITS);
}

void merge_watch_begin(struct core *core, struct merge_task *task)
{
    char text[RECEIPT_KEY_SIZE];
    if (task->loser.cover_count == 0)
        merge_task_end(core, TASK_LOST);
    else
        merge_task_get(core, receipt_key(text, task->loser.node), watch_on_read);
}
