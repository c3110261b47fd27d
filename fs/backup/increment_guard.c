/* See increment_guard.h. */
#include "backup/increment_guard.h"

#include "client/loss_guard.h"

#include <stdlib.h>

/* `now` is NULL if the path is missing. A stamp without a kind says nothing about the old entry. */
static bool is_removed(const struct stamp *before, const struct scan_entry *now)
{
    if (now == NULL || before->mode == 0 || now->mark == SCAN_LOST)
        return now == NULL && !before->is_kept;
    return !stamp_same_kind(before, &now->stamp) ||
           (S_ISDIR(before->mode) && before->inode != 0 && before->inode != now->stamp.inode);
}

int increment_guard_check(struct store_client *client, const char *directory,
                          const struct scan *scan, const struct index *index, bool has_buckets,
                          struct new_losses *ret)
{
    *ret = (struct new_losses){0};
    if (index->stamps.count == 0 || scan->errors > 0) /* no deletions are listed */
        return EXIT_DONE;
    struct removals removals = {.directory = directory, .has_buckets = has_buckets};
    struct map present = {0};
    for (size_t i = 0; i < scan->count; i++)
        if (scan->entries[i].mark != SCAN_VANISHED)
            map_put(&present, slice_str(scan->entries[i].path), &scan->entries[i]);
    MAP_EACH(known, &index->stamps)
    {
        const struct stamp *before = known->value;
        if (!is_removed(before, map_get(&present, map_key(known))))
            continue;
        char *path = base_string(map_key(known));
        removals_add(&removals, path, !S_ISDIR(before->mode) && before->links != 1);
        free(path);
    }
    int status = loss_guard_check_removals(client, "backup", &removals);
    if (status == EXIT_DONE && !removals_are_empty(&removals))
        status = loss_guard_check_acknowledged(client, "backup", index->last_loss, &removals,
                                               &ret->may_take_names);
    if (status == EXIT_DONE && has_buckets) /* no path tells which lists a loss has taken */
        status = loss_guard_check_acknowledged(
            client, "backup", index->last_loss,
            &(struct removals){.directory = "", .is_whole_copy = true}, &ret->may_take_versions);
    if (status == EXIT_DONE)
        status = loss_guard_check_outdated(client, "backup", index->last_loss, &ret->may_set_back);
    removals_free(&removals);
    map_free(&present);
    return status;
}
