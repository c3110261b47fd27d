/* exchange: one HTTP request and its response, shared by the files that serve it.
 *
 * Each request starts in one of the functions below. That function either responds at once or marks
 * the exchange as waiting. The callback that receives the awaited result then responds, and calls
 * exchange_wake(). */
#ifndef TOYSTORE_FS_HTTP_EXCHANGE_H
#define TOYSTORE_FS_HTTP_EXCHANGE_H

#include <netinet/in.h>

#include "base/buf.h"
#include "base/list.h"
#include "http/admission.h"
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
    char *path; /* decoded, without its first slash */
    char *host; /* from an absolute request target, else from the header Host; may be NULL */
    bool tree;  /* requested below HTTP_TREE; that prefix is removed from `path` */
    uint64_t began_ns;
    char client[INET6_ADDRSTRLEN]; /* its address */

    struct blob *body;  /* received, but not consumed yet; or NULL */
    uint64_t body_size; /* as announced; UINT64_MAX: unknown */
    enum { EXCHANGE_HEADERS, EXCHANGE_BODY, EXCHANGE_RECEIVED } phase;

    struct MHD_Response *response; /* NULL until there is one */
    unsigned status;
    bool answered; /* the response was given to libmicrohttpd */

    bool waits;     /* until exchange_wake() */
    unsigned asked; /* requests to the node and calls of the vfs that are in progress */
    bool gone;      /* the client has disconnected, or has the whole response */

    struct snapshot_view *snapshot; /* that is being read; NULL: the current files */
    struct versions *versions;      /* of a file whose versions are being listed; else NULL */

    struct vfs *vfs;            /* see exchange_call() */
    struct vfs_file *file;      /* the file being sent or received */
    uint64_t offset, end;       /* in the file: the next byte, and the end of the range to send */
    bool streams;               /* the body is stored while it arrives */
    enum vfs_existing existing; /* how the preconditions bind a write */
    struct vfs_condition condition;

    struct rows *rows;       /* of a directory whose listing is being read; else NULL */
    struct archive *archive; /* that is being sent; else NULL */
    struct blob *piece;      /* the next bytes of the response, or NULL */
    bool broken;             /* the rest of the response cannot be sent */
};

/* Resumes the exchange. If the client has disconnected, this may free it. */
void exchange_wake(struct exchange *exchange);
/* Headers and arguments are available until a streamed body or the response begins. */
const char *exchange_header(const struct exchange *exchange, const char *name); /* or NULL */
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
void reply_error(struct exchange *exchange, int error); /* a negative errno */
void reply_failure(struct exchange *exchange, const struct vfs_result *result);

/* ---- http.c ---- */
struct toystore *http_node(struct http *http);
/* Returns the vfs for a call that is about to be made. No other exchange uses it while this one
 * exists. The call's callback must begin with exchange_returned(). */
struct vfs *exchange_call(struct exchange *exchange);
/* Makes the following calls read the snapshot with the time `time_us`. No call may be in progress,
 * and no file open. */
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

/* ---- admission.c ---- */
/* Checks the request's host, origin, password and scope. Returns false, with the error response
 * set, if the request is refused. */
bool admission_check(const struct admission *admission, struct exchange *exchange);

/* ---- files.c ---- */
/* Checks a request once its headers have arrived, and starts to stream a PUT with a large body. */
void files_begin(struct exchange *exchange);
/* Serves a request for a file or directory once its small or empty body has arrived. */
void files_serve(struct exchange *exchange);

/* ---- conditions.c: RFC 9110, section 13 ---- */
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
/* Gives up the next piece of the file, and starts to read the one after it. */
enum pull_result download_pull(struct exchange *exchange, struct blob **ret);

/* ---- upload.c: PUT and DELETE ---- */
void upload_serve(struct exchange *exchange);
/* Writes the received piece of a streamed PUT body to the file, and commits the file at the end of
 * the body. Call it whenever a piece, or the end, has arrived. */
void upload_body(struct exchange *exchange);

/* ---- listing.c ---- */
void listing_serve(struct exchange *exchange);
void listing_free(struct rows *rows); /* may be NULL */
/* ---- versions.c: the versions of a file in the snapshots ---- */
void versions_serve(struct exchange *exchange);
void versions_free(struct versions *versions); /* may be NULL */
/* ---- archive.c: a directory tree as a tar file ---- */
/* Replies with the directory at exchange->path, which has no trailing slash, as a tar file. */
void archive_serve(struct exchange *exchange);
/* Gives up the next piece of the archive, or starts to produce it. */
enum pull_result archive_pull(struct exchange *exchange, struct blob **ret);
void archive_free(struct archive *archive); /* may be NULL */
/* ---- form.c: POST / with the fields key and value ---- */
void form_serve(struct exchange *exchange);
/* ---- control.c: .toystore/ ---- */
void control_serve(struct exchange *exchange);
/* ---- metrics.c ---- */
void metrics_serve(struct exchange *exchange);
void metrics_note(const struct exchange *exchange); /* records the duration and the outcome */
/* Counts bytes of the response's and of the request's body as they are transferred. */
void metrics_note_bytes(const struct exchange *exchange, size_t sent, size_t received);

#endif
