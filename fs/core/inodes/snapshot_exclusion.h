/* snapshot_exclusion: directories whose new files are left out of automatic snapshots
 * (protocol/snapshots.md#transient-files).
 *
 * Such a directory has a hidden extended attribute, which its new subdirectories inherit. A regular
 * file that is created in it gets a transient FILEID (rules/snapshot_retention.h). Every entry
 * point reads a directory before it creates a file there, so the setting costs no request. */
#ifndef TOYSTORE_FS_CORE_INODES_SNAPSHOT_EXCLUSION_H
#define TOYSTORE_FS_CORE_INODES_SNAPSHOT_EXCLUSION_H

#include "fs/core/inodes/inode.h"

enum directory_snapshots {
    SNAPSHOTS_ALWAYS_ON,
    SNAPSHOTS_OFF,
    /* snapshots were off earlier, so the directory may still have files that they omit */
    SNAPSHOTS_ON_AGAIN,
    /* a mirror's staging directory: it may have files that snapshots omit, and entries move from it
     * to directories of either kind */
    SNAPSHOTS_STAGING
};

/* Returns the snapshot setting in the cached version of a directory. For NULL, snapshots are on. */
enum directory_snapshots transient_setting(const struct inode *directory);
/* Returns the change that stores a directory's snapshot setting, which must not be
 * SNAPSHOTS_ALWAYS_ON. */
struct change transient_change(enum directory_snapshots setting);
/* Returns true if this extended attribute is the snapshot setting SNAPSHOTS_ON_AGAIN, which has no
 * effect on an empty directory. */
bool transient_is_default(struct slice name, struct slice value);

/* Returns true if automatic snapshots omit the regular files that are created in the directory
 * now. */
bool transient_applies(const struct inode *directory);
/* Makes a new entry inherit the directory's exclusion from automatic snapshots: a file through its
 * FILEID, a subdirectory through its extended attributes. */
void transient_inherit(const struct inode *directory, struct toystore_attributes *attributes,
                       struct blob **xattrs);

/* Returns -EXDEV if, because of their snapshot settings, `entry` must not be renamed or linked from
 * one directory to the other, and otherwise 0. `entry` and `from` are NULL if they are not
 * known. */
int transient_check_move(const struct inode *entry, const struct inode *from,
                         const struct inode *to);

#endif
