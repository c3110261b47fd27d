/* trash: the hidden directory into which whole trees are moved for removal
 * (protocol/trees.md#removal).
 *
 * No mount reaches the trash itself, so copies are also built there. A process that works inside a
 * removed tree could still move a subdirectory out, and a command can publish its copy. Each
 * subdirectory therefore gets FLAG_IN_TRASH before its entries are deleted, and a directory with
 * that flag cannot be renamed. */
#ifndef TOYSTORE_FS_ENTRIES_TRASH_H
#define TOYSTORE_FS_ENTRIES_TRASH_H

#include "fs/core/store/fs_priv.h"

#include "rules/hidden_bucket_dirs.h"

#define TRASH_NAME    "trash" /* name of the trash directory in HIDDEN_ROOT */
#define KEY_TRASH     HIDDEN_ROOT "/" TRASH_NAME
#define FLAG_IN_TRASH (1U << 31)

static inline bool key_is_trash(struct slice key)
{
    return slice_equal(key, slice_str(KEY_TRASH));
}

static inline bool seen_is_in_trash(const struct seen *seen)
{
    return seen->kind == TOYSTORE_DIRECTORY && (seen->attributes.flags & FLAG_IN_TRASH) != 0;
}

#endif
