/* Reads requests from /dev/fuse and writes replies to it; see device.h. */
#include "mount/fuse/device.h"

#include "base/bulk_buffer.h"

#include <linux/fuse.h>
#include <poll.h>
#include <stdlib.h>
#include <toystore/toystore.h>
#include <unistd.h>

enum {
    WRITE_HEADERS_SIZE = sizeof(struct fuse_in_header) + sizeof(struct fuse_write_in),
    BUFFER_SIZE = DEVICE_WRITE_MAX + 4096,
    REQUESTS_A_TURN = 64,
    NEXT_WRITE_WAIT_MS = 2
};

void device_init(struct device *device, const struct device_config *config)
{
    *device = (struct device){.config = *config, .buffer = bulk_new(BUFFER_SIZE)};
    pthread_mutex_init(&device->mutex, NULL);
    pthread_cond_init(&device->job_ran, NULL);
}

void device_free(struct device *device)
{
    if (device->buffer == NULL)
        return;
    blob_unref(&device->buffer);
    pthread_cond_destroy(&device->job_ran);
    pthread_mutex_destroy(&device->mutex);
}

/* ---- jobs ---- */

static void job_begins(struct device *device)
{
    pthread_mutex_lock(&device->mutex);
    device->jobs++;
    pthread_mutex_unlock(&device->mutex);
}

static void job_ends(struct device *device)
{
    pthread_mutex_lock(&device->mutex);
    device->jobs--;
    pthread_cond_signal(&device->job_ran);
    pthread_mutex_unlock(&device->mutex);
}

bool device_is_idle(struct device *device)
{
    pthread_mutex_lock(&device->mutex);
    bool has_jobs = device->jobs > 0;
    pthread_mutex_unlock(&device->mutex);
    return !has_jobs && !device->is_reading;
}

void device_wait(struct device *device)
{
    pthread_mutex_lock(&device->mutex);
    while (device->jobs > 0)
        pthread_cond_wait(&device->job_ran, &device->mutex);
    pthread_mutex_unlock(&device->mutex);
}

/* ---- requests ---- */

static ssize_t read_request(const struct device *device)
{
    ssize_t size = read(device->config.fd, device->buffer->data, BUFFER_SIZE);
    return size < 0 ? -errno : size;
}

enum next_reader { NEXT_NONE, NEXT_LOOP, NEXT_THREAD };

/* Dispatches the request that read_request() has read, or handles its error. Returns whether the
 * event loop, a bulk thread or neither should read the next request at once. */
static enum next_reader take_request(struct device *device, ssize_t size)
{
    const struct device_config *config = &device->config;
    if (size == -EAGAIN || size == -EINTR || size == -ENOENT) /* ENOENT: it was interrupted */
        return NEXT_NONE;
    if (size < (ssize_t)sizeof(struct fuse_in_header)) {
        config->on_ended(config->arg);
        return NEXT_NONE;
    }
    bool is_large = is_bulk((size_t)size);
    size_t payload = (size_t)size - min_size((size_t)size, WRITE_HEADERS_SIZE);
    bool ends_chunk =
        payload == DEVICE_WRITE_MAX || device->last_payload + payload == DEVICE_WRITE_MAX;
    device->last_payload = ends_chunk ? 0 : payload;
    if (is_large)
        bulk_narrow(slice_of(device->buffer->data, (size_t)size));
    config->on_request(config->arg, device->buffer->data, (size_t)size);
    if (is_large && !bulk_reuse(device->buffer)) {
        bulk_drop_before(device->buffer->data + WRITE_HEADERS_SIZE);
        blob_unref(&device->buffer);
        device->buffer = bulk_new(BUFFER_SIZE);
    }
    return ends_chunk && device->is_watched ? NEXT_THREAD : NEXT_LOOP;
}

static void on_readable(void *arg, int fd)
{
    (void)fd;
    device_read_requests(arg);
}

