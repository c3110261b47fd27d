/* large_value_threads: the bulk threads, which handle the bytes of large values for the event loop.
 *
 * They start on demand. Their queues are bounded by their callers: a connection has one job at
 * most, and a request of the core or of a mount has one for each large value. */
#ifndef TOYSTORE_IO_LARGE_VALUE_THREADS_H
#define TOYSTORE_IO_LARGE_VALUE_THREADS_H

#include "io/disks/disk_io_threads.h"

struct driver;
struct work;

struct offload {
    struct workers *workers;
    struct lane *io;       /* queue of jobs that may wait briefly for a descriptor */
    struct lane *computes; /* queue of CPU-bound jobs, which never wait */
    /* Queue of jobs that read FUSE requests; its threads have the event loop's priority, since a
     * small request may wait for them. */
    struct lane *requests;
    uint64_t trimmed_ms;
};

void offload_init(struct offload *offload, uv_loop_t *loop);
/* Runs `work` on a worker thread, and then sends EVENT_WORKED to the core. */
void offload_work(struct driver *driver, struct work *work);
/* Runs `job`, which must not block, on a worker thread. Call it on the event loop's thread. */
void offload_job(struct driver *driver, struct job *job);
/* Like offload_job(), for a job that may wait for a descriptor for a few milliseconds. */
void offload_io(struct driver *driver, struct job *job);
/* Runs `job`, which reads a mount's next FUSE request, on a worker thread; see offload_io(). */
void offload_request(struct driver *driver, struct job *job);
/* Frees unused bulk buffers now and then. Call it in each iteration of the event loop. */
void offload_trim(struct offload *offload, uint64_t now_ms);

#endif
