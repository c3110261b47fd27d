/* Finds the files of the last received snapshot (the *cut*) that the receiver's cluster has lost.
 *
 * Listings and versions do not show that a file's data is gone, so the cluster's record of losses
 * (protocol/losses.md#recording-a-loss) says where to look, and reading decides. NOTE_LOSSES has
 * the number of the last loss that is *settled*: the cut has no unreadable file because of it.
 * Acknowledging a loss does not settle it. If the record does not lead to the files, all files are
 * read. */
#ifndef TOYSTORE_FS_MIRROR_RECEIVE_LOST_FILE_CHECK_H
#define TOYSTORE_FS_MIRROR_RECEIVE_LOST_FILE_CHECK_H

#include "base/buf.h"
#include "mirror/open_scanned_trees.h"

enum suspicion { SUSPECT_NOTHING, SUSPECT_PATHS, SUSPECT_EVERYTHING };

/* The mirrored files that data loss on the receiver may have affected, and that need a check. */
struct suspects {
    enum suspicion scope;
    struct buf paths; /* with SUSPECT_PATHS: NUL-terminated paths within the mirrored directory */
    uint64_t last_loss;
};

/* Finds the mirrored files that the receiver may have lost, from the cluster's record of data
 * losses. Exits if that record is unreadable. The caller frees ret->paths. */
void suspects_fetch(const struct run *run, struct suspects *ret);
/* Records durably that later runs need not check these data losses again, and empties *suspects. */
void suspects_settle(const struct run *run, struct suspects *suspects);
/* Makes the next run read all mirrored files, after data loss that may not have been recorded. */
void suspects_add_everything(const struct run *run);

/* Reads the regular files in `files`, and appends to `ret` those that are unreadable although the
 * cluster answers. `scanned` must have been opened with DAMAGE_HIDES, so that such a file is not
 * fatal. */
void lost_select(struct scanned_tree *scanned, const struct entry_list *files,
                 struct entry_list *ret);
/* Reads the suspected files of the receiver's snapshot `base`, and lists and prints the lost ones.
 * Removes the staging directory if that has a lost file. The caller frees *ret. */
void lost_find(struct scanned_tree *base, const struct suspects *suspects, struct entry_list *ret);
/* Reports the unreadable files that the scan of the receiver's snapshot `base` has omitted, and
 * removes from the live directory those that are still unreadable. They would otherwise count as
 * local changes. */
void lost_remove_names(struct scanned_tree *base);
/* Before a failover, records a data loss if the receiver's snapshot `base` may lack files. No run
 * can then delete the former source's copies until the loss is acknowledged
 * (backup_mirror_loss_guard.h). */
void lost_guard_former_source(const struct scanned_tree *base, const struct suspects *suspects);
/* Prints that the receiver has lost this file, and the consequences. */
void lost_report(const struct scanned_tree *base, uint32_t entry);

#endif
