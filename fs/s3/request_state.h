/* request_state: the server's side of a request (request.h), shared by the files that serve it.
 *
 * An exchange has two owners: its connection, until `gone`, and its handler, until `ended`. The
 * steps before the handler (request_checks.c) count as the handler. The exchange is freed when
 * both have released it. The handler's callbacks run only from the exchange's timer, never inside a
 * handler of the connection. */
#ifndef TOYSTORE_FS_S3_REQUEST_STATE_H
#define TOYSTORE_FS_S3_REQUEST_STATE_H

#include "http/access_control.h"
#include "http/listener.h"
#include "http/vfs_pool.h"
#include "s3/auth/access_key_cache.h"
#include "s3/md5_queue.h"
#include "s3/open_upload_cache.h"
#include "s3/body_decoder.h"

enum { S3_SHARED_MAX = 8 };

struct s3_server {
    struct toystore *node; /* the node that runs the server; NULL once it has been freed */
    struct vfs_pool pool;
    struct s3_parking parking;
    struct listener listener;
    struct admission admission; /* holds the TLS certificate; S3 does not use its passwords */
    struct s3_keyring keyring;
    struct md5_queue md5_queue;
    char *domain; /* the --s3-domain for virtual-hosted bucket names; NULL: none */
    bool traces;  /* true if the node logs state transitions (--log-level debug) */
    uint64_t next_id;
    struct list exchanges;
    struct {
        const struct s3_shared_kind *kind;
        void *state;
    } shared[S3_SHARED_MAX];
    struct s3_lifecycle *lifecycle; /* the daily run of lifecycle rules; NULL until the node runs */
};

/* How far the request has been read. */
enum s3_phase {
    S3_PHASE_HEADERS, /* the body is held back, and can still be refused unread */
    S3_PHASE_BODY,    /* no response can be sent before the end of the body */
    S3_PHASE_RESPONSE
};

/* The states follow each other in this order. Any of them can lead to S3_INPUT_FAILED. */
enum s3_input_state { S3_INPUT_UNCHECKED, S3_INPUT_OPEN, S3_INPUT_VERIFIED, S3_INPUT_FAILED };

struct s3_input {
    enum s3_input_state state;
    enum s3_error error;
    struct s3_payload payload;
    struct blob *waiting; /* the next piece of the body from the connection; NULL: none yet */
    bool is_complete;     /* true once the body's last piece has come from the connection */
    bool is_decoding;  /* true while a worker thread uses `payload`, `raw`, `rest` and `decoded` */
    struct blob *raw;  /* the piece of the body that is being decoded */
    struct slice rest; /* the part of `raw` that is not decoded yet */
    /* Decoded bytes not yet delivered to the handler; full when it reaches its capacity. */
    struct buf decoded;
    size_t hashed;        /* bytes of `decoded` that have been passed to the MD5 queue */
    struct blob *hashing; /* the piece that `md5_request` is adding to the body's MD5; NULL: none */
    struct md5_request md5_request;
    struct blob *delivered; /* the decoded piece that the handler is processing */
    uint64_t discarded;     /* bytes received after a failure or the response */
    bool wanted;            /* true once the handler has called s3_body_read() */
    s3_piece_fn *done;      /* callback of the s3_body_read() in progress; NULL: none */
    void *arg;
};

enum s3_output_kind { S3_OUTPUT_WHOLE, S3_OUTPUT_STREAM, S3_OUTPUT_SPACES };

struct s3_output {
    enum s3_output_kind kind;
    unsigned status;
    struct s3_fields headers;
    struct MHD_Response *response;
    bool queued;   /* true once the response has been queued in libmicrohttpd */
    bool failed;   /* true if a 5xx error followed a success status; for the metrics */
    bool refused;  /* true if the request has ended with an error of any kind */
    uint64_t size; /* bytes in the body of a streamed response */
    /* Bytes that the connection has yet to pull: of a streamed body, or of the text that follows an
     * early status 200. */
    struct slice unsent;
    /* Callback of the s3_stream_write() in progress; NULL: none. */
    void (*done)(void *arg, bool sent);
    void *arg;
    /* The timer that sends spaces to keep a slow request's client waiting (s3_keep_alive()). */
    uint64_t timer;
};

struct s3_exchange {
    struct s3_request request;
    struct list link; /* in server->exchanges */
    struct s3_server *server;
    struct connection *connection; /* the client's connection; NULL once `gone` is set */
    enum s3_phase phase;
    bool gone, ended;
    uint64_t timer;
    uint64_t began_ns, received, sent;

