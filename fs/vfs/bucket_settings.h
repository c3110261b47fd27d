/* bucket_settings: the settings of an S3 bucket that no mount may change: versioning, object lock
 * and lifecycle rules. They are the internal record .toystore/buckets/FILEID, which changes only by
 * compare-and-swap.
 *
 * A directory gets a hidden mark (core/store/bucket_mark.h) before it gets a record, and never
 * loses it. Every request reads its bucket's directory anyway, so a bucket without the mark costs
 * no further read, and yet a request sees every change that was acknowledged before it began.
 *
 * The rules of vfs.h apply to the calls. */
#ifndef TOYSTORE_FS_VFS_BUCKET_SETTINGS_H
#define TOYSTORE_FS_VFS_BUCKET_SETTINGS_H

#include "base/buf.h"
#include "vfs/vfs.h"

/* The numbers of both enums are stored. */
enum bucket_versioning {
    BUCKET_UNVERSIONED,
    BUCKET_VERSIONING_ENABLED,
    BUCKET_VERSIONING_SUSPENDED
};
enum retention_mode { RETENTION_NONE, RETENTION_GOVERNANCE, RETENTION_COMPLIANCE };

enum { BUCKET_LIFECYCLE_SIZE_MAX = 512 * 1024 };

/* The zero value is a bucket without settings. */
struct bucket_settings {
    enum bucket_versioning versioning;
    bool object_lock;
    enum retention_mode default_mode;     /* for new versions */
    uint32_t default_days, default_years; /* exactly one is set if there is a default mode */
    struct slice lifecycle;               /* the rules as S3's XML document; empty: none */
    bool lifecycle_paused; /* a restore or mirror brought them, and they do nothing */
};

/* ---- the format (bucket_settings_format.c) ---- */

/* An empty value gives the zero value. Returns false if the value is malformed or in a newer
 * format. ret->lifecycle borrows from `value`. */
bool bucket_settings_decode(struct slice value, struct bucket_settings *ret);
void bucket_settings_encode(const struct bucket_settings *settings, struct buf *out);
/* Returns NULL if a bucket may go from `from` to `to`, and otherwise the rule that forbids it:
 * versioning is never undone, object lock is never switched off, and it needs versioning. */
const char *bucket_settings_check(const struct bucket_settings *from,
                                  const struct bucket_settings *to);

/* ---- the record ---- */

/* `bucket` is a directory from a lookup or from VFS_LIST_STAT, of a live or a snapshot's vfs. These
 * two use the version that was read then, and send no request. Without the mark, the settings are
 * the zero value. */
bool bucket_is_marked(const struct vfs_node *bucket);
/* Returns the FILEID under which the bucket's settings and versions are stored. */
struct toystore_op bucket_id(const struct vfs_node *bucket);

/* With an `error`, `why` has the cause in words and `settings` is NULL: unknown is never
 * "unversioned". Everything is borrowed. */
typedef void bucket_settings_done_fn(void *arg, int error, const char *why,
                                     const struct bucket_settings *settings);
/* Changes *settings and returns 0, or returns a negative errno to change nothing. May be called
 * several times. A new `lifecycle` must last until the call's `done`. */
typedef int bucket_settings_edit_fn(void *arg, struct bucket_settings *settings);

/* Reads the settings. -EPROTO: a newer toystore wrote them. */
void bucket_settings_read(struct vfs_node *bucket, bucket_settings_done_fn *done, void *arg);
/* Changes the settings durably, and passes the new ones to `done`. Starts the trusted clock before
 * it stores object lock or lifecycle rules. Errors: that of `edit`; -EPERM from
 * bucket_settings_check(); -EOPNOTSUPP while a member is older than protocol version 7. */
void bucket_settings_change(struct vfs_node *bucket, bucket_settings_edit_fn *edit,
                            bucket_settings_done_fn *done, void *arg);

#endif
