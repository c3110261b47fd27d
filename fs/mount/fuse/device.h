/* device: reads requests from /dev/fuse and writes replies to it.
 *
 * The event loop does both for small messages. Large replies are written by worker threads (*bulk
 * threads*), straight from the chunks' buffers. After the WRITEs of a whole chunk, a bulk thread
 * reads the next request too, into a buffer that can become the chunk. Use these functions on the
 * node's thread. */
#ifndef TOYSTORE_FS_MOUNT_FUSE_DEVICE_H
#define TOYSTORE_FS_MOUNT_FUSE_DEVICE_H

#include "base/blob.h"
#include "embed/bulk_threads_for_servers.h"

#include <pthread.h>
#include <sys/uio.h>

enum { DEVICE_WRITE_MAX = 1 << 20 }; /* most bytes of data in one FUSE WRITE request */

struct device_config {
    struct toystore *node;
    int fd;
    /* Receives each raw FUSE request. It may modify the buffer, and may keep a reference to it
     * (base/bulk_buffer.h) only if the request is a WRITE. */
    void (*on_request)(void *arg, void *request, size_t size);
    void (*on_ended)(void *arg); /* called when the kernel has ended the FUSE connection */
    void *arg;
};

struct device {
    struct device_config config;
    struct blob *buffer;
    bool is_watched; /* true while requests are read as they arrive; set by device_watch() */
    bool is_reading; /* true while a worker thread reads a request into `buffer` */
    struct job read_job;
    /* Payload bytes of the previous FUSE request, to detect two WRITEs that together fill one chunk
     * of a file; 0 if that request completed a chunk. */
    size_t last_payload;
    ssize_t read_result;
    pthread_mutex_t mutex;
    pthread_cond_t job_ran;
    /* Number of worker-thread jobs that may still use the FUSE descriptor; guarded by `mutex`. */
    unsigned jobs;
};

void device_init(struct device *device, const struct device_config *config);
/* Frees the request buffer after the node has stopped. Does nothing for a zeroed device. */
void device_free(struct device *device);

/* Starts or stops reading requests as they arrive. Returns 0 or a negative errno. After a stop, one
 * more request may follow unless device_is_idle(). */
int device_watch(struct device *device, bool is_watched);
/* Reads and dispatches a bounded number of pending requests, without blocking. */
void device_read_requests(struct device *device);
/* Writes a reply to the FUSE device like writev(). A large reply may be queued for a worker thread
 * instead. Other threads may call this with small replies. */
ssize_t device_write(struct device *device, int fd, const struct iovec *iov, int count);

/* Returns true if all FUSE replies are written, and no request is being read by a worker thread or
 * waits to be dispatched after such a read. */
bool device_is_idle(struct device *device);
/* Blocks until no worker thread uses the FUSE descriptor, which takes a few milliseconds. Stop
 * reading with device_watch() first. */
void device_wait(struct device *device);

#endif
