/* Versioning and object lock, as the other operations use them. The version store
 * (vfs/versions/versions.h) has the rules; these files translate requests and results.
 *
 * A key that ends with "/" is a directory, and has only the version null in every bucket. That can
 * be locked (directory_object_lock.c). */
#ifndef TOYSTORE_FS_S3_VERSIONS_VERSIONING_AND_OBJECT_LOCK_H
#define TOYSTORE_FS_S3_VERSIONS_VERSIONING_AND_OBJECT_LOCK_H

#include "s3/object/object_priv.h"
#include "vfs/versions/versions.h"

/* The lock that an upload's object will get, like "OFF 2030-01-02T03:04:05.000Z COMPLIANCE". */
#define S3_XATTR_UPLOAD_LOCK S3_XATTR_PREFIX "upload-lock"

static inline bool s3_is_versioned(const struct s3_request *request, const char *key)
{
    return request->settings.versioning != BUCKET_UNVERSIONED && !s3_key_is_directory(key);
}

/* ---- configuration.c ---- */

/* Reads the bucket's settings into the request, and for a change under object lock also the
 * cluster's trusted clock. Then calls `next`, perhaps before returning, or ends the request if a
 * read fails. */
void s3_settings_load(struct s3_request *request, s3_step_fn *next, void *arg);
/* Turns versioning and object lock on for a bucket that has just been created. Then calls `next`
 * with the request, or ends the request. */
void s3_lock_bucket(struct s3_request *request, struct vfs_node *bucket, s3_step_fn *next);
/* For CreateBucket of an existing bucket: calls `next` if it has object lock, or ends the
 * request. */
void s3_require_lock(struct s3_request *request, struct vfs_node *bucket, s3_step_fn *next);
/* Removes the request's bucket if it has neither entries nor versions, and then its settings. */
void s3_bucket_remove(struct s3_request *request, vfs_done_fn *done, void *arg);

/* ---- version_lookup.c: these end the request if a version is missing or is a delete marker ----
 */

/* Looks up the request's object, in the version that its versionId names if it has one, and with
 * VERSIONS_OPEN also opens it. The result is that of vfs_inspect() or vfs_inspect_open(). Adds the
 * response headers that describe the version. */
void s3_object_inspect(struct s3_request *request, enum versions_access access, vfs_done_fn *done,
                       void *arg);
/* Looks up and opens the request's copy source, which is in `bucket`, like vfs_inspect_open(). */
void s3_source_inspect(struct s3_request *request, struct vfs_node *bucket, vfs_done_fn *done,
                       void *arg);
/* Parses the version ID `text` like s3_version_read(), but ends the request and returns false if it
 * is malformed. */
bool s3_version_parse(struct s3_request *request, const char *text, struct version_id *ret);
const char *s3_version_text(struct s3_request *request, const struct version_id *id);
/* Ends a request that has named a delete marker, or has found one as the current version. */
void s3_fail_marker(struct s3_request *request, const struct object_version *marker);

/* ---- version_write.c ---- */

/* Returns the extended attribute that preserves a file's ETag when the file is cloned to become a
 * stored version (versions_change.on_adoption). The ETag of a large file from a mount is derived
 * from its FILEID, which a clone does not share. */
struct vfs_xattr s3_keep_etag(const struct vfs_result *file);
/* Returns a change of an object's versions with `action`, the current time, and whether the request
 * bypasses GOVERNANCE retention. */
struct versions_change s3_version_change(struct s3_request *request, enum versions_action action);
/* Chooses the ID of the version that the request will store, for its response. An `upload` always
 * gives the same ID, so a repeated completion adds no second version. Call it again after
 * s3_settings_load(). */
void s3_version_choose(struct s3_request *request, const char *upload);
/* Makes the writer's finished file the key's new version: vfs_install() for a versioned bucket. */
void s3_version_install(struct s3_writer *writer, const struct vfs_placement *placement,
                        vfs_done_fn *done, void *arg);
/* Changes the extended attributes of the object version that s3_object_inspect() has found, like
 * vfs_set(). */
void s3_version_set(struct s3_request *request, const struct vfs_attributes *attributes,
                    vfs_done_fn *done, void *arg);

/* ---- object_lock.c ---- */

/* Reads the x-amz-object-lock-* headers into metadata->lock. Ends the request and returns false if
 * they are invalid, or if the object cannot be locked. */
