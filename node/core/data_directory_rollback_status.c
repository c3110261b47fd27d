/* data_directory_rollback_status: see data_directory_rollback_status.h. */
#include "core/data_directory_rollback_status.h"

#include "core/core.h"
#include "core/members/members.h"
#include "core/members/rollback_detection.h"
#include "core/view/view.h"
#include "rules/partition_recovery_sources.h"

/* Returns true if a partition is recovering from a rollback. Unlike progress_is_behind(), this
 * stays true after a restart. */
static bool recovers_from_rollback(struct core *core)
{
    for (uint32_t i = 0; i < view_partition_count(core); i++)
        if (view_mute(core, i) && era_compare(view_partition(core, i)->voted, ERA_UNKNOWN) == 0)
            return true;
    return false;
}

static bool has_all_heads(const struct core *core)
{
    for (uint32_t i = 0; i < view_partition_count(core); i++)
        if (layout_owns(view_newest(core), i, core->id) && !view_holds(core, i))
            return false;
    return true;
}

static bool all_have_answered(const struct core *core, const struct layout *layout)
{
    for (size_t i = 0; i < layout->member_count; i++) {
        node_id id = layout->members[i].id;
        if (id != core->id && !layout->members[i].gone && !gone_is(core, id) &&
            !progress_is_compared(core, id))
            return false;
    }
    return true;
}

enum index_standing index_standing(struct core *core)
{
    if (!core->started || view_newest(core) == NULL)
        return INDEX_UNCONFIRMED;
    if (view_any_recovering(core))
        return recovers_from_rollback(core) ? INDEX_SET_BACK : INDEX_UNCONFIRMED;
    /* A node outside the ring gets no heads back, but may have had bodies to hand over. */
    if (!core_is_replicated(core) || layout_find(view_newest(core), core->id) == NULL)
        return INDEX_ALONE;
    if (progress_is_behind(core))
        return has_all_heads(core) ? INDEX_RECOVERED : INDEX_UNCONFIRMED;
    return all_have_answered(core, view_oldest(core)) && all_have_answered(core, view_newest(core))
               ? INDEX_CONFIRMED
               : INDEX_UNCONFIRMED;
}
