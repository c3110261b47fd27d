/* invalidate: asynchronous invalidation of the kernel's cached pages and dentries. */
#ifndef TOYSTORE_FS_MOUNT_FUSE_INVALIDATE_H
#define TOYSTORE_FS_MOUNT_FUSE_INVALIDATE_H

#include "base/base.h"

struct invalidate_queue;

struct invalidate_config {
    /* Invalidates a range of a file's pages in the kernel's cache, and returns when they are gone.
     * Called on the worker thread. */
    void (*drop)(void *arg, uint64_t node, uint64_t offset, uint64_t size);
    /* Invalidates the kernel's dentry `name` in `parent`. Called on the worker thread. */
    void (*forget)(void *arg, uint64_t parent, const char *name);
    /* Runs `call` on the thread that serves the kernel's requests. Returns -EBUSY if it must be
     * retried, or another error if that thread has ended. */
    int (*post)(void *arg, void (*call)(void *call_arg), void *call_arg);
    void *arg;
};

/* Creates an invalidation queue and starts its worker thread. Returns 0, or -EAGAIN if the thread
 * cannot be created. */
int invalidate_new(const struct invalidate_config *config, struct invalidate_queue **ret_pages);

/* Queues the invalidation of a range of the node's cached pages, after which the worker posts
 * `done` (may be NULL). The kernel first writes back dirty pages and waits for readers, so their
 * requests must be served meanwhile, and must not wait for `done`. */
void invalidate_pages(struct invalidate_queue *pages, uint64_t node, uint64_t offset, uint64_t size,
                      void (*done)(void *done_arg), void *done_arg);
/* Runs `call` on the queue's worker thread, then `done` on the thread that serves FUSE requests. A
 * call that opens files of the mount needs a queue of its own, because an OPEN may wait for
 * invalidate_pages(). */
void invalidate_call(struct invalidate_queue *pages, void (*call)(void *arg),
                     void (*done)(void *arg), void *arg);
/* Queues the invalidation of the dentry `name` in the directory `parent`. This needs the
 * directory's kernel lock, which a lookup may hold while it waits for invalidate_pages(). So use a
 * separate queue for dentries. Does nothing if the same invalidation is still waiting. */
void invalidate_dentry(struct invalidate_queue *pages, uint64_t parent, const char *name);
/* Ends invalidation: runs `ended` on the thread that serves FUSE requests once all queued jobs are
 * done. Later jobs complete without calling the kernel. */
void invalidate_end(struct invalidate_queue *pages, void (*ended)(void *ended_arg),
                    void *ended_arg);
/* Closes the queue: the worker starts no further job and posts no further callback. Call it before
 * the thread that receives the posts ends. */
void invalidate_close(struct invalidate_queue *pages);

/* Returns true if a job is queued or in progress. */
bool invalidate_busy(struct invalidate_queue *pages);

/* Returns true if the queue is closed and no job is in progress. */
bool invalidate_idle(struct invalidate_queue *pages);

/* Waits for the worker thread to end, and frees the queue. Call it after invalidate_close(). */
void invalidate_free(struct invalidate_queue *pages);

#endif
