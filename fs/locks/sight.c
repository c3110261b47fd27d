/* sight: what a lock is for: who takes one sees all that was written before by those who had
 * it, and who releases one has published.
 *
 * That is true of the locked file, and of whatever else the same process has open: a database
 * writes its journal under the lock of another file. What is opened later is looked up anyway. For
 * other processes files go on as between mounts without locks.
 *
 * Enters from locks/locks.c and requests/lock.c; leaves to content/publish.c, inodes/refresh.c and
 * content/content.c. */
#include "locks/locks.h"

#include <stdlib.h>

enum { LINEAGE_MAX = 64 };

struct sight {
    struct inode *inode; /* held: the locked file */
    uint32_t process;
    size_t pending;
    int error; /* of the locked file */
    void (*done)(void *arg, int error);
    void *arg;
};

static struct sight *sight_new(struct inode *inode, uint32_t process,
                               void (*done)(void *arg, int error), void *arg)
{
    struct sight *sight = base_alloc(sizeof *sight);
    *sight = (struct sight){inode, process, .pending = 1, .done = done, .arg = arg};
    inode_hold(inode);
    return sight;
}

static void sight_end(struct sight *sight)
{
    if (--sight->pending > 0)
        return;
    struct sight ended = *sight;
    free(sight);
    ended.done(ended.arg, ended.error);
    inode_release(ended.inode);
}

uint32_t sight_process(const struct fs *fs, uint32_t thread)
{
    return fs->config.process_of ? fs->config.process_of(thread) : thread;
}

/* Errs towards true: an unknown process (0) may be any, and a thread may have ended. */
static bool wrote(uint32_t process, const struct content *content)
{
    const struct changers *changers = &content->changers;
    if (process == 0 || changers->anybody || changers->count == 0)
        return true;
    for (size_t i = 0; i < changers->count; i++) {
        uint32_t writer = sight_process(content->fs, changers->threads[i]);
        if (writer == process || writer == 0)
            return true;
    }
    return false;
}

/* A process and its ancestors, from any of which it may have inherited an open file. */
struct lineage {
    uint32_t processes[LINEAGE_MAX];
    size_t count;
    bool traced; /* the ancestors were read; before that, count is 1 */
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

/* Errs towards true. FUSE reports only who opened a file, not who has inherited it; a handle that
 * outlives its opener belongs to some descendant that has a new parent by now. */
static bool may_have_open(struct lineage *lineage, struct handle *handle)
{
    const struct fs *fs = handle->inode->fs;
    uint32_t process = lineage->processes[0];
    if (!handle->traced)
        handle->process = sight_process(fs, handle->pid);
    handle->traced = true;
    if (process == 0 || handle->process == 0 || handle->process == process)
        return true;
    return fs->config.process_parent && (lineage_has(lineage, fs, handle->process) ||
                                         fs->config.process_has_ended(handle->process));
}

/* ---- releasing ---- */

static void published_one(void *arg, int error)
{
    (void)error; /* who wrote it hears of it */
    sight_end(arg);
}

static void publish(void *arg)
{
    struct sight *sight = arg;
    struct fs *fs = sight->inode->fs;
    struct list *link = fs->contents->all.next;
    while (link != &fs->contents->all) {
        struct content *content = content_ref(container_of(link, struct content, link));
        if (content_dirty(content) &&
            (content == sight->inode->content || wrote(sight->process, content))) {
            sight->pending++;
            content_unlock(content);
            content_publish(content, published_one, sight);
        }
        link = content->link.next;
        content_unref(content);
    }
    sight_end(sight);
}

/* What the process has changed through mappings is the kernel's so far. */
static void publish_mapped(struct sight *sight)
{
    const struct fs_config *config = &sight->inode->fs->config;
    config->write_back(config->arg, sight->process, sight->inode->id, publish, sight);
}

void sight_publish(struct inode *inode, const struct fs_lock *lock,
                   void (*done)(void *arg, int error), void *arg)
{
    struct sight *sight = sight_new(inode, lock->pid, done, arg);
    if (locks_owe(inode, lock))
        publish(sight);
    else
        publish_mapped(sight);
}

void sight_publish_owed(struct inode *inode, const uint32_t *processes, size_t count,
                        void (*done)(void *arg, int error), void *arg)
{
    struct sight *all = sight_new(inode, 0, done, arg);
    all->pending += count;
    for (size_t i = 0; i < count; i++)
        publish_mapped(sight_new(inode, processes[i], published_one, all));
    sight_end(all);
}

/* ---- taking ---- */

/* One file that is to show its newest version. */
struct renewal {
    struct sight *sight;
    struct inode *inode; /* held */
    bool locked;
};

static void renewal_end(struct renewal *renewal, int error)
{
    struct sight *sight = renewal->sight;
    if (renewal->locked)
        sight->error = error;
    inode_release(renewal->inode);
    free(renewal);
    sight_end(sight);
}

static void renewal_pages_dropped(void *arg)
{
    renewal_end(arg, 0);
}

/* Somebody else may have loaded it a moment ago, and the kernel has the pages from before still. */
static void renewal_renewed(void *arg, int error)
{
    struct renewal *renewal = arg;
    if (error < 0 && error != -ESTALE)
        renewal_end(renewal, error);
    else
        inode_wait_dropped(renewal->inode, renewal_pages_dropped, renewal);
}

/* One that was removed elsewhere stays what it is for who has it open. Of another file than the
 * locked one nobody may be in the middle. */
static void renewal_looked(void *arg, int error, const struct seen *seen)
{
    struct renewal *renewal = arg;
    struct content *content = renewal->inode->content;
    bool gone = error == -ENOENT || error == -ESTALE || (error == 0 && !kind_is_file(seen->kind));
    if (content == NULL || gone)
        renewal_end(renewal, 0);
    else if (error < 0)
        renewal_end(renewal, error);
    else
        content_renew(content, seen, !renewal->locked && content->readers > 0, renewal_renewed,
                      renewal);
}

/* What was written here is over the newest version once it is published. */
static void renewal_published(void *arg, int error)
{
    struct renewal *renewal = arg;
    (void)error; /* who wrote it hears of it */
    inode_look(renewal->inode, renewal_looked, renewal);
}

static void renewal_renew(struct sight *sight, struct inode *inode, bool locked)
{
    struct content *content = inode->content;
    if (content == NULL || !content->loaded || content_nameless(content) || !content->base.born)
        return; /* nobody else knows it */
    if (!locked && inode_ahead(inode))
        return; /* its writer is in the middle of it */
    struct renewal *renewal = base_alloc(sizeof *renewal);
    *renewal = (struct renewal){sight, inode, locked};
    inode_hold(inode);
    sight->pending++;
    content_publish(content, renewal_published, renewal);
}

void sight_renew(struct inode *inode, bool current, uint32_t pid,
                 void (*done)(void *arg, int error), void *arg)
{
    struct fs *fs = inode->fs;
    struct sight *sight = sight_new(inode, pid, done, arg);
    struct lineage lineage = {.processes = {pid}, .count = 1};
    if (!current)
        renewal_renew(sight, inode, true);
    for (size_t i = 0; i < fs->inodes->handles.capacity; i++) {
        struct handle *handle = fs->inodes->handles.objects[i];
        if (handle && handle->content && handle->inode != inode && may_have_open(&lineage, handle))
            renewal_renew(sight, handle->inode, false);
    }
    sight_end(sight);
}
