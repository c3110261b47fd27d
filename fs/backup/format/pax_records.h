/* Reads the records of pax extended headers that libarchive gets wrong or leaves out.
 *
 * libarchive adds the fraction of a time before 1970 instead of subtracting it, ignores global
 * headers, and since 3.7.5 drops extended attributes whose names exceed 128 bytes. Version 3.8
 * also loses the mode of a member that has an ACL. */
#ifndef TOYSTORE_FS_BACKUP_FORMAT_PAX_RECORDS_H
#define TOYSTORE_FS_BACKUP_FORMAT_PAX_RECORDS_H

#include "vfs/vfs.h"

/* Values that override the ustar header. `set` has VFS_SET_UID, _GID, _ATIME and _MTIME bits. */
struct pax_overrides {
    unsigned set;
    uint32_t uid, gid;
    struct timespec atime, mtime;
};

struct pax_records {
    struct pax_overrides overrides;
    /* The member's extended attributes; the array owns the names and values. */
    struct vfs_xattr *xattrs;
    size_t xattr_count;
    struct slice comment; /* the pax comment, borrowed from the headers; may be empty */
    bool by_toystore, has_mode;
    mode_t mode; /* the permission bits of the ustar header */
};

/* Parses the times, ids, mode and extended attributes of one member into *ret. `headers` holds all
 * blocks of the member that precede its data. `global` carries the global headers from one member
 * to the next. Returns false if a record is malformed. The caller owns ret->xattrs in either
 * case. */
bool pax_records_read(struct slice headers, struct pax_overrides *global, struct pax_records *ret);
/* Returns the comment in the records that follow the first block of `blocks`, without checking that
 * block. It is borrowed from `blocks`, and empty if there is none. */
struct slice pax_records_first_comment(struct slice blocks);

#endif
