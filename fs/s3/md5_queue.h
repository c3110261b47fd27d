/* md5_queue: hashes the pieces of concurrent uploads together, on the bulk threads.
 *
 * A piece never waits for a full batch: it is hashed at once while fewer than `jobs_max` jobs run.
 * Otherwise it waits, and the next job takes up to MD5_LANES waiting pieces, oldest first. Each
 * upload has at most one piece here, which bounds the queue. Use it on the node's thread. */
#ifndef TOYSTORE_FS_S3_MD5_QUEUE_H
#define TOYSTORE_FS_S3_MD5_QUEUE_H

#include "base/list.h"
#include "s3/md5.h"

struct toystore;

struct md5_queue {
    struct toystore *node;
    struct list waiting;
    unsigned jobs, jobs_max;
};

struct md5_request {
    struct md5_input input;
    /* Called when the data has been hashed, or with `cancelled` if the node stops and the data was
     * not hashed. */
    void (*done)(struct md5_request *request, bool cancelled);
    struct list link;
};

/* Initializes a queue that computes the MD5 of uploads on up to half of the `processors`. */
void md5_queue_init(struct md5_queue *queue, struct toystore *node, long processors);
/* Queues the request's data to be added to its running MD5 on a worker thread, and then calls its
 * `done`, never before this returns. The request, its stream and its data must stay valid and
 * untouched until then. */
void md5_queue_add(struct md5_queue *queue, struct md5_request *request);

#endif
