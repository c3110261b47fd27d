/* transient: directories whose new files are left out of automatic snapshots (PROTOCOL 12).
 *
 * Such a directory has a hidden extended attribute, which its new subdirectories inherit. A regular
 * file that is created in it gets a transient FILEID (rules/retention.h). Every entry point reads a
 * directory before it creates a file there, so the setting costs no request. */
#ifndef TOYSTORE_FS_INODES_TRANSIENT_H
#define TOYSTORE_FS_INODES_TRANSIENT_H

#include "fs/core/inodes/inode.h"

enum directory_snapshots {
    SNAPSHOTS_ALWAYS_ON,
    SNAPSHOTS_OFF,
    SNAPSHOTS_ON_AGAIN, /* it may still have transient files */
    SNAPSHOTS_STAGING   /* likewise; a mirror moves entries through it, to either kind */
};

/* The setting in the cached version of a directory. NULL is allowed, and has snapshots on. */
enum directory_snapshots transient_setting(const struct inode *directory);
/* The change of a directory that stores the setting, which must not be SNAPSHOTS_ALWAYS_ON. */
struct change transient_change(enum directory_snapshots setting);
/* Returns true if this extended attribute has no effect on a directory that is empty. */
bool transient_is_default(struct slice name, struct slice value);

/* Returns true if regular files that are created in the directory now are transient. */
bool transient_applies(const struct inode *directory);
/* Passes the directory's setting on to the FILEID or the extended attributes of a new entry. */
void transient_inherit(const struct inode *directory, struct toystore_attributes *attributes,
                       struct blob **xattrs);

/* Returns -EXDEV if `entry` must not be renamed or linked from one directory to the other, and
 * otherwise 0. `entry` and `from` are NULL if they are not known. */
int transient_check_move(const struct inode *entry, const struct inode *from,
                         const struct inode *to);

#endif
