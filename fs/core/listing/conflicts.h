/* conflicts: shows the *siblings* (conflicting versions) of a name, as files beside that name and
 * in the virtual directory .toystore/conflicts. */
#ifndef TOYSTORE_FS_LISTING_CONFLICTS_H
#define TOYSTORE_FS_LISTING_CONFLICTS_H

#include "fs/core/listing/readdir.h"

/* ---- listing/resolve.c ---- */
enum sibling_action { SIBLING_REMOVE, SIBLING_TAKE };
/* Removes a sibling, or with SIBLING_TAKE makes it the version that the name shows. `key` is the
 * sibling's name, in either form. Fails with -ENOENT if the sibling no longer exists. Never calls
 * `done` before returning. */
void sibling_resolve(struct fs *fs, struct slice key, const struct toystore_op *sibling,
                     enum sibling_action action, void (*done)(void *arg, int error), void *arg);

/* ---- listing/conflicts.c: .toystore/conflicts/PATH ---- */
/* Looks up `name` below .toystore/conflicts. Directories and files with siblings (conflicting
 * versions) appear as directories, and each sibling as an entry in its file's directory. */
void conflicts_lookup(struct fs *fs, struct inode *parent, const char *name, fs_done_fn *done,
                      void *arg);
/* Fills `dir` with the complete listing of a directory below .toystore/conflicts, and then calls
 * `done`. The handle may have been closed by then. */
void conflicts_list(struct dir *dir, void (*done)(void *arg, int error), void *arg);
/* Adds an entry to the listing in `dir` for each sibling (conflicting version) of a listed name.
 * For -o conflicts=show. */
void conflicts_show(struct dir *dir, void (*done)(void *arg, int error), void *arg);

#endif
