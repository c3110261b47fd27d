/* Internals shared by the handlers of objects and uploads. */
#ifndef TOYSTORE_FS_S3_OBJECT_OBJECT_PRIV_H
#define TOYSTORE_FS_S3_OBJECT_OBJECT_PRIV_H

#include "base/async_state_machine.h"
#include "s3/object/object.h"
#include "s3/object/stored_checksum.h"
#include "vfs/vfs_file_install.h"

enum {
    S3_READ_SIZE = 1024 * 1024,
    S3_TRIES_MAX = 32 /* most attempts at a conditional change while the object keeps changing */
};

static inline struct vfs_path s3_object_path(const struct s3_request *request, const char *key)
{
    return (struct vfs_path){.at = request->bucket_node, .text = key};
}

/* ---- conditions.c ---- */

/* The values of If-* headers; NULL: not given. */
struct s3_conditions {
    const char *match, *none_match, *modified_since, *unmodified_since;
};
enum s3_verdict { S3_HOLDS, S3_UNMODIFIED, S3_FAILS };

/* Returns the values of the request's four conditional headers, whose names are `prefix` (such as
 * "if-") followed by "match", "none-match", "modified-since" and "unmodified-since". */
struct s3_conditions s3_conditions_of(struct s3_request *request, const char *prefix);
/* Evaluates the If-* conditions against an existing object, in the order of RFC 9110, section
 * 13.2.2. */
enum s3_verdict s3_conditions_check(const struct s3_conditions *conditions,
                                    const struct s3_object_info *object);
/* Returns true if the header is "*" or lists `etag`. A single ETag needs no quotes. */
bool s3_etag_matches(const char *header, const char *etag);
const char *s3_etag_quoted(struct s3_request *request, const char *etag);

/* ---- store_staged_object.c: storing request->key ---- */

struct s3_writer {
    struct s3_request *request;
    struct s3_metadata *metadata;
    /* The still nameless file with the object's data; NULL for a directory. */
    struct vfs_file *file;

    /* The object's size in bytes. The caller sets it, and the fields up to `upload`, before
     * s3_writer_publish(). */
    uint64_t size;
    char etag[S3_ETAG_SIZE];
    struct s3_object_checksum checksum; /* the object's checksum; kind NONE if it has none */
    struct timespec modified;           /* the object's mtime; zero: the current time */
    const char *upload; /* ID of the multipart upload that is being completed, or NULL */

    /* Whether the object was stored, or why not. The caller reads this and `cause` in `done`. */
    enum s3_write_result result;
    struct vfs_result cause; /* the vfs call that failed; all zeroes if none did */

    uint8_t state;
    struct s3_conditions conditions;
    /* The condition under which the next attempt installs the file at its key. */
    struct vfs_placement placement;
    unsigned tries;
    bool has_tried; /* true after the first attempt to install the object */
    s3_step_fn *done;
    void *arg;
};

/* Creates the state for storing the request's object, with a nameless `file` for the caller to
 * fill. Both the writer and `metadata` last as long as the request. Nothing is visible yet, not
 * even the key's directories. */
struct s3_writer *s3_writer_new(struct s3_request *request, struct s3_metadata *metadata);
/* Creates the state for storing the request's object, like s3_writer_new(), but without a file. The
 * caller sets `file` later, and the writer closes it. */
struct s3_writer *s3_writer_alloc(struct s3_request *request, struct s3_metadata *metadata);
/* Publishes the object durably if the request's If-Match and If-None-Match hold, and calls `done`,
 * also after a failure. Ends the request instead if s3_settings_load() fails. Call it only once. */
void s3_writer_publish(struct s3_writer *writer, s3_step_fn *done, void *arg);
/* Returns the number of leading directories of `key` that the request's access key may not
 * remove. */
unsigned s3_directories_kept(struct s3_request *request, const char *key);

/* ---- checksums.c ---- */

enum { S3_CHECKSUMS_MAX = 2 }; /* of one object */

/* Adds the writer's checksum to its metadata, once its size and ETag are set. */
void s3_writer_store_checksum(struct s3_writer *writer);
/* Returns the checksum that is stored for the object's current contents, or one of kind NONE. */
struct s3_object_checksum s3_stored_checksum(const struct vfs_result *found,
                                             const struct s3_object_info *object);
