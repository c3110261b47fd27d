/* cache_coherence: cache coherence for locks. Taking a lock revalidates, so the process sees all
 * writes of earlier holders. Releasing a lock publishes the process's changes.
 *
 * This covers the locked file and every other file that the process has open, because a database
 * writes its journal under the lock of another file. Files opened later are revalidated by their
 * lookup. Other processes get the same consistency as without locks. */
#include "fs/core/locks/locks.h"

#include <stdlib.h>

enum { LINEAGE_MAX = 64 };

struct coherence {
    struct inode *inode; /* reference to the locked file's inode */
    uint32_t process;
    size_t pending;
    int error; /* negative errno for the locked file itself, or 0 */
    void (*done)(void *arg, int error);
    void *arg;
};

static struct coherence *coherence_new(struct inode *inode, uint32_t process,
                                       void (*done)(void *arg, int error), void *arg)
{
    struct coherence *coherence = base_alloc(sizeof *coherence);
    *coherence = (struct coherence){inode, process, .pending = 1, .done = done, .arg = arg};
    inode_hold(inode);
    return coherence;
}

static void coherence_end(struct coherence *coherence)
{
    if (--coherence->pending > 0)
        return;
    coherence->done(coherence->arg, coherence->error);
    inode_release(coherence->inode);
    free(coherence);
}

uint32_t lock_process_of(const struct fs *fs, uint32_t thread)
{
    return fs->config.process_of ? fs->config.process_of(thread) : thread;
}

/* Returns true if the process may have changed `content`. Errs towards true: an unknown process (0)
 * may be any process, and a thread may have ended. */
static bool may_have_written(uint32_t process, const struct content *content)
{
    const struct changers *changers = &content->changers;
    if (process == 0 || changers->anybody || changers->count == 0)
        return true;
    for (size_t i = 0; i < changers->count; i++) {
        uint32_t writer = lock_process_of(content->fs, changers->threads[i]);
        if (writer == process || writer == 0)
            return true;
    }
    return false;
}

/* A process and its ancestors, from any of which it may have inherited an open file. */
struct lineage {
    uint32_t processes[LINEAGE_MAX];
    size_t count;
    bool traced; /* true once the process's ancestors were read; before that, `count` is 1 */
};

static bool lineage_has(struct lineage *lineage, const struct fs *fs, uint32_t process)
{
    while (!lineage->traced && lineage->count < LINEAGE_MAX) {
        uint32_t parent = fs->config.process_parent(lineage->processes[lineage->count - 1]);
        if (parent == 0)
            break;
        lineage->processes[lineage->count++] = parent;
    }
    lineage->traced = true;
    for (size_t i = 0; i < lineage->count; i++)
        if (lineage->processes[i] == process)
            return true;
    return lineage->count == LINEAGE_MAX;
}

/* Returns true if the process may have `handle` open. Errs towards true: FUSE reports only the
 * process that opened a file, not those that inherited it, and a handle that outlives its opener
 * belongs to some descendant that has a new parent by now. */
static bool may_have_open(struct lineage *lineage, struct handle *handle)
{
    const struct fs *fs = handle->inode->fs;
    uint32_t process = lineage->processes[0];
    if (!handle->traced)
        handle->process = lock_process_of(fs, handle->pid);
    handle->traced = true;
    if (process == 0 || handle->process == 0 || handle->process == process)
        return true;
    return fs->config.process_parent && (lineage_has(lineage, fs, handle->process) ||
                                         fs->config.process_has_ended(handle->process));
}

/* ---- releasing ---- */

static void flush_on_published(void *arg, int error)
{
    (void)error; /* the writer gets the error */
    coherence_end(arg);
}

static void publish_dirty_files(void *arg)
{
    struct coherence *coherence = arg;
    struct fs *fs = coherence->inode->fs;
    struct list *link = fs->contents->all.next;
    while (link != &fs->contents->all) {
        struct content *content = content_ref(container_of(link, struct content, link));
        if (content_dirty(content) && (content == coherence->inode->content ||
                                       may_have_written(coherence->process, content))) {
            coherence->pending++;
            content_unlock(content);
            content_publish(content, flush_on_published, coherence);
        }
        link = content->link.next;
        content_unref(content);
    }
    coherence_end(coherence);
}

/* Has the kernel write back the process's mapped pages, and then publishes the locked file and the
 * other files that the process may have changed. */
