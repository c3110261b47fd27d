/* hint_report: whom the hints of this node wait for, how many, and since when; from memory alone.
 * The oldest is the one that came when nothing waited for its owner: while others go and come
 * behind it, it may be delivered already. */
#include "core/members/members.h"
#include "core/replica/hint.h"
#include "core/replica/hint_priv.h"
#include "core/rpc/rpc.h"
#include "wire/reports.h"

void hints_report(const struct core *core, struct arena *arena, struct status_report *status)
{
    for (size_t i = 0; i < core->hints->owner_count; i++) {
        const struct hint_owner *owner = core->hints->owners[i];
        const struct member *member = members_find(core, owner->id);
        if (owner->keys.count == 0)
            continue;
        struct hint_queue_info *queue = REPORT_APPEND(arena, &status->hints_for);
        queue->name = member ? member->name : "";
        queue->id = report_id(arena, owner->id);
        queue->reachable = rpc_reachable(core, owner->id);
        queue->hints = owner->keys.count;
        if (owner->since_us > 0)
            queue->oldest_s = known_i64((core->wall_us - owner->since_us) / 1000000);
    }
}
