/* The origin of a large file (vfs/vfs_fingerprint.h) in an archive, where it is a comment in the
 * file's extended header. With it, the restored file keeps its ETag in S3. Pure. */
#ifndef TOYSTORE_FS_BACKUP_ORIGIN_H
#define TOYSTORE_FS_BACKUP_ORIGIN_H

#include "base/buf.h"

/* Appends the pax record of `origin`, unless that is 0. */
void origin_record(uint64_t origin, struct buf *records);
/* Returns the origin that a member's comment has; 0 for any other comment. */
uint64_t origin_decode(struct slice comment);

#endif
