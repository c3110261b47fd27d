/* Objects as files: what a lookup reports, which metadata an object has, and how it is stored.
 *
 * A bucket is a top-level directory, and a key is a path below it. A key that ends with "/" names a
 * directory. Symbolic links are never followed; they and special files are not objects.
 *
 * Callbacks run exactly once, and never before the function that took them returns. */
#ifndef TOYSTORE_FS_S3_OBJECT_OBJECT_H
#define TOYSTORE_FS_S3_OBJECT_OBJECT_H

#include "s3/object/tags.h"
#include "s3/request.h"

/* The extended attributes of objects. */
#define S3_XATTR_PREFIX   "user.s3."
#define S3_XATTR_IMPLICIT VERSIONS_IMPLICIT
#define S3_XATTR_META     S3_XATTR_PREFIX "meta."
#define S3_XATTR_TAGS     S3_XATTR_PREFIX "tags"
#define S3_XATTR_PARTS    S3_XATTR_PREFIX "parts"  /* the sizes of a multipart object's parts */
#define S3_XATTR_UPLOAD   S3_XATTR_PREFIX "upload" /* ID of the upload that made the object */

enum { S3_ETAG_SIZE = 40 }; /* 32 hex digits, perhaps "-" and a number of parts, and a NUL */

/* Returns true if a directory entry with this name can be part of a key. */
static inline bool s3_name_is_visible(const char *name)
{
    return utf8_is_valid(slice_str(name)) && !s3_is_reserved_name(slice_str(name));
}

static inline bool s3_key_is_directory(const char *key)
{
    return key[0] != '\0' && key[strlen(key) - 1] == '/';
}

/* ---- size_and_etag.c ---- */

enum s3_object_kind {
    S3_OBJECT_NONE,      /* not an object: a symbolic link or a special file */
    S3_OBJECT_FILE,      /* a regular file, which is the object NAME */
    S3_OBJECT_DIRECTORY, /* a directory, which is the empty object NAME/ */
    S3_OBJECT_IMPLICIT   /* a directory that exists only for its entries, and is no object */
};

struct s3_object_info {
    enum s3_object_kind kind;
    uint64_t size;
    struct timespec modified, changed; /* mtime and ctime */
    char etag[S3_ETAG_SIZE];           /* the object's ETag, without quotes */
    /* True if `etag` was stored at the upload, and the contents are unchanged since. */
    bool etag_stored;
};

/* Fills *ret_info with an object's kind, size, mtime and ETag from the result of a successful
 * vfs_inspect(). LIST, HEAD and GET all use this, so they agree. */
void s3_object_describe(const struct vfs_result *found, struct s3_object_info *ret_info);
/* Fills *ret_info like s3_object_describe(), from any result of inspecting `key`, also a failed
 * one. Returns 0, -ENOENT if there is no object with that key, or the error of the lookup. */
int s3_object_find(const struct vfs_result *found, const char *key,
                   struct s3_object_info *ret_info);

enum { S3_ETAG_XATTR_SIZE = 96 };
/* Formats the extended attribute that stores `etag` (XATTR_ETAG). It is valid only while the file
 * has this size and mtime. */
struct slice s3_etag_xattr(const char *etag, uint64_t size, struct timespec modified,
                           char buffer[S3_ETAG_XATTR_SIZE]);

/* ---- metadata.c ---- */

/* The x-amz-meta-* headers, content headers and tags of one object. Starts as all zeroes. */
struct s3_metadata {
    struct vfs_xattr *xattrs; /* the metadata as extended attributes; the struct owns them */
    size_t count;
    size_t user_size; /* total bytes of the x-amz-meta-* names and values */
    struct version_lock lock;
};

/* Adds a header or form field to `metadata` if it is an x-amz-meta-* or a content header, and
 * ignores any other. Names are lowercase. Errors: -E2BIG if there is too much; -EINVAL if the name
 * or value is not text. */