bool s3_lock_take(struct s3_metadata *metadata, struct s3_request *request);
/* Returns the object lock of a new version whose upload asked for `given`. Without a retention in
 * `given`, the bucket's default applies. If the given retention has already ended, as in a migrated
 * bucket, the version gets none. */
struct version_lock s3_lock_of_upload(const struct s3_request *request, struct version_lock given,
                                      int64_t created_ns);
/* Adds the object lock metadata->lock to a multipart upload's extended attributes in `metadata`. */
void s3_lock_save(struct s3_metadata *metadata);
/* Reads metadata->lock back from a multipart upload's extended attributes. */
void s3_lock_restore(struct s3_metadata *metadata, const struct vfs_result *upload);
void s3_lock_reply(struct s3_request *request, const struct version_lock *lock);

/* ---- delete.c ---- */

/* One DeleteObject in a versioned bucket. It must last as long as the request. */
struct s3_version_delete {
    struct s3_request *request;
    const char *key;
    const char *version; /* ID of the version to delete; NULL: add a delete marker */
    /* Returns true if the request's preconditions hold for `object`; NULL if there are none. */
    bool (*holds)(void *arg, const struct s3_object_info *object);
    /* Called with the deletion's result; `why` is an error message, or NULL. */
    void (*done)(void *arg, enum s3_error error, const char *why);
    void *arg;

    const char *marker; /* result: the ID of the delete marker that was added or deleted; or NULL */

    struct version_id id;
    struct object_version found;
    unsigned tries;
};
void s3_version_delete(struct s3_version_delete *removal);

/* ---- directory_object_lock.c ---- */

/* Returns true if `key` ends with "/" and the bucket has object lock, so that a hidden version may
 * hold a lock for that directory. */
bool s3_has_stand_in(const struct s3_request *request, const char *key);
/* Returns true if the request's directory object (a key that ends with "/") can be locked: no
 * cluster member runs too old a release, and the key is short enough to append the name of the
 * hidden version that holds the lock. */
bool s3_directory_is_lockable(struct s3_request *request);
/* Looks up the version `id` (NULL: the current one) of the request's directory object, a key that
 * ends with "/", like versions_open(). */
void s3_directory_open(struct s3_request *request, const struct version_id *id,
                       struct object_version *ret, vfs_done_fn *done, void *arg);
/* Reads the versions of the directory object `key`, like versions_read(). There are none unless it
 * has had an object lock. */
void s3_directory_history(struct s3_request *request, const char *key, struct version_history *ret,
                          vfs_done_fn *done, void *arg);
/* Creates the directory object for the writer's key, like vfs_install_directory(). Then adds the
 * object lock that the upload has, if any. */
void s3_directory_install(struct s3_writer *writer, const struct vfs_placement *placement,
                          vfs_done_fn *done, void *arg);
/* Sets the retention (VERSIONS_RETAIN) or the legal hold (VERSIONS_HOLD) of the request's directory
 * object, like versions_change(). */
void s3_directory_lock(struct s3_request *request, const struct versions_change *change,
                       vfs_done_fn *done, void *arg);
/* Deletes the hidden version that holds a directory object's lock, but not the directory; -EACCES
 * if it is locked. Deleting the delete marker above that version restores the directory. -ESRCH,
 * -ENOENT or -EEXIST: there is no such version. */
void s3_directory_delete_version(struct s3_request *request, const char *key,
                                 const struct version_id *id, vfs_done_fn *done, void *arg);

/* ---- list.c ---- */

struct s3_listed;
struct s3_page;
struct s3_walk_query;
/* Lists one page of the bucket like s3_walk(), with an item for each object version. `after` is the
 * version-id-marker, or NULL. */
void s3_walk_versions(struct s3_request *request, const struct s3_walk_query *query,
                      const char *after, void (*done)(void *arg, const struct s3_page *page),
                      void *arg);
/* Parses a version ID, or a NextVersionIdMarker, which stands for the version that it follows.
 * Returns false if `text` is neither. */
bool s3_version_read(const char *text, struct version_id *ret);
/* Returns the NextVersionIdMarker of a page that ends with `last`. */
const char *s3_versions_marker(struct s3_request *request, const struct s3_listed *last);

/* ---- key_change_queue.c ---- */

/* Applies `change` to the versions of `key` in the request's bucket (versions_change()), once this
 * node's earlier changes of that key have ended. `key` and the pointers in `change` must last until
 * `done`. */
void s3_versions_change(struct s3_request *request, const char *key,
                        const struct versions_change *change, struct object_version *ret,
                        vfs_done_fn *done, void *arg);

#endif
