/* Keeps an incremental backup from recording a lost file as deleted after its loss has been
 * acknowledged. The chain then keeps that path as it last had it (stamp.is_kept).
 *
 * A lost name looks like a deleted one, but it is missing from the snapshots too. After a loss that
 * may have taken names, a path therefore counts as deleted only if a snapshot still has its file.
 *
 * Likewise, a file that has become older than its stamp counts as changed only if a snapshot still
 * has the stamped version. Otherwise it was *set back*, and is not copied until it is written. */
#ifndef TOYSTORE_FS_BACKUP_WRITE_LOST_PATH_RETENTION_H
#define TOYSTORE_FS_BACKUP_WRITE_LOST_PATH_RETENTION_H

#include "backup/write/files_to_archive.h"

/* Flags the indexed paths that are missing but may be lost, so that they and their directories are
 * not listed as deleted, and reports them. Does nothing if the scan had an error. `has_new_loss`: a
 * loss that was acknowledged since the last backup may have removed names. */
void kept_paths_mark(struct copier *copier, struct tree_scan *scan, bool has_new_loss);
/* Marks as ROW_LOST the files that data loss has reverted to an older version, reports them, and
 * records their present state in the index. `has_new_loss`: a loss that was acknowledged since the
 * last backup may have reverted files. */
void kept_paths_mark_set_back(struct copier *copier, struct tree_scan *scan, bool has_new_loss);

#endif
