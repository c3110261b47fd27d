/* request: one S3 request, as the handler of an operation sees it.
 *
 * Before a handler starts, the server has routed the request (operations.def), refused or removed
 * other parameters and headers, checked the key's syntax, the signature and the rights, and found
 * the bucket. Everything runs on the node's thread.
 *
 * A handler owns the request until it ends it, exactly once, with one of the functions marked
 * "ends". It must then have no call in progress and no file open, and must not use the request
 * again. A request is never cancelled: if the client disconnects, s3_body_read() and
 * s3_stream_write() report an error, and the handler cleans up and ends the request as usual. A
 * callback runs exactly once, and never before the function that took it returns, unless the node
 * stops first. */
#ifndef TOYSTORE_FS_S3_REQUEST_H
#define TOYSTORE_FS_S3_REQUEST_H

#include "s3/auth/key_permissions.h"
#include "s3/checksum.h"
#include "s3/errors.h"
#include "s3/name_validation.h"
#include "s3/operations.h"
#include "s3/xml.h"
#include "vfs/versions/versions.h"
#include "vfs/vfs.h"

#define S3_BODY_MAX     (UINT64_C(5) << 30) /* bytes of one PUT or part */
#define S3_SIZE_UNKNOWN UINT64_MAX
/* All access keys act as one S3 account, with this ID and display name. */
#define S3_OWNER "toystore"

struct s3_field {
    /* A header or query parameter; a parameter without "=" has the value "". */
    const char *name, *value;
};

struct s3_identity {
    const char *name; /* the access key's name; NULL: the request is anonymous and has no rights */
    struct s3_grant grant;
};

/* Handlers only read these fields. All strings last as long as the request. */
struct s3_request {
    enum s3_operation operation;
    enum s3_method method;
    const char *id;     /* the request ID, sent as x-amz-request-id */
    const char *bucket; /* the bucket's name; NULL for ListBuckets */
    /* The object key, checked by s3_key_check(); may end with "/"; NULL for a bucket request. */
    const char *key;
    bool secure;       /* true if the request came over HTTPS */
    bool virtual_host; /* true if the Host header named the bucket */
    /* The query parameters: percent-decoded, without NUL bytes, each name at most once. May be
     * invalid UTF-8. */
    const struct s3_field *query;
    size_t query_count;
    /* The request's headers. Names are lowercase, and repeated headers are joined with ",". The
     * x-amz-* parameters of a presigned URL are here too. "aws-chunked" has been removed from
     * content-encoding. */
    const struct s3_field *headers;
    size_t header_count;
    struct s3_identity identity;

    /* The bucket's directory, from which object paths are resolved. NULL if the operation has
     * S3_NO_LOOKUP. */
    struct vfs_node *bucket_node;
    struct stat bucket_attr;
    /* The bucket directory's extended attributes. They are loaded only if the operation has the
     * flag S3_BUCKET_XATTRS, or the request is anonymous, depends on the bucket's public access, or
     * has an Origin header or an object's x-amz-acl. */
    const struct vfs_xattr *bucket_xattrs;
    size_t bucket_xattr_count;
    struct bucket_settings settings;
    /* Lower and upper bound of the current time by the cluster's trusted clock
     * (vfs/trusted_expiry_clock.h), read for a change under object lock. The upper bound is an
     * offset from the monotonic clock, since an upload takes time. */
    int64_t earliest_ns, latest_offset_ns;

    /* `version` is the object version that was inspected or will be stored. `new_version` is the ID
     * that a successful response reports for a new version, or NULL. Only s3/versions/ writes
     * them. */
    struct object_version version;
    const char *new_version;

    /* For a copy (S3_COPY_SOURCE): the object that x-amz-copy-source names. The request has the
     * right to read it, but neither it nor its bucket has been looked up. */
    const char *source_bucket, *source_key;
    const char *source_version; /* the copy source's version ID; NULL: none was given */

    /* The decoded body's size in bytes as the headers state it, or S3_SIZE_UNKNOWN. A body of
     * another size is an error. */
    uint64_t body_size;
    /* The root element of an XML body (S3_BODY_XML); NULL only for S3_BODY_XML_OR_NONE without a
     * body. */
    const struct s3_element *document;
    struct slice body; /* the whole verified body, with S3_BODY_XML and S3_BODY_TEXT */
    /* The MD5 of a streamed body (S3_BODY_STREAM), valid once the last piece has been delivered. */
    uint8_t body_md5[S3_MD5_SIZE];
    /* The x-amz-checksum-* that the body matched, or kind S3_CHECKSUM_NONE. The server repeats it
     * in a successful response to S3_BODY_STREAM. */
    struct s3_checksum body_checksum;
};

/* Returns the value of a request header, or NULL if it is absent. */
const char *s3_header(const struct s3_request *request, const char *lowercase_name);
/* Returns the value of a query parameter, or NULL if it is absent. */
const char *s3_query(const struct s3_request *request, const char *name);

