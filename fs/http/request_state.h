/* request_state: one HTTP request and its response, shared by the files that serve it.
 *
 * Each request starts in one of the functions below. That function either responds at once or marks
 * the exchange as waiting. The callback that receives the awaited result then responds, and calls
 * exchange_wake(). */
#ifndef TOYSTORE_FS_HTTP_REQUEST_STATE_H
#define TOYSTORE_FS_HTTP_REQUEST_STATE_H

#include <netinet/in.h>

#include "base/buf.h"
#include "base/list.h"
#include "http/access_control.h"
#include "http/connection.h"
#include "vfs/vfs.h"

enum {
    VALUE_MAX = VFS_PUT_MAX, /* a body up to this size is received before the request is served */
    HEADERS_MAX = 32768      /* bytes per request; more gives 431 */
};

/* A second, read-only view of the files, for programs that copy whole trees. */
#define HTTP_TREE ".toystore/tree/"

enum http_method { HTTP_GET, HTTP_HEAD, HTTP_PUT, HTTP_DELETE, HTTP_POST, HTTP_OTHER };

struct rows;
struct archive;
struct versions;
struct snapshot_view;
struct exchange {
    struct list link; /* in http->exchanges */
    struct http *http;
    struct connection *connection;
    enum http_method method;
    char *path; /* the URL's path, percent-decoded and without its leading slash */
    /* Host name from an absolute request target, else from the Host header; NULL if there is
     * neither. */
    char *host;
    /* True if the URL is below HTTP_TREE, the read-only view for copying trees; that prefix is
     * removed from `path`. */
    bool tree;
    uint64_t began_ns;
    char client[INET6_ADDRSTRLEN]; /* the client's IP address, as text */

    struct blob *body; /* request body bytes that are received but not yet consumed; NULL: none */
    /* Bytes in the request's body, as announced by the client; UINT64_MAX: unknown. */
    uint64_t body_size;
    enum { EXCHANGE_HEADERS, EXCHANGE_BODY, EXCHANGE_RECEIVED } phase;

    struct MHD_Response *response; /* the response to send; NULL until it has been created */
    unsigned status;
    bool answered; /* true once the response has been queued in libmicrohttpd */

    bool waits;     /* true while the request is suspended, until exchange_wake() */
    unsigned asked; /* number of node requests and vfs calls in progress for this request */
    bool gone;      /* true once the client has disconnected, or has the whole response */

    /* The snapshot that the request reads; NULL: the current files. */
    struct snapshot_view *snapshot;
    /* State of a listing of a file's versions; NULL for other requests. */
    struct versions *versions;

    struct vfs *vfs;       /* the request's own file system instance; get it with exchange_call() */
    struct vfs_file *file; /* the file being sent or received */
    /* File offsets of the next byte to transfer, and of the end of the range to send. */
    uint64_t offset, end;
    bool streams; /* true if the request's body is written to the file while it arrives */
    /* Whether the write may replace an existing file, as the preconditions decide. */
    enum vfs_existing existing;
    struct vfs_condition condition;

    struct rows *rows; /* entries read so far for a directory listing; NULL for other requests */
    struct archive *archive; /* state of the tar file that is being sent; NULL for other requests */
    struct blob *piece;      /* the next bytes of the response, or NULL */
    bool broken; /* true after a failure that prevents sending the rest of the response */
};

/* Resumes a suspended HTTP request. If the client has disconnected, this may free `exchange`. */
void exchange_wake(struct exchange *exchange);
/* Returns the value of a request header, or NULL if it is absent. Headers and query arguments are
 * available until a streamed body or the response begins. */
const char *exchange_header(const struct exchange *exchange, const char *name);
/* Returns the decoded value of an argument in the URL's query, or NULL if it has none. */
const char *exchange_argument(const struct exchange *exchange, const char *name);
bool exchange_has_argument(const struct exchange *exchange, const char *name);
/* Appends all lines of a header as one comma-separated list. Returns their number. */
unsigned exchange_header_list(const struct exchange *exchange, const char *name, struct buf *out);

