/* abandoned_history_peers_loss: records a loss when a peer proves that this node was rolled back,
 * but its copy will never be merged, because it is from an abandoned history or was permanently
 * removed (protocol/abandoned-histories.md#peers-that-are-kept-out). Such a peer repeats its Hello,
 * so the node stores how far it has reported, in the same commit as the loss. */
#include "core/members/members.h"
#include "core/members/rollback_detection.h"
#include "core/view/abandoned_history_peers_priv.h"

#include <stdio.h>

void lineage_restore_unmerged(struct core *core, struct slice value)
{
    struct cursor cursor = cursor_of(value);
    uint64_t syncs;
    if (wire_get_U64(&cursor, &syncs))
        core->lineage->unmerged_syncs = syncs;
}

void lineage_record_unmerged(struct core *core, const char *name, struct node_progress remembered)
{
    if (!core->config.storing || !progress_is_unrecovered(core, remembered) ||
        remembered.syncs <= core->lineage->unmerged_syncs)
        return;
    struct batch batch = {.need = BATCH_ESSENTIAL};
    struct buf value = {0};
    core->lineage->unmerged_syncs = remembered.syncs;
    wire_put_U64(&value, remembered.syncs);
    batch_put_blob(&batch, TOYSTORE_META, slice_str(META_UNMERGED), buf_take(&value));
    core->hooks->unmerged(core, name, &batch);
    disk_commit(core, &batch, true, (struct resume){0});
}

void lineage_hear_removed(struct core *core, const struct rpc_greeting *greeting)
{
    const struct member *member = members_find(core, greeting->node);
    struct lineage_item said;
    char name[NAME_SIZE_MAX + 1];
    if (lineage_item_decode(greeting->lineage, &said) && said.name.size > 0)
        snprintf(name, sizeof name, "%.*s", (int)min_size(said.name.size, NAME_SIZE_MAX),
                 (const char *)said.name.data);
    else
        snprintf(name, sizeof name, "%s", member != NULL ? member->name : "a removed node");
    lineage_record_unmerged(core, name, greeting->remembered);
}