typedef void s3_step_fn(void *arg);

/* Logs a state transition of one of the request's operations, with --log-level debug. */
void s3_trace(struct s3_request *request, const char *operation, const char *from, const char *to);
/* The `trace` argument of STATE_MACHINE(), for a struct with the member `request`. */
#define S3_TRACE(operation, ...) s3_trace((operation)->request, __VA_ARGS__)

/* ---- resources that last as long as the request ---- */

/* Returns the request's vfs, which no other request uses meanwhile: strict quorum, durable, quotas
 * enforced. It is reused afterwards, so release all references to its nodes (s3_defer() helps). */
struct vfs *s3_vfs(struct s3_request *request);
/* Returns true if the cluster has this protocol version active, such as PROTOCOL_GRANTS. */
bool s3_cluster_allows(struct s3_request *request, unsigned version);
/* Takes over `upload`, which is open for reading in s3_vfs(). If this UploadPart succeeds, the file
 * stays open for the next one with the same uploadId, which then need not load it
 * (open_upload_cache.h). */
void s3_keep_open(struct s3_request *request, struct vfs_file *upload);
/* Returns a second vfs like that of s3_vfs(), for work that must not share open files with the
 * first. */
struct vfs *s3_second_vfs(struct s3_request *request);
/* Returns the store backend, for timers, clocks, fresh IDs and the protocol version. It lasts as
 * long as the server. */
