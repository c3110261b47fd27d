/* bulk_threads_for_servers: lets the servers in a node's process use its bulk threads
 * (io/large_value_threads.h). */
#ifndef TOYSTORE_FS_EMBED_BULK_THREADS_FOR_SERVERS_H
#define TOYSTORE_FS_EMBED_BULK_THREADS_FOR_SERVERS_H

#include "io/disks/disk_io_threads.h"

struct toystore;

/* Runs `job`, which must not block, on a worker thread. Call it on the node's thread. The job's
 * `done` is called before the node's loop ends, if need be with `cancelled` set. */
void node_offload(struct toystore *node, struct job *job);
/* Runs `job` on a worker thread like node_offload(), but the job may wait for a file descriptor for
 * a few milliseconds. */
void node_offload_io(struct toystore *node, struct job *job);
/* Like node_offload(), for a job that reads a mount's next FUSE request from the kernel. The job
 * may block for a few milliseconds. */
void node_offload_request(struct toystore *node, struct job *job);

/* Calls `run`, which processes `size` bytes, and then `done`. Up to 32 KiB, both are called before
 * this returns. Otherwise `run` runs on a worker thread, and `done` is not called if the node stops
 * first. */
void node_compute(struct toystore *node, size_t size, void (*run)(void *arg),
                  void (*done)(void *arg), void *arg);

#endif
