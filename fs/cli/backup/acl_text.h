/* Converts POSIX ACLs between the text in an archive and the binary form of store/acl.h. */
#ifndef TOYSTORE_CLI_BACKUP_ACL_TEXT_H
#define TOYSTORE_CLI_BACKUP_ACL_TEXT_H

#include "base/buf.h"

struct archive_entry;

/* `name` is always that of an extended attribute. */
bool acl_is_default(const char *name);

/* Appends "user::rw-,user:12:r--,..." with numeric ids. False: the attribute is not an ACL. */
bool acl_to_text(const char *name, struct slice value, struct buf *ret);

/* Appends the entry's ACL, or nothing if it has none. Users and groups without a numeric id are
 * looked up on this machine. -ENOENT: one of them is unknown, and was left out. */
int acl_of_entry(struct archive_entry *entry, const char *name, struct buf *ret);

#endif