const struct store_face *s3_face(const struct s3_request *request);
/* Returns zeroed memory that lasts as long as the request. */
void *s3_alloc(struct s3_request *request, size_t size);
char *s3_string(struct s3_request *request, struct slice text);
char *s3_format(struct s3_request *request, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Calls `cleanup` when the request is freed: last registered first, before its vfs is released. */
void s3_defer(struct s3_request *request, void (*cleanup)(void *arg), void *arg);
/* True once the client has disconnected. Long work that only produces a response can then stop. */
bool s3_client_gone(const struct s3_request *request);

/* ---- rights ---- */

enum s3_right {
    S3_READ,
    /* The right to create a new object: the only change that an append-only key may make. */
    S3_CREATE,
    S3_WRITE /* the right to make any change, including deletion */
};
/* Whether the request's access key may read or change `key` in `bucket`; a NULL key means the whole
 * bucket. Handlers need this only for keys that the URL does not name: DeleteObjects, POST forms,
 * the key stored with an upload, and the removal of empty parents (pass "a/b" for the directory
 * a/b: the directory to which the access key is limited, and those above it, are then refused). */
bool s3_allows(const struct s3_request *request, enum s3_right right, const char *bucket,
               const char *key);
/* Returns true if the request's access key, which may upload to request->key, may also replace an
 * existing object there. */
bool s3_may_replace(const struct s3_request *request);
/* Returns the digits with which the IDs of the identity's multipart uploads end. */
enum { S3_INITIATOR_DIGEST_SIZE = 8 };
void s3_initiator_digest(const struct s3_request *request, char ret[S3_INITIATOR_DIGEST_SIZE + 1]);
/* Returns true if the request's access key covers some part of `bucket`: one of its directories is
 * the bucket, is inside it, or is the whole store. */
bool s3_sees_bucket(const struct s3_request *request, const char *bucket);

/* Calls `done` if the request's access key has not been revoked, and otherwise ends the request.
 * For long work that neither reads a body nor sends one; both of these check the key anyway. */
void s3_recheck_key(struct s3_request *request, void (*done)(void *arg), void *arg);
/* Waits until the chunks that the request has written are stored. Then calls `done`, or ends the
 * request if its access key has been revoked. Call it before a commit, since on a slow link that
 * can be long after the end of the body. */
void s3_await_data(struct s3_request *request, void (*done)(void *arg), void *arg);

/* Checks the signature of a POST form, SigV4 or SigV2, over its "policy" field, and sets the
 * identity. Field names are lowercase. A form without credentials stays anonymous and gives S3_OK.
 * The caller checks the policy's conditions and expiration. */
enum s3_error s3_authenticate_form(struct s3_request *request, const struct s3_field *fields,
                                   size_t count);
/* Makes a POST form look like a PUT: sets the key, and replaces the headers with copies of
 * `headers`. Checks the key's syntax, the right to write it, and the headers as for PutObject. */
enum s3_error s3_adopt_form(struct s3_request *request, const char *key,
                            const struct s3_field *headers, size_t count);

/* ---- the body, with S3_BODY_STREAM ---- */

struct s3_piece {
    /* S3_OK, or the failure: a bad digest, signature or framing, too large a body, or a
     * disconnect. */
    enum s3_error error;
    /* Decoded body bytes, valid until the next s3_body_read() or the end of the request. */
    struct slice data;
    /* True for the last piece, once all digests and signatures of the body are verified. */
    bool last;
};
typedef void s3_piece_fn(void *arg, const struct s3_piece *piece);
/* Passes the next decoded piece of the request's body to `done`: 1 MiB, which the file layer stores
 * without a copy, or the last piece, which may be shorter or empty. The client is slowed down while
 * the handler does not read. Commit nothing before the piece with `last` set. "100 Continue" is
 * sent at the first call. A request may be ended without reading all of its body. */
void s3_body_read(struct s3_request *request, s3_piece_fn *done, void *arg);
/* Calls `run`, which processes `size` bytes of an object, and then `done`. Above 32 KiB, `run` is
 * on a worker thread (node_compute()). The request must not end before `done`. */
void s3_compute(struct s3_request *request, size_t size, void (*run)(void *arg),
                void (*done)(void *arg), void *arg);

/* ---- the response ---- */

/* Adds a header to the coming response, also to an error. Both texts are copied. A value with
 * control characters is sent as an RFC 2047 encoded word; a name that is no token is dropped. The
 * server adds Content-Length, Date, x-amz-request-id and the CORS headers. */
void s3_reply_header(struct s3_request *request, const char *name, const char *value);
/* Discards the response headers added so far. */
void s3_reply_reset(struct s3_request *request);

/* Ends the request without a body. */
void s3_reply(struct s3_request *request, unsigned status);
/* Ends the request with a copy of `body`. A NULL `type` adds no Content-Type. */
void s3_reply_bytes(struct s3_request *request, unsigned status, const char *type,
                    struct slice body);
/* Ends the request with a document. Closes its open elements and frees it. */
void s3_reply_xml(struct s3_request *request, unsigned status, struct s3_xml *xml);
/* Ends a HEAD request, or any request with status 304, announcing `size` bytes. */
void s3_reply_head(struct s3_request *request, unsigned status, uint64_t size);

/* Ends the request with an S3 error document, with the default message in errors.def. */
void s3_fail(struct s3_request *request, enum s3_error error);
/* Ends the request with an S3 error document, with a formatted message. */
void s3_fail_with(struct s3_request *request, enum s3_error error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Ends the request with the S3 error for a failed vfs call. Uses s3_error_from_errno(), so -ENOENT
 * is NoSuchKey, and the message of the vfs where it says more. */
void s3_fail_vfs(struct s3_request *request, const struct vfs_result *result);

/* Keeps the client from timing out during a long copy or completion. If the request has not ended
 * after 10 seconds, sends status 200 with the headers added so far, and then a space every few
 * seconds. End the request with s3_reply_xml() or s3_fail*(); the document then follows the
 * spaces. */
void s3_keep_alive(struct s3_request *request);

/* Starts a response of `size` bytes. Nothing is sent before the first s3_stream_write(). */
void s3_stream_begin(struct s3_request *request, unsigned status, uint64_t size);
/* Sends `data` as the next part of a streamed response. It must last until `done`, and is not
 * copied if it is in a reference-counted buffer (base/bulk_buffer.h). One write at a time: `done`
 * is called when the connection begins to send it, or with `sent` false if the client has gone. */
void s3_stream_write(struct s3_request *request, struct slice data,
                     void (*done)(void *arg, bool sent), void *arg);
/* Ends a streamed response and its request, and breaks off the connection if bytes are missing.
 * After the first write, s3_fail*() breaks it off too; before that write, s3_fail*() drops the
 * headers and sends the error. */
void s3_stream_end(struct s3_request *request);

/* ---- handlers ---- */

#define S3_OPERATION(id, name, handler, ...) void handler(struct s3_request *request);
#include "s3/operations.def"
#undef S3_OPERATION

/* ---- what the server needs from bucket/ ---- */

/* Whether the bucket's ACL or policy lets an anonymous client make this request. Decides from
 * `bucket_xattrs`. Called only for S3_NEEDS_OBJECT_READ, S3_NEEDS_PREFIX and S3_NEEDS_BUCKET. */
bool s3_public_allows(const struct s3_request *request);
/* Checks an object request's x-amz-acl header. Returns S3_OK if it is absent or asks for the access
 * that the bucket already gives to this key, and otherwise S3_NOT_IMPLEMENTED. */
enum s3_error s3_object_acl_check(const struct s3_request *request);
/* Adds the Access-Control-* headers, with s3_reply_header(). Called just before any response to a
 * request with an Origin header and an existing bucket, except a preflight. */
void s3_cors_add_headers(struct s3_request *request);

/* ---- state that outlives requests ---- */

/* Returns the server's only instance of `kind`, and creates it on first use. `destroy` runs after
 * the node has stopped, so it can only free memory and call vfs_abandon(). */
struct s3_shared_kind {
    /* Creates state that all requests of the S3 server share; `config` is that of s3_vfs(). */
    void *(*create)(const struct vfs_config *config);
    void (*destroy)(void *state);
};
void *s3_shared(struct s3_request *request, const struct s3_shared_kind *kind);

#endif
