/* Multipart uploads. Each is one file (multipart_parts.h) in a hidden directory (upload_find.c),
 * named by its ID.
 *
 *   state      attribute S3_XATTR_KEY   contents               names
 *   open       present                  table and slots        the ID
 *   gathered   absent                   the object             the ID
 *   installed  absent                   the object             the ID and the key
 *
 * Completion moves through these states, and then removes the ID. Each step is one durable put, so
 * a repeated request continues where a crash has left off. Parts are published only over an open
 * upload. In the later states, S3_XATTR_GATHERED_KEY has the key, so that an upload whose
 * completion was interrupted is still listed. */
#ifndef TOYSTORE_FS_S3_OBJECT_MULTIPART_UPLOAD_H
#define TOYSTORE_FS_S3_OBJECT_MULTIPART_UPLOAD_H

#include "s3/object/object_priv.h"
#include "fs/core/store/xattr_list.h"
#include "s3/object/multipart_parts.h"

#define S3_UPLOADS_DIRECTORY  "uploads"
#define S3_XATTR_KEY          XATTR_UPLOAD_KEY
#define S3_XATTR_GATHERED_KEY S3_XATTR_PREFIX "upload-key"
#define S3_XATTR_ALGORITHM    S3_XATTR_PREFIX "checksum-algorithm"
#define S3_XATTR_FULL_OBJECT  S3_XATTR_PREFIX "checksum-full-object"

/* An ID has five fields of hexadecimal digits: the bucket directory's inode number, a digest of the
 * key, the time of creation in microseconds, a unique number, and s3_initiator_digest(). Earlier
 * releases have random digits in the last. An ID is valid only with that bucket and key, for which
 * the server has checked the rights. */
enum { S3_ID_BUCKET_SIZE = 16, S3_ID_KEY_SIZE = 32, S3_ID_TIME_SIZE = 16, S3_ID_SIZE = 80 };

/* ---- multipart_upload.c ---- */

/* The checksum algorithm and type that CreateMultipartUpload has asked for. */
struct s3_upload_checksum {
    enum s3_checksum_kind algorithm; /* the requested checksum algorithm; NONE if there is none */
    enum s3_checksum_type type;
};
struct s3_upload_checksum s3_upload_checksum_of(const struct vfs_result *upload);
/* Returns the object key of a multipart upload, or NULL if none is stored, which happens when an
 * earlier toystore release has begun to complete the upload. */
const struct slice *s3_upload_key_of(const struct vfs_result *upload);

struct s3_upload {
    struct s3_request *request;
    const char *id;
    /* A reference to the hidden directory that holds the upload's file, or NULL. */
    struct vfs_node *directory;
    bool is_counted; /* true if `directory` counts against quotas */
    /* The upload's open file; closed with the request, unless a caller takes it over. */
    struct vfs_file *file;
    bool is_open;
    /* The requested checksum algorithm and type; set while the upload accepts parts. */
    struct s3_upload_checksum checksum;

    /* True once the amount by which the upload may exceed a quota is computed. Only upload_quota.c
     * writes this field and the two credit_* fields. */
    bool has_credit;
    unsigned credit_files;
    uint64_t credit_bytes;

    struct s3_part *parts; /* the parts that s3_upload_read_parts() has read */
    size_t part_count, parts_wanted;
    unsigned next, last;
    uint8_t *entries;

    vfs_done_fn *done;
    void *arg;
};

/* Allocates a handle for the upload that the request's uploadId names, without checking that it
 * exists. */
struct s3_upload *s3_upload_new(struct s3_request *request);
/* Returns true if the upload's ID belongs to the request's bucket and key. */
bool s3_upload_id_is_valid(const struct s3_upload *upload);
void s3_upload_set_directory(struct s3_upload *upload, struct vfs_node *directory, bool is_counted);

static inline struct vfs_path s3_upload_path(const struct s3_upload *upload)
{
    return (struct vfs_path){.at = upload->directory, .text = upload->id};
}

