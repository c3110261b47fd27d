/* device: reads requests from /dev/fuse and writes replies to it.
 *
 * The event loop does both for small messages. Large replies are written by bulk threads, straight
 * from the chunks' buffers. After the WRITEs of a whole chunk, a bulk thread reads the next request
 * too, into a buffer that can become the chunk. Use these functions on the node's thread. */
#ifndef TOYSTORE_FS_MOUNT_FUSE_DEVICE_H
#define TOYSTORE_FS_MOUNT_FUSE_DEVICE_H

#include "base/blob.h"
#include "embed/node_offload.h"

#include <pthread.h>
#include <sys/uio.h>

enum { DEVICE_WRITE_MAX = 1 << 20 }; /* the data of a WRITE */

struct device_config {
    struct toystore *node;
    int fd;
    /* Gets a request, which it may change, and may share (base/bulk.h) only if it is a WRITE. */
    void (*on_request)(void *arg, void *request, size_t size);
    void (*on_ended)(void *arg); /* the kernel has ended the connection */
    void *arg;
};

struct device {
    struct device_config config;
    struct blob *buffer;
    bool is_watched; /* as device_watch() has set it */
    bool is_reading; /* a thread has `buffer` */
    struct job read_job;
    size_t last_payload; /* of the previous request, if the next may complete a chunk */
    ssize_t read_result;
    pthread_mutex_t mutex;
    pthread_cond_t job_ran;
    unsigned jobs; /* that may still use the descriptor; guarded by the mutex */
};

void device_init(struct device *device, const struct device_config *config);
/* Frees the request buffer after the node has stopped. Does nothing for a zeroed device. */
void device_free(struct device *device);

/* Starts or stops reading requests as they arrive. Returns 0 or a negative errno. After a stop, one
 * more request may follow unless device_is_idle(). */
int device_watch(struct device *device, bool is_watched);
/* Reads and dispatches a bounded number of pending requests, without blocking. */
void device_read_requests(struct device *device);
/* Like writev(), but may only queue a large reply. Other threads may call it with small ones. */
ssize_t device_write(struct device *device, int fd, const struct iovec *iov, int count);

/* Returns true if all replies are written, and no bulk thread's read awaits its dispatch. */
bool device_is_idle(struct device *device);
/* Blocks until no thread uses the descriptor, for a few milliseconds. Stop watching first. */
void device_wait(struct device *device);

#endif
