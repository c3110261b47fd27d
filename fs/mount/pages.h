/* pages: has the kernel forget its pages of a file, or a name, without waiting for it. */
#ifndef TOYSTORE_FS_MOUNT_PAGES_H
#define TOYSTORE_FS_MOUNT_PAGES_H

#include "base/base.h"

struct pages;

struct pages_config {
    /* Tells the kernel, and returns when the pages are gone. Called on a thread of its own. */
    void (*drop)(void *arg, uint64_t node, uint64_t offset, uint64_t size);
    void (*forget)(void *arg, uint64_t parent, const char *name); /* the same, of a name */
    /* Runs `call` on the thread that serves the kernel's requests. -EBUSY: not yet; another error:
     * that thread has ended. */
    int (*post)(void *arg, void (*call)(void *call_arg), void *call_arg);
    void *arg;
};

int pages_new(const struct pages_config *config, struct pages **ret_pages); /* -EAGAIN: no thread */
/* Posts `done` (may be NULL) when the kernel has forgotten them. It writes dirty pages back first
 * and waits for readers: their requests must be answered meanwhile, and may not wait for `done`. */
void pages_drop(struct pages *pages, uint64_t node, uint64_t offset, uint64_t size,
                void (*done)(void *done_arg), void *done_arg);
/* Runs `call` on the thread, then posts `done`. A call that opens files of the mount needs a
 * `pages` of its own, because an OPEN may wait for pages_drop(). */
void pages_call(struct pages *pages, void (*call)(void *arg), void (*done)(void *arg), void *arg);
/* Who looks for a name beside it has the kernel's lock: nobody that waits for pages_drop may stand
 * behind this, so it wants a `pages` of its own. */
void pages_forget(struct pages *pages, uint64_t parent, const char *name);
/* Posts `ended` when all that was asked for before has happened. The kernel is told nothing more:
 * what is asked for later is done at once. */
void pages_end(struct pages *pages, void (*ended)(void *ended_arg), void *ended_arg);
/* Before the thread that is posted to ends: posts nothing any more. */
void pages_close(struct pages *pages);
bool pages_idle(struct pages *pages); /* closed, and the kernel is not being told anything */
void pages_free(struct pages *pages); /* closed; waits until it is idle */

#endif
