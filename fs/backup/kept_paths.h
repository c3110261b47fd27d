/* Keeps an incremental backup from recording a lost file as deleted after its loss has been
 * acknowledged. The chain then keeps that path as it last had it (stamp.is_kept).
 *
 * A lost name looks like a deleted one, but it is missing from the snapshots too. After a loss that
 * may have taken names, a path therefore counts as deleted only if a snapshot still has its file.
 *
 * Likewise, a file that has become older than its stamp counts as changed only if a snapshot still
 * has the stamped version. Otherwise it was *set back*, and is not copied until it is written. */
#ifndef TOYSTORE_FS_BACKUP_KEPT_PATHS_H
#define TOYSTORE_FS_BACKUP_KEPT_PATHS_H

#include "backup/copy.h"

/* Marks the paths of the index that the scan lacks and that may be lost, with their directories.
 * `has_new_loss`: a loss that was acknowledged since the index's backup may have taken names. Names
 * all kept paths with copy_note_lost(). Does nothing if the scan had an error. */
void kept_paths_mark(struct copier *copier, struct tree_scan *scan, bool has_new_loss);
/* Marks the entries that were set back as ROW_LOST, names them with copy_note_lost(), and gives
 * the index their present stamps. `has_new_loss`: a loss that was acknowledged since the index's
 * backup may have set files back. */
void kept_paths_mark_set_back(struct copier *copier, struct tree_scan *scan, bool has_new_loss);

#endif