/* Fills `ret` with the object's stored checksum or, if there is none and the object has at most
 * VFS_SMALL_MAX bytes, with checksums computed now. Returns their number. */
size_t s3_object_checksums(const struct vfs_result *found, const struct s3_object_info *object,
                           struct s3_object_checksum ret[S3_CHECKSUMS_MAX]);
/* Finds the checksum of part `number` of `count`. `kind` is that of the object's checksum. Returns
 * false if it is not stored. */
bool s3_part_checksum(const struct vfs_result *found, enum s3_checksum_kind kind, unsigned number,
                      unsigned count, struct s3_checksum *ret);
/* Copies the part sizes and part checksums of the multipart object `found` to `metadata`. A copy
 * that keeps the object's ETag needs them too. */
void s3_metadata_copy_parts(struct s3_metadata *metadata, const struct vfs_result *found);
/* Writes an XML element for each checksum, and <ChecksumType>; nothing for the kind NONE. */
void s3_xml_checksums(struct s3_xml *xml, const struct s3_object_checksum *checksums, size_t count);
/* Adds the checksum headers, if the request asks for them, to a response with `size` bytes of the
 * object. `part` is the number of the part that these are, or 0. */
void s3_reply_checksums(struct s3_request *request, const struct vfs_result *found,
                        const struct s3_object_info *object, unsigned part, uint64_t size);

/* ---- size_and_etag.c ---- */

struct s3_part_place;
/* Finds part `number` of an object. Returns false if no sizes of parts are stored for its current
 * contents. *ret then describes the whole object as its only part. */
bool s3_object_part(const struct vfs_result *found, const struct s3_object_info *object,
                    unsigned number, struct s3_part_place *ret);

/* ---- hard_link_permissions.c ---- */

/* Calls `next`, perhaps before returning, if the access key may change every hard link of the
 * object that s3_object_inspect() has found. Otherwise ends the request. */
void s3_require_own_links(struct s3_request *request, void (*next)(void *arg), void *arg);

/* ---- upload_and_copy_data.c: from the request's body or its copy source into a file ----
 *
 * These functions end the request on an error, and call `done` only on success. */

struct s3_transfer {
    struct s3_request *request;
    /* The open copy source; NULL if the source is the request's body or a directory. */
    struct vfs_file *from;
    /* The source's byte range; its size is S3_SIZE_UNKNOWN for a body of unknown size. */
    struct vfs_range range;
    struct vfs_file *to; /* the file to write; NULL if the source must have no data */
    uint64_t offset;
    /* The kind of checksum to compute; NONE: whichever the client has sent. */
    enum s3_checksum_kind wanted;
    /* True if a copy keeps its source's ETag, so that shared chunks need not be read for
     * digests. */
    bool keeps_etag;

    /* The ETag of the copy source. This field and the next three are the transfer's results. */
    char source_etag[S3_ETAG_SIZE];
    uint64_t size;
    uint8_t md5[S3_MD5_SIZE];
    struct s3_checksum checksum;

    uint8_t state;
    struct s3_hasher md5_hasher, hasher;
    struct vfs_node *source_bucket;
    struct s3_reopen *reopen;
    struct blob *read; /* buffer with the latest piece read from the copy source */
    struct slice data; /* the piece of data that is being processed */
    uint64_t shared;   /* bytes that vfs_copy() has added to `to` by sharing the source's chunks */
    bool last;
    vfs_done_fn *found;
    s3_step_fn *done;
    void *arg;
};

/* Allocates the state for writing the request's body into a file. It lasts as long as the
 * request. */
struct s3_transfer *s3_transfer_new(struct s3_request *request);
/* Opens the request's copy source and makes it the transfer's source in place of the body. Checks
 * the source's conditions and range, and then calls `done`. */
void s3_transfer_open_source(struct s3_transfer *transfer, vfs_done_fn *done, void *arg);
/* Writes the request's body or copy source into transfer->to at transfer->offset, sets the
 * transfer's size and digests, and calls `done`. */
void s3_transfer_run(struct s3_transfer *transfer, s3_step_fn *done, void *arg);

#endif
