/* Compares a scan with the index: what must be copied, and what must be deleted on restore.
 *
 * The functions that select deletions remove them from the index, add them to a deletion list
 * (format.h), and select nothing if the scan had an error. */
#ifndef TOYSTORE_FS_BACKUP_WRITE_CHANGE_DETECTION_H
#define TOYSTORE_FS_BACKUP_WRITE_CHANGE_DETECTION_H

#include "backup/path_sorter.h"
#include "backup/write/tree_scan.h"

enum changes_scope {
    CHANGES_MISSING,   /* every indexed path that is gone, or now has another file type */
    CHANGES_IN_THE_WAY /* only paths that now have another file type, and all below them */
};

/* Finds the indexed paths within `scope` that a restore must delete before it extracts the copies.
 * Moves them from the index to `list`, and marks their closest entries in the scan as changed. */
void changes_select_deleted(struct tree_scan *scan, enum changes_scope scope,
                            struct path_sorter *list);
/* Marks as ROW_CHANGED the entries that differ from the index, and those that restoring them
 * needs: the other hard links of a file, and the directories above it. */
void changes_mark(struct tree_scan *scan);
/* Moves from the index to the deletion list `list` the old names of files that the index now has
 * under a new name. Call this after the copies. A path that has merely vanished stays, because it
 * may have moved to where the scan did not see it. */
void changes_select_renamed(struct tree_scan *scan, struct path_sorter *list);

#endif