int s3_metadata_add(struct s3_metadata *metadata, const char *name, const char *value);
/* Sets the extended attribute `name` to a copy of `value`. */
void s3_metadata_set(struct s3_metadata *metadata, const char *name, struct slice value);
void s3_metadata_free(struct s3_metadata *metadata);

enum { S3_METADATA_HEADERS = 1, S3_METADATA_TAGS = 2 };
/* Returns empty metadata that lasts as long as the request. */
struct s3_metadata *s3_metadata_new(struct s3_request *request);
/* Adds the request's metadata headers, its tags or both to `metadata`, as the S3_METADATA_* flags
 * in `which` select. Fails the request and returns false if they are invalid or too large. */
bool s3_metadata_take(struct s3_metadata *metadata, struct s3_request *request, unsigned which);
/* Copies the stored headers, the tags or both of the object `key`, as inspected in `found`, to
 * `metadata`. `which` has the S3_METADATA_* flags. */
void s3_metadata_copy(struct s3_metadata *metadata, const struct vfs_result *found, const char *key,
                      unsigned which);
/* Drops a Content-Type that the name `key` implies anyway, so that a small object can be stored
 * without a separate record for its extended attributes. */
void s3_metadata_simplify(struct s3_metadata *metadata, const char *key);
/* Adds the object's metadata to the response, with the request's response-* overrides. */
void s3_metadata_reply(struct s3_request *request, const struct vfs_result *found);

/* Writes <UserMetadata> and <UserTags>, which MinIO adds to a listing. Leaves out a header whose
 * name cannot be that of an element. */
void s3_metadata_to_xml(struct s3_request *request, const struct s3_metadata *metadata,
                        struct s3_xml *xml);

/* ---- store_staged_object.c: the results of changes ---- */

enum s3_write_result {
    S3_WRITE_OK,
    S3_WRITE_NO_BUCKET,         /* the bucket was removed or renamed during the request */
    S3_WRITE_NO_OBJECT,         /* If-Match was given, and the key has no object */
    S3_WRITE_CONDITION_FAILED,  /* an If-* header does not hold for the existing object */
    S3_WRITE_APPEND_ONLY,       /* the name exists, and the access key may not replace it */
    S3_WRITE_CONFLICT,          /* the object changed after each check of the conditions */
    S3_WRITE_CONTENDED,         /* other clients won too many races, or changed the upload */
    S3_WRITE_TOO_MANY_VERSIONS, /* the key has VERSIONS_MAX versions */
    /* An object lock or an append-only key protects the version with the ID "null". */
    S3_WRITE_VERSION_PROTECTED,
    S3_WRITE_METADATA_TOO_LARGE, /* the file's extended attributes do not fit */
    S3_WRITE_MEMBER_TOO_OLD,     /* the cluster's active protocol lacks a feature */
    S3_WRITE_VFS_ERROR           /* any other failure, such as a quota, a full disk or no quorum */
};

/* Ends the request with the S3 error for a result other than S3_WRITE_OK. `cause` is the failed vfs
 * call for S3_WRITE_VFS_ERROR, and may otherwise be NULL. */
void s3_fail_result(struct s3_request *request, enum s3_write_result result,
                    const struct vfs_result *cause);
/* Ends the request with the S3 error for `cause`, a vfs call that has failed to change an object or
 * a bucket. */
void s3_fail_write(struct s3_request *request, const struct vfs_result *cause);

/* ---- empty_directory_removal.c ---- */

/* Removes the empty directories that were created only as parents of keys, and that interrupted
 * requests have left in the request's bucket. -ENOTEMPTY: the bucket has other entries, and the
 * result's `why` names one. */
void s3_prune_empty(struct s3_request *request, vfs_done_fn *done, void *arg);

/* ---- upload_expiry.c ---- */

/* The background task that deletes idle multipart uploads. It runs once its shared state has been
 * created. */
extern const struct s3_shared_kind s3_upload_expiry;

#endif
