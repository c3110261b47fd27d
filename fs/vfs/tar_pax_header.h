/* Writes the headers of a tar archive in the pax interchange format of POSIX.1-2001. Extended
 * attributes, ACLs and holes, which POSIX lacks, use the keywords of GNU tar.
 *
 * A name in a record must be UTF-8, or bsdtar fails. POSIX lifts that rule with hdrcharset=BINARY,
 * but GNU tar warns about that keyword. Other names therefore stay out of the records: they are in
 * the member's header, or in one of GNU tar's headers for long names. */
#ifndef TOYSTORE_FS_VFS_TAR_PAX_HEADER_H
#define TOYSTORE_FS_VFS_TAR_PAX_HEADER_H

#include "base/buf.h"

#include <sys/stat.h>

enum { PAX_BLOCK = 512 };
/* File names of this writer's pax extended headers and global headers. Other writers put the
 * member's name into an extended header. */
#define PAX_HEADER_NAME "PaxHeaders/entry"
#define PAX_GLOBAL_NAME "PaxHeaders/global"

/* A range of data in a sparse file. */
struct pax_piece {
    uint64_t offset, size;
};

/* A member of the archive. All pointers are borrowed. */
struct pax_entry {
    const char *path;
    const char *target; /* target of a symbolic link or, if `linked` is set, of a hard link */
    bool linked;
    struct stat attr;
    /* Data ranges of a sparse file; NULL if the file has no holes. */
    const struct pax_piece *pieces;
    size_t piece_count;
    struct buf records; /* extra pax records, from pax_xattr(), pax_acl() and pax_comment() */
};

/* Appends the pax record of an extended attribute. The function escapes `name`. */
void pax_xattr(struct buf *records, const char *name, struct slice value);
/* Appends an ACL as text, which GNU tar needs in addition to its extended attribute. */
void pax_acl(struct buf *records, bool is_default, struct slice text);
/* Appends a comment, the only record that every reader ignores without a warning. */
void pax_comment(struct buf *records, struct slice text);

/* Appends a global header with a comment. */
void pax_global_comment(struct buf *out, struct slice text);
/* Appends the headers of an archive member. The caller then writes the data of the file, or of all
 * data ranges of a sparse one, and pads it with zeros to a multiple of PAX_BLOCK. */
void pax_begin(struct buf *out, const struct pax_entry *entry);

#endif
