/* The origin of a large file is the id of the write that made its contents
 * (vfs/vfs_content_fingerprint.h). It is archived as a pax comment, so that the restored file keeps
 * its ETag in S3. Pure. */
#ifndef TOYSTORE_FS_BACKUP_FORMAT_ETAG_COMMENT_H
#define TOYSTORE_FS_BACKUP_FORMAT_ETAG_COMMENT_H

#include "base/buf.h"

/* Appends a pax comment with `origin`, the id behind a large file's ETag, unless that is 0. */
void origin_record(uint64_t origin, struct buf *records);
/* Returns the id in a pax comment from origin_record(), or 0 for any other comment. */
uint64_t origin_decode(struct slice comment);

#endif
