/* Files of the receiver's last cut that its cluster has lost.
 *
 * Listings and versions do not show that a file's data is gone, so the cluster's record of losses
 * (PROTOCOL 18) says where to look, and reading decides. NOTE_LOSSES has the number of the last
 * loss that is *settled*: the cut has no unreadable file because of it. Acknowledging a loss does
 * not settle it. If the record does not lead to the files, all files are read. */
#ifndef TOYSTORE_FS_MIRROR_RECEIVE_LOST_H
#define TOYSTORE_FS_MIRROR_RECEIVE_LOST_H

#include "base/buf.h"
#include "mirror/trees.h"

enum suspicion { SUSPECT_NOTHING, SUSPECT_PATHS, SUSPECT_EVERYTHING };

/* What the unsettled losses may have taken from the mirrored directory. */
struct suspects {
    enum suspicion scope;
    struct buf paths; /* SUSPECT_PATHS: relative to the directory; each ends with a NUL */
    uint64_t last_loss;
};

/* Reads the record of losses, and stops the run if it cannot. The caller frees ret->paths. */
void suspects_fetch(const struct run *run, struct suspects *ret);
/* Records durably that these losses are settled, and empties *suspects. */
void suspects_settle(const struct run *run, struct suspects *suspects);
/* Makes the next run read all files, after a loss that the record may not have. */
void suspects_add_everything(const struct run *run);

/* Reads these regular files of a scanned tree with DAMAGE_HIDES, and appends those that cannot be
 * read although the cluster answers. */
void lost_select(struct scanned_tree *scanned, const struct entry_list *files,
                 struct entry_list *ret);
/* Lists and reports the primaries of the lost files of the cut `base`. Removes the staging
 * directory if that has a lost file. The caller frees *ret. */
void lost_find(struct scanned_tree *base, const struct suspects *suspects, struct entry_list *ret);
/* Reports the files of base->corrupt, and removes those that are still unreadable. The cut does not
 * list them, so they would count as local changes. */
void lost_remove_names(struct scanned_tree *base);
/* Call this before a promotion. If the cut `base` may lack files, records a loss without paths. No
 * run can then delete the former source's copies until that is acknowledged (loss_guard.h). */
void lost_guard_former_source(const struct scanned_tree *base, const struct suspects *suspects);
/* Prints that the receiver has lost this file, and what follows from that. */
void lost_report(const struct scanned_tree *base, uint32_t entry);

#endif
