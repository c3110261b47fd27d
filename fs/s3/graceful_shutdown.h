/* graceful_shutdown: drains the HTTP and S3 servers and the file layer of a process, before its
 * node stops or its mount is handed over.
 *
 *   1. The servers take no further request, and those in progress get 30 s.
 *   2. The remaining requests are broken off, and clean up after themselves.
 *   3. The background work of all requests is finished (node_pending_cleanups.h).
 *
 * All this takes up to 45 s. The node then needs up to 9 s, and its unit allows 60 s. */
#ifndef TOYSTORE_FS_S3_GRACEFUL_SHUTDOWN_H
#define TOYSTORE_FS_S3_GRACEFUL_SHUTDOWN_H

#include "embed/node_pending_cleanups.h"

struct orderly_stop {
    struct toystore *node;
    struct http *http;    /* the HTTP server to drain; NULL: none */
    struct s3_server *s3; /* the S3 server to drain; NULL: none */
    enum node_ending ending;
    uint64_t began_ns; /* when the stop began; 0 until then */
};

/* These functions block. Call them on a thread that is not the node's. */

/* Stops accepting HTTP and S3 requests, and starts a grace period of 30 s for those in progress,
 * without waiting for them. */
void orderly_stop_begin(struct orderly_stop *stop);
/* Drains HTTP and S3 requests, then their background work. Returns early if the node stopped. */
void orderly_stop_run(struct orderly_stop *stop);
/* Makes the HTTP and S3 servers accept requests again, after an attempt to move the mount to a new
 * process has failed. */
void orderly_stop_undo(struct orderly_stop *stop);

#endif
