/* A *stamp* is the set of attributes by which an incremental backup detects a changed file.
 *
 * A file is unchanged if its whole stamp is equal; times are never compared for order, so wrong
 * clocks do no harm. A stamp must be taken before the file is read: a stamp that is too old only
 * makes the next backup copy the file again. */
#ifndef TOYSTORE_FS_BACKUP_WRITE_FILE_CHANGE_STAMP_H
#define TOYSTORE_FS_BACKUP_WRITE_FILE_CHANGE_STAMP_H

#include "base/base.h"

#include <sys/stat.h>

/* The attributes by which a backup detects a changed file. All zeros match no file and no file
 * type. */
struct stamp {
    uint64_t inode, size, links;
    int64_t ctime_ns, mtime_ns;
    uint32_t mode;
    uint32_t content_version; /* changes with each write, even if mtime and ctime do not */
    /* True if the path is missing but may be lost, so it is not listed as deleted
     * (lost_path_retention.h). */
    bool is_kept;
    /* True if data loss has reverted the file, so earlier archives have a newer version
     * (lost_path_retention.h). */
    bool is_set_back;
};

struct stamp stamp_of(const struct stat *attr, uint32_t content_version);
bool stamp_equal(const struct stamp *a, const struct stamp *b);
/* Returns true if both stamps are of directories, or neither is, so that restoring `now` does not
 * require deleting `before` first. Returns false if the kind of `before` is unknown. */
bool stamp_same_kind(const struct stamp *before, const struct stamp *now);

#endif
