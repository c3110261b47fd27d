/* Compares two snapshots of the source, and works out the plan for the receiver.
 *
 * Objects are paired by FILEID, so a rename of any kind costs one record. A pair with equal
 * versions is not read. A file whose contents have changed is created anew, with its old version as
 * the basis; so is a file that has replaced another under the same name. */
#ifndef TOYSTORE_FS_MIRROR_SEND_DIFF_H
#define TOYSTORE_FS_MIRROR_SEND_DIFF_H

#include "mirror/format/plan.h"
#include "mirror/scanned_tree.h"

struct diff {
    struct plan_item *items; /* for each entry of the new tree */
    uint32_t *bases;         /* likewise: the entry of the old tree that is its basis */
    struct arena arena;      /* the items borrow from it */
};

/* Compares `new` with `old`. `theirs` is the receiver's copy of old->tree, to which the items
 * refer. Where that copy differs, files are sent whole. `kept` is from send_kept_apply(). The
 * caller frees *ret. */
void diff_compute(struct scanned_tree *old, struct scanned_tree *new, const struct tree *theirs,
                  const uint32_t *kept, struct diff *ret);
void diff_free(struct diff *diff);

/* ---- the steps of diff_compute() that need no receiver ---- */

/* Returns, for each primary of `new`, the primary of `old` that it continues, or TREE_NONE. The
 * caller frees the array. */
uint32_t *diff_pair(const struct tree *old, const struct tree *new);

struct diff_finding {
    bool contents_differ; /* or the target of a symbolic link */
    bool xattrs_differ;
    struct slice xattrs; /* the new ones; see plan_xattrs_encode() */
};

/* Reads olds->items[i] and news->items[i], which are of one kind, and returns a finding for each i.
 * The caller frees the array, which borrows from `arena`. */
struct diff_finding *diff_read_pairs(struct scanned_tree *old_files, const struct entry_list *olds,
                                     struct scanned_tree *new_files, const struct entry_list *news,
                                     struct arena *arena);

#endif
