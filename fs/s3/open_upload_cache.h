/* open_upload_cache: keeps the vfs of an UploadPart, with the upload open in it, for the next part.
 *
 * Opening a file reads all of its extents, so each part would cost more than the one before. A file
 * that is still open loads only what has changed. */
#ifndef TOYSTORE_FS_S3_OPEN_UPLOAD_CACHE_H
#define TOYSTORE_FS_S3_OPEN_UPLOAD_CACHE_H

#include "base/list.h"
#include "http/vfs_pool.h"

struct s3_parking {
    struct vfs_pool *pool;
    struct list parked; /* the cached open uploads, oldest first */
    size_t count;
};

void s3_parking_init(struct s3_parking *parking, struct vfs_pool *pool);
/* Caches a multipart upload's open `file` and its idle `vfs` for the next part, and takes ownership
 * of both. Closes the file and returns the vfs to the pool unless s3_parking_take() asks for them
 * within a few seconds. After the node has stopped, the file cannot be closed, and both stay. */
void s3_parking_put(struct s3_parking *parking, const char *upload_id, struct vfs *vfs,
                    struct vfs_file *file);
/* Closes the files of all cached uploads now. */
void s3_parking_clear(struct s3_parking *parking);
/* Takes back the vfs and open file that s3_parking_put() last cached for an upload, or NULL. */
struct vfs *s3_parking_take(struct s3_parking *parking, const char *upload_id,
                            struct vfs_file **ret_file);

#endif
