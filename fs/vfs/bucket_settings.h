/* bucket_settings: the settings of an S3 bucket that no mount may change: versioning, object lock
 * and lifecycle rules. They are the internal record .toystore/buckets/FILEID, which changes only by
 * compare-and-swap.
 *
 * A directory gets a hidden mark (core/store/s3_bucket_xattr.h) before it gets a record, and never
 * loses it. Every request reads its bucket's directory anyway, so a bucket without the mark costs
 * no further read, and yet a request sees every change that was acknowledged before it began.
 *
 * The rules of vfs.h apply to the calls. */
#ifndef TOYSTORE_FS_VFS_BUCKET_SETTINGS_H
#define TOYSTORE_FS_VFS_BUCKET_SETTINGS_H

#include "fs/core/store/bucket_settings_format.h"
#include "vfs/vfs.h"

/* Returns true if the bucket may have a settings record; otherwise its settings are all zeroes.
 * `bucket` is a directory from a lookup or from VFS_LIST_STAT, of a live or a snapshot's vfs. This
 * function and bucket_id() use the version that was read then, and send no request. */
bool bucket_is_marked(const struct vfs_node *bucket);
/* Returns the FILEID under which the bucket's settings and versions are stored. */
struct toystore_op bucket_id(const struct vfs_node *bucket);

/* Callback with a bucket's settings. On an `error`, `why` describes it and `settings` is NULL:
 * never treat that as an unversioned bucket. All pointers are borrowed. */
typedef void bucket_settings_done_fn(void *arg, int error, const char *why,
                                     const struct bucket_settings *settings);
/* Changes *settings and returns 0, or returns a negative errno to change nothing. May be called
 * several times. A new `lifecycle` must last until the call's `done`. */
typedef int bucket_settings_edit_fn(void *arg, struct bucket_settings *settings);

/* Reads a bucket's versioning, lock and lifecycle settings. -EPROTO: a newer release wrote them. */
void bucket_settings_read(struct vfs_node *bucket, bucket_settings_done_fn *done, void *arg);
/* Changes the settings durably, and passes the new ones to `done`. Starts the trusted clock, by
 * which locks expire, before it stores object lock or lifecycle rules. With object lock, it also
 * accepts the bucket's current name, which ends any warning about a rename
 * (core/store/renamed_locked_buckets.h). Errors: that of `edit`; -EPERM from
 * bucket_settings_check(); -EOPNOTSUPP while a member is older than protocol version 7. */
void bucket_settings_change(struct vfs_node *bucket, bucket_settings_edit_fn *edit,
                            bucket_settings_done_fn *done, void *arg);

/* Like vfs_remove(), for a caller that deletes a bucket on purpose, or follows such a deletion. Any
 * other removal of a bucket with object lock raises a warning
 * (core/store/renamed_locked_buckets.h). */
void vfs_remove_bucket(struct vfs *vfs, struct vfs_path path, enum vfs_removal removal,
                       vfs_done_fn *done, void *arg);

#endif
