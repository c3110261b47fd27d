/* server: the S3 endpoint. A bucket is a top-level directory, and an object is a file below it. The
 * server runs on the node's thread. */
#ifndef TOYSTORE_FS_S3_SERVER_H
#define TOYSTORE_FS_S3_SERVER_H

#include "http/shutdown_steps.h"

#include <toystore/toystore.h>

struct options_more;
struct s3_server;

/* Starts the server if the options have --s3; call it before the node runs. Returns 0, or a
 * negative errno with a message that names the option. *ret is NULL without a server. */
int s3_server_start(struct toystore *node, const struct options_more *options,
                    struct s3_server **ret, char *error, size_t error_size);
/* Applies one step of a graceful shutdown to the S3 server, and pauses the lifecycle rules
 * meanwhile. Call it on the node's thread. Returns true if no request is left. Accepts NULL. */
bool s3_server_drain(struct s3_server *server, enum listener_step step);
/* Frees the server, and aborts requests in progress. Call it after the node has been freed. Accepts
 * NULL. */
void s3_server_free(struct s3_server *server);

#endif
