/* http: serves the stored files and the node's reports to browsers, curl and Prometheus. It runs
 * libmicrohttpd on the node's thread. */
#ifndef TOYSTORE_FS_HTTP_H
#define TOYSTORE_FS_HTTP_H

#include "http/shutdown_steps.h"

#include <toystore/toystore.h>

struct http;

struct http_config {
    const char *address;     /* listening address, [ADDR:]PORT; ADDR defaults to 127.0.0.1 */
    const char *secret_file; /* the node's secret file; NULL: none */
    /* Path of a PEM file with the TLS certificate and key; NULL: derive them from the cluster
     * secret. */
    const char *certificate;
};

/* Starts the server; call it before the node runs. Returns 0, or a negative errno with a message
 * that names the option. */
int http_start(struct toystore *node, const struct http_config *config, struct http **ret,
               char *error, size_t error_size);
/* Like http_start(), configured from a program's options. */
struct options_more;
int http_start_from_options(struct toystore *node, const struct options_more *options,
                            struct http **ret, char *error, size_t error_size);
/* Applies one step of a graceful shutdown to the HTTP server. Call it on the node's thread. Returns
 * true if no request is left. Accepts NULL. */
bool http_drain(struct http *http, enum listener_step step);
/* Frees the server, and aborts requests in progress. Call it after the node has been freed. */
void http_free(struct http *http);

#endif
