/* pax: the headers of a tar archive, as POSIX.1-2001 has them ("pax Interchange Format"), with the
 * keywords of GNU tar for what POSIX lacks: attributes, access lists, holes. Names are bytes: no
 * keyword names a character set, since GNU tar knows none. */
#ifndef TOYSTORE_FS_TRANSFER_PAX_H
#define TOYSTORE_FS_TRANSFER_PAX_H

#include "base/buf.h"

#include <sys/stat.h>

enum { PAX_BLOCK = 512 };
/* The name of every extended header. Other writers put the name of the member there. */
#define PAX_HEADER_NAME "PaxHeaders/entry"

/* Bytes of a file that are stored; holes are between them. */
struct pax_piece {
    uint64_t offset, size;
};

/* All is borrowed. */
struct pax_entry {
    const char *path;
    const char *target; /* of a symlink; or the first name of this file, and `linked` */
    bool linked;
    struct stat attr;
    const struct pax_piece *pieces; /* of a file with holes; NULL: it has none */
    size_t piece_count;
    struct buf records; /* by pax_xattr */
};

/* An extended attribute, by the name that it has in the file system. */
void pax_xattr(struct buf *records, const char *name, struct slice value);
/* An access list as the text that GNU tar wants, beside the attribute. */
void pax_acl(struct buf *records, bool is_default, struct slice text);

/* Appends all that stands before the content: this is the bytes of all pieces, or of the file, and
 * zeros up to a whole block. */
void pax_begin(struct buf *out, const struct pax_entry *entry);

#endif
