/* The mount table, parsed from the text of /proc/self/mountinfo (proc(5)). No function here
 * accesses a mount point, so a hung mount cannot block the caller. */
#ifndef TOYSTORE_BASE_MOUNTINFO_H
#define TOYSTORE_BASE_MOUNTINFO_H

#include "base/base.h"

#include <stdio.h>

struct mount_entry {
    const char *id, *parent_id, *device;
    unsigned minor;    /* minor device number, parsed from `device` (MAJOR:MINOR) */
    const char *root;  /* directory of the file system that is mounted; "/" for all of it */
    const char *point; /* path of the mount point */
    const char *type, *source;
    const char *options, *superblock_options; /* comma-separated lists of options */
};

typedef void mount_entry_fn(void *arg, const struct mount_entry *mount);
/* Calls `each` for every well-formed line of a mountinfo file, and closes the file. The entry is
 * valid only during the call. Does nothing if `file` is NULL. */
void mountinfo_read(FILE *file, mount_entry_fn *each, void *arg);

struct mount_table {
    char *text; /* holds the strings of the entries */
    struct mount_entry *entries;
    size_t count;
};

/* Parses a copy of the mountinfo text into *ret. Returns false, and an empty table, if a line is
 * malformed. */
bool mount_table_parse(struct slice text, struct mount_table *ret);
void mount_table_free(struct mount_table *table);
/* Returns the mount that contains `path`, which is absolute and has no symbolic links, "." or "..".
 * A mount that another one hides is never returned. NULL if the table has none, as in a chroot. */
const struct mount_entry *mount_table_find(const struct mount_table *table, const char *path);
/* Returns the rest of `path` below the mount point: empty, or beginning with a slash. */
const char *mount_entry_rest(const struct mount_entry *mount, const char *path);
bool mount_entry_is_toystore(const struct mount_entry *mount); /* false if `mount` is NULL */

#endif
