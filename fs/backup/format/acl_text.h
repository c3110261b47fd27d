/* Converts POSIX ACLs between the text in an archive and the binary form of store/acl.h. */
#ifndef TOYSTORE_FS_BACKUP_FORMAT_ACL_TEXT_H
#define TOYSTORE_FS_BACKUP_FORMAT_ACL_TEXT_H

#include "base/buf.h"

struct archive_entry;

/* Returns true if `name` is the extended attribute that holds a directory's default ACL. */
bool acl_is_default(const char *name);

/* Converts the ACL in the extended attribute `name` to text with numeric ids, such as
 * "user::rw-,user:12:r--,...", and appends it to `ret`. Returns false if the attribute is not a
 * valid ACL. */
bool acl_to_text(const char *name, struct slice value, struct buf *ret);

/* Appends to `ret` the archive entry's access or default ACL, as the binary value of the extended
 * attribute `name`; nothing if it has none. Users and groups without a numeric id are looked up on
 * this machine. -ENOENT: one of them is unknown, and was left out. */
int acl_of_entry(struct archive_entry *entry, const char *name, struct buf *ret);

#endif