static void publish_mapped(struct coherence *coherence)
{
    const struct fs_config *config = &coherence->inode->fs->config;
    config->write_back(config->arg, coherence->process, coherence->inode->id, publish_dirty_files,
                       coherence);
}

void lock_flush(struct inode *inode, const struct fs_lock *lock, void (*done)(void *arg, int error),
                void *arg)
{
    struct coherence *coherence = coherence_new(inode, lock->pid, done, arg);
    if (locks_defer_writeback(inode, lock))
        publish_dirty_files(coherence);
    else
        publish_mapped(coherence);
}

void lock_flush_deferred(struct inode *inode, const uint32_t *processes, size_t count,
                         void (*done)(void *arg, int error), void *arg)
{
    struct coherence *all = coherence_new(inode, 0, done, arg);
    all->pending += count;
    for (size_t i = 0; i < count; i++)
        publish_mapped(coherence_new(inode, processes[i], flush_on_published, all));
    coherence_end(all);
}

/* ---- acquiring ---- */

/* The revalidation of one file. */
struct revalidation {
    struct coherence *coherence;
    struct inode *inode; /* reference to the inode being revalidated */
    bool locked;
};

static void revalidation_end(struct revalidation *revalidation, int error)
{
    struct coherence *coherence = revalidation->coherence;
    if (revalidation->locked)
        coherence->error = error;
    inode_release(revalidation->inode);
    free(revalidation);
    coherence_end(coherence);
}

static void revalidate_on_pages_dropped(void *arg)
{
    revalidation_end(arg, 0);
}

/* Ends a file's revalidation once the kernel has dropped its old pages. Waits for that even if the
 * version was already loaded: another request may have just loaded it, while the kernel still has
 * the old pages. */
static void revalidate_on_loaded(void *arg, int error)
{
    struct revalidation *revalidation = arg;
    if (error < 0 && error != -ESTALE)
        revalidation_end(revalidation, error);
    else
        inode_wait_dropped(revalidation->inode, revalidate_on_pages_dropped, revalidation);
}

/* Loads the version that was just read into the open file's content. A file that was removed
 * elsewhere keeps its content for the processes that have it open. A file other than the locked one
 * that is being read switches only to a version that appends to it. */
static void revalidate_on_entry_read(void *arg, int error, const struct seen *seen)
{
    struct revalidation *revalidation = arg;
    struct content *content = revalidation->inode->content;
    bool gone = error == -ENOENT || error == -ESTALE || (error == 0 && !kind_is_file(seen->kind));
    if (content == NULL || gone)
        revalidation_end(revalidation, 0);
    else if (error < 0)
        revalidation_end(revalidation, error);
    else
        content_revalidate(content, seen, !revalidation->locked && content->readers > 0,
                           revalidate_on_loaded, revalidation);
}

/* Starts reading the file's newest version from the store, now that the local changes are
 * published. */
static void revalidate_on_published(void *arg, int error)
{
    struct revalidation *revalidation = arg;
    (void)error; /* the writer gets the error */
    inode_revalidate(revalidation->inode, revalidate_on_entry_read, revalidation);
}

static void revalidate_file(struct coherence *coherence, struct inode *inode, bool locked)
{
    struct content *content = inode->content;
    if (content == NULL || !content->loaded || content_nameless(content) || !content->base.born)
        return; /* no other mount can have changed it */
    if (!locked && inode_has_local_state(inode))
        return; /* a local writer is still changing it */
    struct revalidation *revalidation = base_alloc(sizeof *revalidation);
    *revalidation = (struct revalidation){coherence, inode, locked};
    inode_hold(inode);
    coherence->pending++;
    content_publish(content, revalidate_on_published, revalidation);
}

void lock_revalidate(struct inode *inode, bool current, uint32_t pid,
                     void (*done)(void *arg, int error), void *arg)
{
    struct fs *fs = inode->fs;
    struct coherence *coherence = coherence_new(inode, pid, done, arg);
    struct lineage lineage = {.processes = {pid}, .count = 1};
    if (!current)
        revalidate_file(coherence, inode, true);
    for (size_t i = 0; i < fs->inodes->handles.capacity; i++) {
        struct handle *handle = fs->inodes->handles.objects[i];
        if (handle && handle->content && handle->inode != inode && may_have_open(&lineage, handle))
            revalidate_file(coherence, handle->inode, false);
    }
    coherence_end(coherence);
}
