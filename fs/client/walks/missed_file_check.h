/* missed_file_check: finds the files that a copy of the current files has missed because they were
 * renamed.
 *
 * A walk misses a file that moves from the part of the tree that it has yet to list into the part
 * that it has listed. A *census* is a list of a tree's files and directories that lacks none which
 * stays in the tree, however it moves. A file is missing from a copy if a census before the copy
 * and one after it both have the file, and the copy does not. Files that are created or deleted
 * meanwhile are thus no failure.
 *
 *     census_take(&census, io, top);
 *     ... copy the tree, and call census_note_copied() for each entry ...
 *     failures += census_report_missed(&census);
 *     census_free(&census);
 *
 * A census of a quiet tree lists all names twice. Its tables are in spill_space(). */
#ifndef TOYSTORE_FS_CLIENT_WALKS_MISSED_FILE_CHECK_H
#define TOYSTORE_FS_CLIENT_WALKS_MISSED_FILE_CHECK_H

#include "base/scratch_map.h"
#include "client/files/blocking_store_io.h"

/* A list of all files and directories of a changing tree. The fields are private. A zeroed census
 * can be freed. */
struct census {
    struct store_io *io;
    struct vfs_node *top;
    struct scratch_map objects; /* inode number -> state of each file and directory found */
    uint64_t uncopied;          /* number of files and directories not yet noted as copied */
    char *doubt_path;           /* a directory whose files may not all have been found, or NULL */
    char *doubt_cause;
};

/* Lists into *ret all current files below the directory `top`, even those being renamed. `top` must
 * outlive *ret. Blocks for at least directory_time_lag_ms. Prints nothing. */
void census_take(struct census *ret, struct store_io *io, struct vfs_node *top);
/* Notes that the copy has the source's file or directory with this st_ino. Does not block on the
 * store, so a callback may call it. */
void census_note_copied(struct census *census, uint64_t inode);
/* Prints each file that the copy lacks although it has stayed in the tree, with its path below
 * `top`. If that cannot be determined, prints where files may be missing. Returns the number of
 * these failures, which is not 0 if the store or the scratch space has failed. Lists the tree again
 * only if the copy lacks a file or directory that census_take() found. */
unsigned census_report_missed(struct census *census);
void census_free(struct census *census);

#endif