    struct s3_head head;
    struct s3_claim claim;
    struct s3_signer signer;
    /* A copy of the access key that signed the request; its id is NULL if none did. */
    struct s3_access_key key;
    /* True if the access key does not allow the request, but the bucket's public access may. */
    bool only_if_public;
    struct s3_keyring_waiter waiter;
    enum s3_error revoked; /* why the request's access key can no longer be trusted, or S3_OK */
    /* When a reread of the access keys ended, for which this request had paused; 0 if there was
     * none, or its key has been checked since. */
    uint64_t checked_ns;
    /* When the request paused to wait for a reread of the access keys. */
    uint64_t paused_ns;
    uint64_t keys_timer; /* the timer that retries a failed read of the access keys; 0: none */
    struct {
        void (*done)(void *arg); /* callback of the s3_recheck_key() in progress, or NULL */
        void *arg;
    } recheck;

    struct vfs *vfs, *second_vfs;
    /* The multipart upload's file in `vfs`, to keep open for the next part (s3_keep_open()). */
    struct vfs_file *kept_open;
    struct s3_cleanup *cleanups;
    struct s3_input input;
    struct s3_output output;
};

static inline struct s3_exchange *s3_exchange_of(struct s3_request *request)
{
    return container_of(request, struct s3_exchange, request);
}

/* ---- request_state.c ---- */
struct s3_exchange *s3_exchange_new(struct s3_server *server, struct connection *connection);
/* Frees the request's state, or leaves that to its timer if a worker thread still uses it. */
void s3_exchange_free(struct s3_exchange *exchange);
/* Schedules the exchange's timer to run at once. The timer completes the handler's pending read or
 * write if that is ready, or frees the exchange if both the connection and the handler have
 * finished. */
void s3_exchange_schedule(struct s3_exchange *exchange);
void s3_exchange_resume(struct s3_exchange *exchange);
/* Records that the handler has finished with the request, which is freed once the connection has
 * finished with it too. */
void s3_exchange_end(struct s3_exchange *exchange);
void *s3_server_shared(struct s3_server *server, const struct s3_shared_kind *kind);

/* ---- request_checks.c: from the headers to the handler ---- */
void s3_admit(struct s3_exchange *exchange);
/* Continues the checks of a request after s3_identify() has checked its signature. */
void s3_admit_identified(struct s3_exchange *exchange);
/* Ends the request with the error that s3_refuse() has recorded for it. */
void s3_fail_refused(struct s3_exchange *exchange);

/* ---- auth/request_authentication.c ---- */
/* Checks the signature, if any. Then ends the request, or calls s3_admit_identified(). */
void s3_identify(struct s3_exchange *exchange);
/* Checks that the request's access key still exists unchanged, and sets `revoked` if not. Returns
 * true once checked. Returns false if the keys must be read first; the exchange is then scheduled
 * again. If they cannot be read for FS_TIMEOUT_MS, that sets `revoked` too. */
bool s3_identity_is_current(struct s3_exchange *exchange);

/* ---- request_body.c ---- */
bool s3_input_has_room(const struct s3_exchange *exchange);
/* Takes ownership of a received piece of the request's body. */
void s3_input_take(struct s3_exchange *exchange, struct blob *piece);
void s3_input_end(struct s3_exchange *exchange);
void s3_input_fail(struct s3_exchange *exchange, enum s3_error error);
/* Returns true if the handler's pending s3_body_read() can be answered. */
bool s3_input_is_due(const struct s3_exchange *exchange);
void s3_input_deliver(struct s3_exchange *exchange);

/* ---- reply.c ---- */
/* Adds the collected and the standard headers to `response`, sets it as the exchange's response
 * with `status`, and resumes the connection to send it. */
void s3_output_set(struct s3_exchange *exchange, unsigned status, struct MHD_Response *response);
struct MHD_Response *s3_output_copy(struct s3_exchange *exchange, struct slice body);

/* ---- streamed_response.c ---- */
/* Returns true if the handler's pending s3_stream_write() can be answered. */
bool s3_output_is_due(const struct s3_exchange *exchange);
void s3_output_deliver(struct s3_exchange *exchange);
enum pull_result s3_output_pull(struct s3_exchange *exchange, struct blob **ret);
/* Sends `document` as the rest of a response for which s3_keep_alive() has already sent status 200
 * and spaces. */
void s3_output_after_spaces(struct s3_exchange *exchange, struct slice document);

/* ---- metrics.c ---- */
/* Counts bytes of the response's and of the request's body as they are transferred. */
void s3_metrics_note_bytes(struct s3_exchange *exchange, size_t sent, size_t received);
void s3_metrics_register(void);
void s3_metrics_note(const struct s3_exchange *exchange);

#endif