/* Reads the table entries of up to `most` stored parts, with numbers from `first` to `last`, into
 * upload->parts, and calls `done`. */
void s3_upload_read_parts(struct s3_upload *upload, unsigned first, unsigned last, size_t most,
                          vfs_done_fn *done, void *arg);
/* Ends the request with the error of an operation on the upload: NoSuchUpload if the upload is gone
 * or no longer open, and otherwise as s3_fail_write() does. */
void s3_upload_fail(struct s3_upload *upload, const struct vfs_result *result);

/* Returns the prefix that the IDs of all uploads in the request's bucket share. */
const char *s3_upload_bucket_prefix(struct s3_request *request);
/* Returns the creation time in an upload ID, in seconds since the epoch. */
int64_t s3_upload_initiated(const char *id);
/* Writes the XML elements <Initiator>, <Owner> and <StorageClass>. */
void s3_upload_write_owners(struct s3_xml *xml);

/* ---- upload_find.c ---- */

/* Opens the upload's file for writing (vfs_edit()), sets upload->file, ->is_open and ->checksum,
 * and calls `done`. -ENOENT: there is no such upload. */
void s3_upload_edit(struct s3_upload *upload, vfs_done_fn *done, void *arg);
/* Deletes the upload's file, and calls `done`. -ENOENT: there is no such upload. */
void s3_upload_remove(struct s3_upload *upload, vfs_done_fn *done, void *arg);

/* ---- upload_quota.c ---- */

enum s3_credit { S3_CREDIT_REPLACED, S3_CREDIT_OTHER_UPLOADS };
/* Computes a *credit*: the amount by which the upload may exceed a quota, because it will replace
 * objects. If `refusal` is a quota error and the upload has no credit yet that could help, computes
 * it, calls `done` and returns true; the caller then repeats its step. Otherwise returns false.
 * `done` gets an error if the credit cannot be read. */
bool s3_upload_find_credit(struct s3_upload *upload, enum s3_credit kind,
                           const struct vfs_result *refusal, vfs_done_fn *done, void *arg);
void s3_upload_drop_credit(struct s3_upload *upload);
/* Lets quota checks in the upload's directory disregard `files` files and `bytes` bytes that are
 * about to be freed, plus those that s3_upload_find_credit() has found; see vfs_discount(). */
void s3_upload_discount(const struct s3_upload *upload, unsigned files, uint64_t bytes);

/* ---- upload_expiry.c ---- */

enum s3_scan_action { S3_SCAN_KEEP, S3_SCAN_REMOVE };
typedef enum s3_scan_action s3_scan_fn(void *arg, const char *id, const struct vfs_result *upload);
/* Inspects each upload whose ID starts with `prefix`, in no particular order, and then calls
 * `done`. `prefix` must last until then. Returns a handle for s3_scan_abandon(), valid until
 * `done`. */
struct s3_scan *s3_scan_uploads(struct vfs *vfs, const char *prefix, s3_scan_fn *visit,
                                vfs_done_fn *done, void *arg);
/* Like s3_scan_uploads(), but skips the hidden upload directories of buckets other than
 * `bucket`. */
struct s3_scan *s3_scan_bucket_uploads(struct vfs *vfs, struct vfs_node *bucket, const char *prefix,
                                       s3_scan_fn *visit, vfs_done_fn *done, void *arg);
/* Returns the directory that holds the upload for which the scan is calling its `visit`. */
struct vfs_node *s3_scan_directory(const struct s3_scan *scan);
/* Returns true if the upload being visited has not changed for seven days: by the trusted clock if
 * the cluster has one, and otherwise by this node's. */
bool s3_upload_is_idle(const struct s3_scan *scan, const struct vfs_result *upload);
/* Makes a scan of multipart uploads increment *counter for each upload that it removes from now
 * on. */
void s3_scan_count_removed(struct s3_scan *scan, uint64_t *counter);
/* Frees an unfinished scan of multipart uploads, after the node has stopped. Accepts NULL. */
void s3_scan_abandon(struct s3_scan *scan);

#endif