static int update_watch(struct device *device)
{
    bool loop_reads = device->is_watched && !device->is_reading;
    return toystore_watch(device->config.node, device->config.fd, loop_reads ? on_readable : NULL,
                          device);
}

int device_watch(struct device *device, bool is_watched)
{
    device->is_watched = is_watched;
    return update_watch(device);
}

static void read_run(struct job *job)
{
    struct device *device = container_of(job, struct device, read_job);
    poll(&(struct pollfd){.fd = device->config.fd, .events = POLLIN}, 1, NEXT_WRITE_WAIT_MS);
    device->read_result = read_request(device);
    job_ends(device);
}

static void read_on_thread(struct device *device);

static void read_on_done(struct job *job)
{
    struct device *device = container_of(job, struct device, read_job);
    device->is_reading = false;
    if (job->cancelled)
        job_ends(device);
    else if (take_request(device, device->read_result) == NEXT_THREAD)
        read_on_thread(device);
    else if (device->is_watched)
        update_watch(device);
}

static void read_on_thread(struct device *device)
{
    device->is_reading = true;
    device->read_job = (struct job){.run = read_run, .done = read_on_done};
    update_watch(device);
    job_begins(device);
    node_offload_request(device->config.node, &device->read_job);
}

void device_read_requests(struct device *device)
{
    enum next_reader next = device->is_reading ? NEXT_NONE : NEXT_LOOP;
    for (int i = 0; i < REQUESTS_A_TURN && next == NEXT_LOOP; i++)
        next = take_request(device, read_request(device));
    if (next == NEXT_THREAD)
        read_on_thread(device);
}

/* ---- replies ---- */

struct reply {
    struct job job;
    struct device *device;
    int count;
    struct iovec *iov;
    struct blob *pieces[];
};

static void reply_free(struct reply *reply)
{
    for (int i = 0; i < reply->count; i++)
        blob_unref(&reply->pieces[i]);
    free(reply->iov);
    free(reply);
}

static void reply_run(struct job *job)
{
    struct reply *reply = container_of(job, struct reply, job);
    ssize_t written = writev(reply->device->config.fd, reply->iov, reply->count);
    (void)written; /* it fails only if no caller waits for the data any more */
    job_ends(reply->device);
}

static void reply_on_done(struct job *job)
{
    if (job->cancelled)
        reply_run(job);
    reply_free(container_of(job, struct reply, job));
}

/* Creates a job that writes a reply from its bulk buffers. Returns NULL if much of the reply is in
 * other memory, and would have to be copied. */
static struct reply *reply_new(struct device *device, const struct iovec *iov, int count)
{
    struct reply *reply = base_alloc(sizeof *reply + (size_t)count * sizeof(struct blob *));
    size_t copied = 0;
    reply->job = (struct job){.run = reply_run, .done = reply_on_done};
    reply->device = device;
    reply->iov = base_alloc((size_t)count * sizeof *reply->iov);
    for (int i = 0; i < count; i++) {
        struct slice bytes = slice_of(iov[i].iov_base, iov[i].iov_len);
        struct blob *piece = bytes.size > 0 ? bulk_find(bytes) : NULL;
        copied += piece == NULL ? bytes.size : 0;
        if (is_bulk(copied)) {
            reply_free(reply);
            return NULL;
        }
        piece = piece != NULL ? piece : blob_copy(bytes);
        reply->iov[i] = (struct iovec){piece->data, piece->size};
        reply->pieces[reply->count++] = piece;
    }
    return reply;
}

ssize_t device_write(struct device *device, int fd, const struct iovec *iov, int count)
{
    size_t size = 0;
    for (int i = 0; i < count; i++)
        size += iov[i].iov_len;
    bool is_large = is_offloaded(size - min_size(size, sizeof(struct fuse_out_header)));
    struct reply *reply = is_large ? reply_new(device, iov, count) : NULL;
    if (reply == NULL)
        return writev(fd, iov, count);
    job_begins(device);
    node_offload(device->config.node, &reply->job);
    return (ssize_t)size;
}
