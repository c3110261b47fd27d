/* exchange: one request and its answer, for the files that serve it.
 *
 * Each request begins in one of the functions below. It either answers at once, or marks the
 * exchange as waiting; whoever has what it waits for answers then, and wakes it up. */
#ifndef TOYSTORE_FS_HTTP_EXCHANGE_H
#define TOYSTORE_FS_HTTP_EXCHANGE_H

#include <gnutls/abstract.h>
#include <microhttpd.h>
#include <openssl/x509.h>

#include "base/buf.h"
#include "base/list.h"
#include "base/text.h"
#include "http/http.h"
#include "secret/secrets.h"
#include "transfer/vfs.h"

enum {
    VALUE_MAX = VFS_PUT_MAX, /* a body up to this size is received before the request is served */
    PIECE_MAX = 1 << 20,     /* bytes of a larger one, or of an answer, that wait in memory */
    HEADERS_MAX = 32768,     /* of one request: more is 431 */
    SILENCE_S = 60           /* then a connection is closed */
};

/* The same files once more, for programs that copy whole trees. */
#define HTTP_TREE ".toystore/tree/"

enum http_method { HTTP_GET, HTTP_HEAD, HTTP_PUT, HTTP_DELETE, HTTP_POST, HTTP_OTHER };

struct rows;
struct archive;
struct exchange {
    struct list link; /* in http->exchanges */
    struct http *http;
    struct MHD_Connection *connection;
    enum http_method method;
    char *path; /* decoded, without its first slash */
    char *host; /* from an absolute request target, else from the header Host; may be NULL */
    bool tree;  /* it was asked for below .toystore/tree/, which is no part of it here */
    uint64_t began_ns;

    struct buf body;    /* as much of it as is not used yet */
    uint64_t body_size; /* that was announced; UINT64_MAX: not */
    bool body_ended, body_waits;

    struct MHD_Response *response; /* NULL until there is one */
    unsigned status;
    bool answered; /* the response was given to libmicrohttpd */

    bool waits, suspended; /* until exchange_wake */
    unsigned asked;        /* requests to the node and calls of the vfs that are in progress */
    bool gone;             /* the client has, or has its whole answer */

    struct vfs *vfs;            /* see exchange_call() */
    struct vfs_file *file;      /* that is being sent or received */
    uint64_t offset, end;       /* in the file: of the next byte; behind the last one to be sent */
    bool streams;               /* the body is stored while it arrives */
    enum vfs_existing existing; /* how the preconditions bind a write */
    struct vfs_condition condition;

    struct rows *rows;       /* of a directory whose listing is being read; else NULL */
    struct archive *archive; /* that is being sent; else NULL */
    struct buf piece;        /* of the answer, to be sent */
    size_t sent;             /* of the piece */
    bool broken;             /* the rest of the answer cannot be sent */
};

/* The exchange goes on; nothing is to be done with it after, where the client has gone. */
void exchange_wake(struct exchange *exchange);
const char *exchange_header(const struct exchange *exchange, const char *name); /* or NULL */
/* Appends all lines of a header as one comma-separated list. Returns their number. */
unsigned exchange_header_list(const struct exchange *exchange, const char *name, struct buf *out);

