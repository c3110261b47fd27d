/* See send_guard.h. Entries are paired by path, because the receiver's tree has no FILEIDs. */
#include "mirror/send/send_guard.h"

#include "client/loss_guard.h"
#include "mirror/bucket_io.h"
#include "mirror/cuts.h"
#include "fs/core/store/keys.h"

#include <stdlib.h>

uint32_t *pair_by_path(const struct tree *from, const struct tree *to)
{
    uint32_t *found = tree_new_table(from);
    found[TREE_TOP] = TREE_TOP;
    for (uint32_t i = 1; i < from->count; i++)
        found[i] = tree_child(to, found[from->entries[i].parent], from->entries[i].name);
    return found;
}

static void find_removals(const struct tree *theirs, const struct tree *old, const struct tree *new,
                          struct removals *removals)
{
    uint32_t *in_old = pair_by_path(theirs, old);
    uint32_t *in_new = pair_by_path(theirs, new);
    for (uint32_t i = 1; i < theirs->count; i++) {
        const struct tree_entry *before = in_old[i] != TREE_NONE ? &old->entries[in_old[i]] : NULL;
        bool is_directory = tree_is_directory(theirs, i);
        bool stays = in_new[i] != TREE_NONE && tree_is_directory(new, in_new[i]) == is_directory;
        if (stays && is_directory && before != NULL)
            stays = op_equal(&before->identity.file, &new->entries[in_new[i]].identity.file);
        if (stays)
            continue;
        char *path = tree_path(theirs, i, "");
        removals_add(removals, path,
                     !is_directory && (before == NULL || before->identity.has_record));
        free(path);
    }
    free(in_old);
    free(in_new);
}

void send_guard_require(const struct tree *theirs, const struct tree *old,
                        const struct scanned_tree *new)
{
    struct removals removals = {.directory = new->run->directory};
    for (uint32_t i = 0; i < old->count; i++)
        removals.has_buckets |= tree_is_bucket(old, i);
    find_removals(theirs, old, &new->tree, &removals);
    int status = loss_guard_check_removals(new->run->client, "mirror", &removals);
    removals_free(&removals);
    if (status == EXIT_DONE)
        return;
    cuts_release(new->run, CUT_SENDING); /* or it would be sent after the acknowledgement */
    run_exit(status);
}
