/* conflicts: names with siblings: as files beside the name, and as a directory of all. */
#ifndef TOYSTORE_FS_LISTING_CONFLICTS_H
#define TOYSTORE_FS_LISTING_CONFLICTS_H

#include "fs/core/listing/readdir.h"

/* ---- listing/resolve.c: `key` is a sibling's name, of either form; `done` never comes from inside
 * ---- */
enum sibling_action { SIBLING_REMOVE, SIBLING_TAKE };
/* Removes a sibling, or with SIBLING_TAKE makes it the version that the name shows. Fails with
 * -ENOENT if the sibling no longer exists. */
void sibling_resolve(struct fs *fs, struct slice key, const struct toystore_op *sibling,
                     enum sibling_action action, void (*done)(void *arg, int error), void *arg);

/* ---- listing/conflicts.c: .toystore/conflicts/PATH ---- */
/* A name in it: a directory, or a file that has siblings, as directories; a sibling. */
void conflicts_lookup(struct fs *fs, struct inode *parent, const char *name, fs_done_fn *done,
                      void *arg);
/* Fills `dir` with all of it; `done` when it is there. The handle may be gone by then. */
void conflicts_list(struct dir *dir, void (*done)(void *arg, int error), void *arg);
/* Adds the siblings of the names that were listed, under their own (-o conflicts=show). */
void conflicts_show(struct dir *dir, void (*done)(void *arg, int error), void *arg);

#endif
