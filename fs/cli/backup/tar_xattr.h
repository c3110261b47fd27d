/* archived: the extended attributes that an archive has of a file, whoever wrote it: GNU tar,
 * libarchive's programs, or toystore. */
#ifndef TOYSTORE_FS_ARCHIVED_H
#define TOYSTORE_FS_ARCHIVED_H

#include "base/base.h"

struct archive_entry;

/* Calls `set` for each, access lists too, until it returns an error; returns that. -ENOENT: an
 * access list names somebody who is not known here. */
int archived_xattrs(struct archive_entry *entry,
                    int (*set)(void *arg, const char *name, struct slice value), void *arg);

#endif