/* Answers. Texts are copied. */
void reply_text(struct exchange *exchange, unsigned status, const char *type, struct slice text);
/* For people and programs: one line that says what is wrong and the way out. */
void reply_problem(struct exchange *exchange, unsigned status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void reply_header(struct exchange *exchange, const char *name, const char *value);
void reply_error(struct exchange *exchange, int error); /* -ENOENT ... as store_face has them */
void reply_failure(struct exchange *exchange, const struct vfs_result *result);

/* ---- http.c ---- */
struct toystore *http_node(struct http *http);
/* The vfs for a call that is about to be made. No other exchange uses it while this one exists. The
 * call's callback must begin with exchange_returned(). */
struct vfs *exchange_call(struct exchange *exchange);
/* False: the client has gone, and the exchange must not be used any more. */
bool exchange_returned(struct exchange *exchange);
/* Asks the node; `done` is called with the exchange, also when its client has gone. */
void exchange_ask(struct exchange *exchange, const struct toystore_request *request,
                  toystore_done_fn *done);
void exchange_asked(
    struct exchange *exchange); /* first in `done`; false below: the client has gone */

/* ---- credentials.c: what HTTPS is spoken with ---- */
struct credentials {
    char *certificate, *key; /* PEM; NULL: plain HTTP is spoken */
    /* From the members' Ed25519 authority, for clients whose ca.crt has only that. May be NULL. */
    char *member_certificate, *member_key;
    int address_error; /* of getifaddrs(): the certificate lacks some addresses */
    X509 *names;       /* the certificate of --http-cert: the server goes by its names */
};
/* `file` is that of --http-cert, or NULL; `secrets` are the cluster's, or NULL; `host` is where the
 * server listens. 0, or a negative errno with a message that names the option. */
int credentials_find(const char *file, const struct secrets *secrets, const char *host,
                     struct credentials *ret, char *error, size_t error_size);
bool credentials_name(const struct credentials *credentials, const char *host);
void credentials_free(struct credentials *credentials);

/* ---- admission.c: who may ask? False: it was answered that he may not. ---- */
struct admission {
    char *passwords[SECRETS_MAX]; /* one of each secret */
    char *rights[SECRETS_MAX];    /* secret_of_rights */
    unsigned password_count;      /* 0: none is wanted */
    char host[300];               /* that the server was told to listen at */
    struct credentials credentials;
    struct toystore *node;                /* whose log is told of a file that is no good */
    char *secret_file, *certificate_file; /* that these come from; NULL: none */
    struct text_seen secret_seen, certificate_seen;
    uint64_t looked_ns;
};
/* ---- renewal.c ---- */
/* Reads the files; `host` stands in it. 0, or a negative errno with a message that names the
 * option. */
int admission_begin(struct admission *admission, struct toystore *node,
                    const struct http_config *config, char *error, size_t error_size);
/* Reads again what has changed; a file that is no good changes nothing, and the node's log says so.
 */
void admission_renew(struct admission *admission);
void admission_free(struct admission *admission);
/* For libmicrohttpd, which hands it no argument: there is one server in a process. */
extern gnutls_certificate_retrieve_function3 admission_certificate;
bool admission_check(const struct admission *admission, struct exchange *exchange);

/* ---- files.c ---- */
void files_begin(struct exchange *exchange); /* the headers have come, and the body may follow */
void files_serve(struct exchange *exchange); /* all of a small body has come, or there is none */
const char *files_content_type(const char *path);

/* ---- conditions.c: RFC 9110, section 13 ---- */
bool conditions_present(const struct exchange *exchange); /* that apply to a write */
bool conditions_well_formed(const struct exchange *exchange);
/* 0, 304 or 412. `file` is NULL if nothing has the name. */
unsigned conditions_evaluate(const struct exchange *exchange, const struct vfs_result *file);
/* Makes a write depend on the state for which the conditions held. */
void conditions_bind(struct exchange *exchange, const struct vfs_result *file);

/* ---- download.c: GET and HEAD of a file ---- */
void download_serve(struct exchange *exchange);
/* Appends the next bytes of exchange->file to exchange->piece, then calls `done`, which must pass
 * the result to download_took(). */
void download_read(struct exchange *exchange, vfs_done_fn *done);
void download_took(struct exchange *exchange, const struct vfs_result *result);
/* For a content reader of libmicrohttpd: copies from exchange->piece, which is not used up. */
ssize_t download_send(struct exchange *exchange, char *to, size_t room);
/* For a content reader that has started a call: it is called again after exchange_wake(). */
ssize_t download_wait(struct exchange *exchange);

/* ---- upload.c: PUT and DELETE ---- */
void upload_serve(struct exchange *exchange);
void upload_body(struct exchange *exchange); /* more of a streamed body has come, or its end */

/* ---- listing.c ---- */
void listing_serve(struct exchange *exchange);
void listing_free(struct rows *rows); /* may be NULL */
/* ---- archive.c: a directory with all that is in it ---- */
void archive_serve(struct exchange *exchange); /* its path ends without a slash */
void archive_free(struct archive *archive);    /* may be NULL */
/* ---- form.c: POST / with the fields key and value ---- */
void form_serve(struct exchange *exchange);
/* ---- control.c: .toystore/ ---- */
void control_serve(struct exchange *exchange);
/* ---- metrics.c ---- */
void metrics_serve(struct exchange *exchange);
void metrics_note(const struct exchange *exchange); /* how long it took, and how it ended */

#endif
