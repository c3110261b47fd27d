/* report_move: what moves in the layout, and who is on the way out: the part of "status" that a
 * progress bar is drawn from. From memory alone. */
#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "core/move/move.h"
#include "core/replica/tree.h"
#include "core/report/report.h"
#include "core/view/holders.h"
#include "core/view/view.h"

#include <stdlib.h>

#include "core/state/state.h"

static const char *name_of(const struct core *core, node_id id)
{
    const struct member *member = members_find(core, id);
    return member ? member->name : "";
}

/* Storing members of a live layout that do not answer. */
void report_absent(const struct core *core, struct arena *arena, struct status_report *status)
{
    const struct layout *live[] = {view_newest(core), view_oldest(core)};
    for (size_t at = 0; live[0] && at < (live[0] == live[1] ? 1 : 2); at++)
        for (size_t i = 0; i < live[at]->member_count; i++) {
            node_id id = live[at]->members[i].id;
            if (members_alive(core, id) || (at == 1 && layout_find(live[0], id)))
                continue;
            *REPORT_APPEND(arena, &status->absent) =
                members_find(core, id) ? name_of(core, id) : report_id(arena, id);
        }
    status->members_absent = known_u64(status->absent.count);
}

static void put_movement(const struct core *core, struct arena *arena, struct status_report *status,
                         const struct layout *newest, node_id id)
{
    uint64_t owned = 0, held = 0;
    for (uint32_t p = 0; p < layout_partition_count(newest); p++)
        if (layout_owns(newest, p, id)) {
            owned++;
            held += holder_holds(core, id, p);
        }
    if (held == owned)
        return;
    *REPORT_APPEND(arena, &status->movements) = (struct movement_info){.name = name_of(core, id),
                                                                       .id = report_id(arena, id),
                                                                       .partitions_taken = held,
                                                                       .partitions_owned = owned};
}

/* Lists the nodes outside the ring that may still have data, as far as this node has heard. */
static void put_former_members(const struct core *core, struct arena *arena,
                               struct status_report *status)
{
    size_t count = 0;
    node_id *ids = view_newest(core) != NULL ? view_everybody(core, &count) : NULL;
    status->former_members.is_known = true;
    for (size_t i = 0; i < count; i++)
        if (layout_find(view_newest(core), ids[i]) == NULL)
            *REPORT_APPEND(arena, &status->former_members) = report_id(arena, ids[i]);
    free(ids);
}

/* A client hears nothing of what others hold. */
void report_movements(struct core *core, struct arena *arena, struct status_report *status)
{
    const struct layout *newest = view_newest(core), *oldest = view_oldest(core);
    uint64_t to_give = 0;
    for (size_t i = 0; newest && core->config.storing && i < newest->member_count; i++)
        put_movement(core, arena, status, newest, newest->members[i].id);
    for (size_t i = 0; oldest && i < oldest->member_count; i++) {
        node_id id = oldest->members[i].id;
        if (layout_find(newest, id) && !move_unwanted(core, id))
            continue;
        struct leaver_info *leaver = REPORT_APPEND(arena, &status->leaving);
        const char *name = members_name(core, id);
        leaver->name = name != NULL ? name : "";
        leaver->id = report_id(arena, id);
        if (gone_is(core, id))
            leaver->removed = known_bool(true);
    }
    for (uint32_t p = 0; core->config.storing && p < view_partition_count(core); p++)
        to_give += view_owner(core, p, core->id) ? 0 : tree_key_count(core, p);
    status->keys_to_give = to_give;
    if (core->config.storing && protocol_allows(core, PROTOCOL_WITNESSES))
        put_former_members(core, arena, status);
    node_id lacking;
    struct slice key = move_give_wait(core, &lacking);
    if (to_give > 0 && key.size > 0)
        status->give_waits_for = known_text(arena_string(arena, key));
    if (to_give > 0 && key.size > 0 && members_find(core, lacking) != NULL)
        status->give_waits_on = known_text(members_find(core, lacking)->name);
}
