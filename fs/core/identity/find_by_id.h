/* find_by_id: finds the current name of a file or directory, given its FILEID and an old name. */
#ifndef TOYSTORE_FS_IDENTITY_FIND_BY_ID_H
#define TOYSTORE_FS_IDENTITY_FIND_BY_ID_H

#include "fs/core/entries/dentry_read.h"

/* Receives the result of find_by_id(). `key` is a current name and `seen` its entry; both are
 * borrowed. If `key` is empty, the file's remaining names are in link buckets, and `seen` is its
 * file record. Errors: -ENOENT if no name is left; -EBUSY if the file is renamed faster than the
 * search can follow. */
typedef void find_by_id_done_fn(void *arg, int error, struct slice key, const struct seen *seen);

enum {
    FIND_BRIEF = 1,       /* read entries with dentry_stat() instead of dentry_read() */
    FIND_IN_DIRECTORY = 2 /* for an inline file: as a last resort, list the directory of `key` */
};

/* Searches for the current name of `file`, starting at its old name `key` unless that is empty, and
 * passes the result to `done`. `how` is a set of FIND_ flags. */
void find_by_id(struct fs *fs, const struct toystore_op *file, struct slice key, unsigned how,
                find_by_id_done_fn *done, void *arg);

#endif
