/* conflicts: shows the siblings (conflicting versions) of a name, either as files beside that name
 * or below .toystore/conflicts. */
#ifndef TOYSTORE_FS_LISTING_CONFLICTS_H
#define TOYSTORE_FS_LISTING_CONFLICTS_H

#include "listing/readdir.h"

/* ---- listing/resolve.c ---- */
enum sibling_action { SIBLING_REMOVE, SIBLING_TAKE };
/* Removes a sibling, or with SIBLING_TAKE makes it the version that the name shows. `key` is the
 * sibling's name, in either form. Never calls `done` synchronously. Fails with -ENOENT if the
 * sibling no longer exists. */
void sibling_resolve(struct fs *fs, struct slice key, const struct toystore_op *sibling,
                     enum sibling_action action, void (*done)(void *arg, int error), void *arg);

/* ---- listing/conflicts.c: .toystore/conflicts/PATH ---- */
/* Looks up `name` in a directory below .toystore/conflicts. A directory, or a file that has
 * siblings, appears as a directory; a sibling appears as a file. */
void conflicts_lookup(struct fs *fs, struct inode *parent, const char *name, fs_done_fn *done,
                      void *arg);
/* Fills `dir` with all entries of a directory below .toystore/conflicts, then calls `done`. The
 * handle may have been closed by then. */
void conflicts_list(struct dir *dir, void (*done)(void *arg, int error), void *arg);
/* Adds to the listing in `dir` an entry for each sibling of the listed names, then calls `done` (-o
 * conflicts=show). */
void conflicts_show(struct dir *dir, void (*done)(void *arg, int error), void *arg);

#endif
