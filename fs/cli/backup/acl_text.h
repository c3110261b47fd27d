/* acl_text: access control lists in archives, where they are text, and as the kernel and the file
 * layer have them (store/acl.h). */
#ifndef TOYSTORE_FS_ACL_TEXT_H
#define TOYSTORE_FS_ACL_TEXT_H

#include "base/buf.h"

struct archive_entry;

bool acl_is_default(const char *name); /* of the attribute */

/* "user::rw-,user:12:r--,...": users and groups by number. False: the attribute is no list. */
bool acl_to_text(const char *name, struct slice value, struct buf *ret);

/* The list of that name which an archive has of a file; users and groups of this machine count
 * where it has no number. 0: *ret has it, or nothing where there is none; -ENOENT: a user or a
 * group is not known here. */
int acl_of_entry(struct archive_entry *entry, const char *name, struct buf *ret);

#endif
