/* toystore undelete: copies a tree from a snapshot to the same path in the present. */
#ifndef TOYSTORE_FS_CLIENT_TREES_UNDELETE_H
#define TOYSTORE_FS_CLIENT_TREES_UNDELETE_H

#include "client/client.h"
#include "wire/reports.h"

struct undelete_choice {
    const struct snapshot_info *snapshot; /* NULL if none has the path */
    const struct snapshot_info *newest;   /* with the path; unless chosen, it has only a part */
    /* Earlier ones with further names, which may have been deleted on purpose. Both are NULL if
     * none was found, and they are equal if one was found. */
    const struct snapshot_info *oldest_fuller, *newest_fuller;
    /* NULL, or an earlier one that could not be compared, and so may have further names. */
    const struct snapshot_info *unchecked;
};

/* Finds the newest snapshot in `report`, from snapshots_fetch(), that has all of `path`. Returns an
 * exit status. */
int undelete_choose_snapshot(struct store_client *client, const struct snapshots_report *report,
                             const char *path, struct undelete_choice *ret);

struct undeletion {
    const char *path; /* clean */
    uint64_t at_us;   /* of the snapshot, which must be held */
    /* The "moments" of snapshots_fetch(), or NULL. A file whose data is lost is taken from the
     * newest earlier one that can read it. */
    const struct snapshot_info_list *snapshots;
    bool has_made_top; /* the result: the first component of the path was missing too */
};

/* Restores the path, and any missing directories above it. Never overwrites a name. The remote must
 * show the present. Prints all failures, and returns an exit status. */
int undelete_tree(struct store_client *client, struct undeletion *undeletion);

#endif