/* Sets the response to `status`, with a copy of `text` as its body of media type `type`. */
void reply_text(struct exchange *exchange, unsigned status, const char *type, struct slice text);
/* Replies with one line of text that states the problem and its remedy. */
void reply_problem(struct exchange *exchange, unsigned status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void reply_header(struct exchange *exchange, const char *name, const char *value);
/* Sets the error response that corresponds to the negative errno `error`. */
void reply_error(struct exchange *exchange, int error);
void reply_failure(struct exchange *exchange, const struct vfs_result *result);

/* ---- http.c ---- */
struct toystore *http_node(struct http *http);
/* Returns the request's vfs, and counts one call on it as in progress. No other request uses that
 * vfs meanwhile. The call's callback must begin with exchange_returned(). */
struct vfs *exchange_call(struct exchange *exchange);
/* Makes the request's later vfs calls read the snapshot with the time `time_us`. No call may be in
 * progress, and no file open. */
void exchange_read_snapshot(struct exchange *exchange, uint64_t time_us);
/* Records that a vfs call has returned. Returns false if the client has gone; the exchange must
 * then not be used. */
bool exchange_returned(struct exchange *exchange);
/* Submits a request to the node. `done` is called with the exchange, even if its client has
 * gone. */
void exchange_submit(struct exchange *exchange, const struct toystore_request *request,
                     toystore_done_fn *done);
/* Records that a request from exchange_submit() has ended. Its `done` must call this first, and
 * then check exchange->gone. */
void exchange_submit_done(struct exchange *exchange);

/* ---- access_control.c ---- */
/* Checks the request's Host and Origin headers, its password, and whether that password allows the
 * request. Returns false, with the error response set, if the request is refused. */
bool admission_check(const struct admission *admission, struct exchange *exchange);

/* ---- file_requests.c ---- */
/* Checks a request once its headers have arrived, and starts to stream a PUT with a large body. */
void files_begin(struct exchange *exchange);
/* Serves a request for a file or directory once its small or empty body has arrived. */
void files_serve(struct exchange *exchange);

/* ---- preconditions.c: RFC 9110, section 13 ---- */
/* Returns true if the request has a precondition header that applies to a write. */
bool conditions_present(const struct exchange *exchange);
bool conditions_well_formed(const struct exchange *exchange);
/* Evaluates the request's preconditions (If-Match and the like) against `file`, which is NULL if
 * nothing has the name. Returns 0 if they hold, or else the status 304 or 412. */
unsigned conditions_evaluate(const struct exchange *exchange, const struct vfs_result *file);
/* Makes the request's write conditional on the state of `file` (NULL: absent) for which the
 * preconditions held, so that it fails if the file changes meanwhile. */
void conditions_bind(struct exchange *exchange, const struct vfs_result *file);

/* ---- download.c: GET and HEAD of a file ---- */
void download_serve(struct exchange *exchange);
/* Reads the next bytes of exchange->file as exchange->piece, which must be NULL. Then calls `done`,
 * which must pass the result to download_took(). */
void download_read(struct exchange *exchange, vfs_done_fn *done);
void download_took(struct exchange *exchange, const struct vfs_result *result);
/* Passes ownership of the next piece of the file to the caller in *ret, and starts to read the
 * piece after it. */
enum pull_result download_pull(struct exchange *exchange, struct blob **ret);

/* ---- upload.c: PUT and DELETE ---- */
void upload_serve(struct exchange *exchange);
/* Writes the received piece of a streamed PUT body to the file, and commits the file at the end of
 * the body. Call it whenever a piece, or the end, has arrived. */
void upload_body(struct exchange *exchange);

/* ---- listing.c ---- */
void listing_serve(struct exchange *exchange);
/* Frees the entries of a directory listing. Accepts NULL. */
void listing_free(struct rows *rows);
/* ---- file_versions.c: the versions of a file in the snapshots ---- */
void versions_serve(struct exchange *exchange);
/* Frees the state of a listing of versions. Accepts NULL. */
void versions_free(struct versions *versions);
/* ---- tar_download.c: a directory tree as a tar file ---- */
/* Replies with the directory at exchange->path, which has no trailing slash, as a tar file. */
void archive_serve(struct exchange *exchange);
/* Passes ownership of the next piece of the tar file to the caller in *ret, or starts to produce
 * that piece. */
enum pull_result archive_pull(struct exchange *exchange, struct blob **ret);
/* Frees the state of a tar download. Accepts NULL. */
void archive_free(struct archive *archive);
/* ---- form_upload.c: POST / with the fields key and value ---- */
void form_serve(struct exchange *exchange);
/* ---- status_routes.c: .toystore/ ---- */
void control_serve(struct exchange *exchange);
/* ---- metrics.c ---- */
void metrics_serve(struct exchange *exchange);
/* Records the request's duration and outcome in the metrics. */
void metrics_note(const struct exchange *exchange);
/* Counts bytes of the response's and of the request's body as they are transferred. */
void metrics_note_bytes(const struct exchange *exchange, size_t sent, size_t received);

#endif
