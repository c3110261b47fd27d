/* Refuses to mirror deletions that may be data losses; see data_loss_guard.h. Entries are paired by
 * path, because the receiver's tree has no FILEIDs. */
#include "mirror/send/data_loss_guard.h"

#include "client/losses/backup_mirror_loss_guard.h"
#include "fs/core/store/keys.h"
#include "mirror/mirror_snapshots.h"
#include "tree/tree_entry_matching.h"

#include <stdlib.h>

/* Frees `removals`. If they may include lost files, releases the new snapshot and exits. */
static void require_no_loss(const struct run *run, struct removals *removals)
{
    int status = loss_guard_check_removals(run->client, "mirror", removals);
    removals_free(removals);
    if (status == EXIT_DONE)
        return;
    cuts_release(run, CUT_SENDING); /* or it would be sent after the acknowledgement */
    run_exit(status);
}

/* Returns true if `name` of the receiver's tree stays. `before` and `after` are the entries with
 * its path in the source's trees, or TREE_NONE. */
static bool stays(struct tree_entry name, const struct tree *old, uint32_t before,
                  const struct tree *new, uint32_t after)
{
    if (after == TREE_NONE || tree_is_directory(new, after) != S_ISDIR(name.attr.mode))
        return false;
    if (!S_ISDIR(name.attr.mode) || before == TREE_NONE)
        return true;
    struct vfs_identity then = tree_get(old, before).identity, now = tree_get(new, after).identity;
    return op_equal(&then.file, &now.file);
}

void send_guard_require(const struct tree *theirs, const struct tree *old,
                        const struct scanned_tree *new)
{
    struct removals removals = {.directory = new->directory,
                                .has_buckets = entry_list_count(&old->buckets) > 0};
    struct entry_map in_old = pair_by_path(theirs, old), in_new = pair_by_path(theirs, &new->tree);
    for (uint32_t i = 1; i < theirs->count; i++) {
        struct tree_entry name = tree_get(theirs, i);
        uint32_t before = entry_map_get(&in_old, i);
        if (stays(name, old, before, &new->tree, entry_map_get(&in_new, i)))
            continue;
        char *path = tree_path(theirs, i, "");
        removals_add(&removals, path,
                     !S_ISDIR(name.attr.mode) &&
                         (before == TREE_NONE || tree_get(old, before).identity.has_record));
        free(path);
    }
    require_no_loss(run_of(new), &removals);
    entry_map_free(&in_old);
    entry_map_free(&in_new);
}
