/* acknowledged_loss_sync: see acknowledged_loss_sync.h. A cluster that has never had a loss sends
 * nothing for this, unless a node cannot fetch a body. */
#include "core/report/acknowledged_loss_sync.h"

#include "core/losses/acknowledged_losses.h"
#include "core/losses/losses.h"
#include "core/repair/chunk_refetch.h"
#include "core/view/view.h"

enum {
    CHANGE_MS = 500, /* between exchanges while this node has a change for the list */
    REFRESH_MS = 30000
};

void lost_upkeep_clear(struct lost_upkeep *upkeep)
{
    buf_free(&upkeep->reported);
    buf_free(&upkeep->present);
}

/* Adds the ids `found` to `own`, or replaces `own` if `is_complete`. Keeps only acknowledged losses
 * if `is_listed`, and otherwise only unacknowledged ones. */
static void renew(const struct core *core, struct buf *own, struct slice found, bool is_complete,
                  bool is_listed)
{
    struct buf next = {0};
    const struct slice lists[] = {found, is_complete ? slice_of(NULL, 0) : buf_slice(own)};
    for (size_t at = 0; at < ARRAY_COUNT(lists); at++)
        for (size_t i = 0; i < lost_parts_count(lists[at]); i++)
            if (acknowledged_has(core, lost_parts_at(lists[at], i)) == is_listed)
                lost_parts_append(&next, lost_parts_at(lists[at], i));
    lost_parts_sort(&next);
    buf_free(own);
    *own = next;
}

/* Returns true if the part `id`, which is not missing here, is no longer lost: an up-to-date
 * replica has it, or it is deleted. But a coded chunk can be lost although its shard is here. */
static bool has_ended(struct core *core, const struct lost_upkeep *upkeep, uint64_t id)
{
    uint32_t partition = lost_part_partition(id, view_ring_size(core));
    return partition < view_partition_count(core) && view_owner(core, partition, core->id) &&
           view_holds(core, partition) && !view_mute(core, partition) &&
           (partition < view_ring_size(core) || lost_parts_have(buf_slice(&upkeep->present), id));
}

static void list_ended(struct core *core, const struct lost_upkeep *upkeep,
                       const struct lost_findings *findings, struct buf *ret)
{
    struct slice list = acknowledged_list(core);
    if (!findings->is_complete || core->config.witness || view_oldest(core) != view_newest(core))
        return;
    for (size_t i = 0; i < lost_parts_count(list); i++) {
        uint64_t id = lost_parts_at(list, i);
        if (!lost_parts_have(findings->acknowledged, id) && has_ended(core, upkeep, id))
            lost_parts_append(ret, id);
    }
}

static bool needs_list(const struct core *core)
{
    const struct loss_list *recorded = losses_recorded(core);
    struct filler_status filler = filler_status(core);
    return acknowledged_list(core).size > 0 || filler.lost + filler.unavailable > 0 ||
           (acknowledged_age_ms(core) == UINT64_MAX && recorded != NULL &&
            recorded->last_number > 0);
}

void lost_upkeep_update(struct core *core, struct lost_upkeep *upkeep,
                        const struct lost_findings *findings,
                        void (*done)(struct core *core, bool has_changed))
{
    struct buf ended = {0};
    renew(core, &upkeep->reported, findings->reported, findings->is_complete, false);
    renew(core, &upkeep->present, findings->acknowledged, false, true);
    list_ended(core, upkeep, findings, &ended);
    bool has_change = findings->has_new || upkeep->reported.size + ended.size > 0;
    bool is_due = !acknowledged_is_busy(core) && (has_change || needs_list(core)) &&
                  acknowledged_age_ms(core) >= (has_change ? CHANGE_MS : REFRESH_MS);
    if (is_due)
        acknowledged_exchange(core, buf_slice(&upkeep->reported), buf_slice(&ended), done);
    buf_free(&ended);
}

bool lost_upkeep_is_waiting(const struct core *core, const struct lost_upkeep *upkeep)
{
    return upkeep->reported.size > 0 && lost_parts_count(acknowledged_list(core)) < LOST_PARTS_MAX;
}
