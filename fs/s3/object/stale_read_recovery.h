/* stale_read_recovery: lets a download or a copy continue when its object is replaced or gets a
 * delete marker.
 *
 * The current version is read from the visible file. Before protocol version 9, or if the open file
 * was not announced in time (protocol/open-files.md#announcing), its chunks are freed soon after it
 * loses its name. In a versioned bucket, the same bytes remain in the version's data file. */
#ifndef TOYSTORE_FS_S3_OBJECT_STALE_READ_RECOVERY_H
#define TOYSTORE_FS_S3_OBJECT_STALE_READ_RECOVERY_H

#include "s3/request.h"

struct s3_reopen;

/* Records which object version is being read, so that s3_reopen() can open it again if the object
 * is replaced meanwhile. `found` was opened as `key` in `bucket`, with the version ID `wanted`, or
 * NULL; `*file` is its open file. The result lasts as long as the request, and so must `bucket`,
 * `key` and `file`. It is NULL if the bucket can have no versions. */
struct s3_reopen *s3_reopen_new(struct s3_request *request, struct vfs_node *bucket,
                                const char *key, const char *wanted, const struct vfs_result *found,
                                struct vfs_file **file);
/* Recovers from -ESTALE in a read: replaces `*file` with the data file of the same version and
 * calls `retry`, or ends the request if that version is gone or has other contents. Returns false,
 * and does nothing, for any other result, for a NULL `reopen`, or after too many reopens. */
bool s3_reopen(struct s3_reopen *reopen, const struct vfs_result *failure, void (*retry)(void *arg),
               void *arg);

#endif
