/* Keeps an incremental backup from listing lost files as deleted; see data_loss_guard.h. */
#include "backup/write/data_loss_guard.h"

#include "client/losses/backup_mirror_loss_guard.h"

/* Returns true if an indexed path is gone, or is now another file type or another directory. An
 * index entry with mode 0 has no known type, so it never counts as replaced. */
static bool is_removed(const struct row *row)
{
    const struct stamp *before = &row->known;
    if (!row_is_present(row) || before->mode == 0 || row->mark == ROW_LOST)
        return !row_is_present(row) && !before->is_kept;
    return !stamp_same_kind(before, &row->seen) ||
           (S_ISDIR(before->mode) && before->inode != 0 && before->inode != row->seen.inode);
}

int increment_guard_check(struct store_client *client, const char *directory,
                          const struct tree_scan *scan, uint64_t last_loss, bool has_buckets,
                          struct new_losses *ret)
{
    *ret = (struct new_losses){0};
    if (scan->known_count == 0 || scan->errors > 0) /* no deletions are listed */
        return EXIT_DONE;
    struct removals removals = {.directory = directory, .has_buckets = has_buckets};
    for (struct row_cursor at = {.rows = scan->rows};
         scan->replaced_count > 0 && row_cursor_next(&at);)
        if (at.row->is_known && is_removed(at.row))
            removals_add(&removals, at.path,
                         !S_ISDIR(at.row->known.mode) && at.row->known.links != 1);
    int status = loss_guard_check_removals(client, "backup", &removals);
    if (status == EXIT_DONE && !removals_are_empty(&removals))
        status = loss_guard_check_acknowledged(client, "backup", last_loss, &removals,
                                               &ret->may_take_names);
    if (status == EXIT_DONE && has_buckets) /* no path tells which lists a loss has taken */
        status = loss_guard_check_acknowledged(
            client, "backup", last_loss, &(struct removals){.directory = "", .is_whole_copy = true},
            &ret->may_take_versions);
    if (status == EXIT_DONE)
        status = loss_guard_check_outdated(client, "backup", last_loss, &ret->may_set_back);
    removals_free(&removals);
    return status;
}
