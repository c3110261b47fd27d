/* stale_dir_name: keeps programs from emptying a directory through a second name.
 *
 * If two histories have renamed one directory, it has both names until the merging node has deleted
 * one (protocol/forks.md#stale-names). That node may be slow, or down. The name that is not in the
 * location record is *stale*, and `rm -r` of it would delete the entries that the other name
 * shows. */
#ifndef TOYSTORE_FS_CORE_ENTRIES_STALE_DIR_NAME_H
#define TOYSTORE_FS_CORE_ENTRIES_STALE_DIR_NAME_H

#include "fs/core/store/fs_priv.h"

/* Returns true if a rename or a recreation has given the directory `seen` its name, so that this
 * may be a stale second name. */
static inline bool stale_name_is_possible(const struct seen *seen)
{
    return seen->kind == TOYSTORE_DIRECTORY &&
           (seen->attributes.flags & (FLAG_RENAMED | TOYSTORE_FLAG_PREFIX)) != 0;
}

/* Deletes `key` if it is a stale second name of the directory `file`, left by the merge of two
 * diverged histories that had each renamed it. Calls `done` once: with 0 if the name is valid, with
 * -ENOENT if it is stale, or with another error if that is unknown. */
void stale_name_check(struct fs *fs, struct slice key, const struct toystore_op *file,
                      void (*done)(void *arg, int error), void *arg);

#endif
