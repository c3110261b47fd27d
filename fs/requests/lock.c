/* lock: locking, releasing and asking who has locked, as the kernel asks for it.
 *
 * A file that was only just made is published before it is locked: of two mounts that make one at
 * the same moment, the second goes over to the file of the first, and locks that.
 *
 * Enters from mount/ops.c and from the requests on open files; leaves to locks/locks.c and
 * locks/sight.c. */
#include "locks/locks_priv.h"
#include "requests/requests.h"

#include <stdlib.h>

struct requesting {
    struct inode *inode; /* held */
    enum asked asked;
    struct fs_lock lock;
    bool waits;
    fs_done_fn *done;
    void *arg;
};

/* Where the kernel's numbers end, the file does. */
static struct lock locking_lock_from(const struct fs_lock *from)
{
    return (struct lock){.flock = from->flock,
                         .exclusive = from->type == FS_LOCK_EXCLUSIVE,
                         .owner = from->owner,
                         .first = from->first,
                         .last = from->last,
                         .pid = from->pid,
                         .handle = from->handle};
}

static void locking_end(struct requesting *requesting, const struct fs_answer *answer)
{
    struct inode *inode = requesting->inode;
    requesting->done(requesting->arg, answer);
    free(requesting);
    inode_release(inode);
}

static void locking_answered(void *arg, int error, const struct lock *blocker)
{
    struct requesting *requesting = arg;
    struct fs_answer answer = {.error = error, .lock = requesting->lock};
    answer.lock.type = FS_UNLOCK;
    if (blocker) {
        answer.lock.type = blocker->exclusive ? FS_LOCK_EXCLUSIVE : FS_LOCK_SHARED;
        answer.lock.first = blocker->first;
        answer.lock.last = blocker->last;
        answer.lock.pid = blocker->pid;
    }
    locking_end(requesting, &answer);
}

static void locking_ask(struct requesting *requesting)
{
    struct asking *asking = base_alloc(sizeof *asking);
    *asking = (struct asking){.asked = requesting->asked,
                              .lock = locking_lock_from(&requesting->lock),
                              .waits = requesting->waits,
                              .done = locking_answered,
                              .arg = requesting};
    locks_ask(requesting->inode, asking);
}

/* It has a name, or what was written is published. */
static void locking_published(void *arg, int error)
{
    struct requesting *requesting = arg;
    if (error < 0)
        locking_end(requesting, &(struct fs_answer){.error = -ENOLCK});
    else
        locking_ask(requesting);
}

static struct requesting *requesting_new(struct fs *fs, uint64_t node, const struct fs_lock *lock,
                                         fs_done_fn *done, void *arg)
{
    struct inode *inode = inode_get(fs, node);
    if (inode == NULL || inode->control || !fs->config.locks) {
        answer_error(inode ? -ENOLCK : -ESTALE, done, arg);
        return NULL;
    }
    struct requesting *requesting = base_alloc(sizeof *requesting);
    *requesting = (struct requesting){.inode = inode, .lock = *lock, .done = done, .arg = arg};
    inode_hold(inode);
    return requesting;
}

void fs_lock(struct fs *fs, uint64_t node, const struct fs_lock *lock, bool waits, fs_done_fn *done,
             void *arg)
{
    struct inode *inode = inode_get(fs, node);
    if (lock->type == FS_UNLOCK && (inode == NULL || inode->locked == NULL)) {
        answer_ok(done, arg); /* who gives back what he never had is told that it is gone */
        return;
    }
    struct requesting *requesting = requesting_new(fs, node, lock, done, arg);
    if (requesting == NULL)
        return;
    requesting->waits = waits;
    requesting->asked = lock->type == FS_UNLOCK ? ASKED_UNLOCK : ASKED_LOCK;
    struct content *content = inode->content;
    if (content && lock->type != FS_UNLOCK)
        content->never_sloppy = true;
    if (inode->locked && lock->type != FS_LOCK_EXCLUSIVE) /* others may read from now on */
        sight_publish(inode, lock, locking_published, requesting);
    else if (content && !content->base.born && content_dirty(content))
        content_publish(content, locking_published, requesting);
    else
        locking_ask(requesting);
}

void fs_lock_test(struct fs *fs, uint64_t node, const struct fs_lock *lock, fs_done_fn *done,
                  void *arg)
{
    if (fs->config.past) { /* every lock in a snapshot is granted, so none is in the way */
        answer_ok(done, arg);
        return;
    }
    struct requesting *requesting = requesting_new(fs, node, lock, done, arg);
    if (requesting == NULL)
        return;
    requesting->asked = ASKED_TEST;
    locking_ask(requesting);
}

void fs_lock_forget(struct fs *fs, const void *arg)
{
    LIST_EACH(file, &fs->locks->files)
    {
        struct locked *locked = container_of(file, struct locked, link);
        LIST_EACH(link, &locked->row)
        {
            struct asking *asking = container_of(link, struct asking, link);
            const struct requesting *requesting = asking->arg;
            if (asking->asked != ASKED_LOCK || asking->done == NULL || requesting->arg != arg)
                continue;
            locks_forget(locked, asking);
            return;
        }
    }
}

/* ---- mappings of an unknown process ---- */

struct write_back_all {
    size_t pending;
    void (*done)(void *arg);
    void *arg;
};

static void write_back_all_on_dropped(void *arg)
{
    struct write_back_all *all = arg;
    if (--all->pending > 0)
        return;
    all->done(all->arg);
    free(all);
}

/* A writable shared mapping needs a handle opened with O_RDWR, and keeps that handle open. */
void fs_write_back_all(struct fs *fs, void (*done)(void *arg), void *arg)
{
    struct write_back_all *all = base_alloc(sizeof *all);
    struct map dropped = {0};
    *all = (struct write_back_all){.pending = 1, .done = done, .arg = arg};
    for (size_t i = 0; i < fs->inodes->handles.capacity; i++) {
        const struct handle *handle = fs->inodes->handles.objects[i];
        if (handle == NULL || handle->content == NULL || (handle->flags & O_ACCMODE) != O_RDWR)
            continue;
        struct slice node = slice_of(&handle->inode->id, sizeof handle->inode->id);
        if (map_get(&dropped, node))
            continue;
        map_put(&dropped, node, handle->inode);
        all->pending++;
        inode_drop_pages(handle->inode, 0, 0, write_back_all_on_dropped, all);
    }
    map_free(&dropped);
    write_back_all_on_dropped(all);
}

/* ---- files that are being closed ---- */

struct closing {
    struct inode *inode; /* held */
    struct lock lock;    /* what goes */
    enum asked asked;
    struct fs_answer answer; /* to the close */
    fs_done_fn *done;
    void *arg;
};

static void closing_handle_end(void *arg, int error, const struct lock *blocker)
{
    struct closing *closing = arg;
    (void)error;
    (void)blocker;
    closing->done(closing->arg, &closing->answer);
    inode_release(closing->inode);
    free(closing);
}

/* It is published: now the locks go. */
static void locking_closed(void *arg, const struct fs_answer *answer)
{
    struct closing *closing = arg;
    closing->answer = *answer;
    struct asking *asking = base_alloc(sizeof *asking);
    *asking = (struct asking){
        .asked = closing->asked, .lock = closing->lock, .done = closing_handle_end, .arg = closing};
    locks_ask(closing->inode, asking);
}

static struct closing *closing_new(struct inode *inode, enum asked asked, fs_done_fn *done,
                                   void *arg)
{
    struct closing *closing = base_alloc(sizeof *closing);
    *closing = (struct closing){.inode = inode, .asked = asked, .done = done, .arg = arg};
    inode_hold(inode);
    return closing;
}

static void all_published(void *arg, int error)
{
    struct closing *closing = arg;
    (void)error; /* the handle has it still */
    fs_flush(closing->inode->fs, closing->lock.handle, locking_closed, closing);
}

/* A process that closes the file, or is killed, releases its locks as any other: all that it has
 * changed is published before. */
void fs_flush_by(struct fs *fs, uint64_t id, uint64_t owner, uint32_t thread, fs_done_fn *done,
                 void *arg)
{
    const struct handle *handle = handle_get(fs, id);
    if (handle == NULL || handle->inode->locked == NULL) {
        fs_flush(fs, id, done, arg);
        return;
    }
    struct closing *closing = closing_new(handle->inode, ASKED_UNLOCK, done, arg);
    closing->lock = (struct lock){.owner = owner, .last = UINT64_MAX, .handle = id};
    content_unlock(handle->content);
    if (locks_held(handle->inode, owner, id)) {
        const struct fs_lock lock = {
            .owner = owner, .handle = id, .pid = sight_process(fs, thread), .type = FS_UNLOCK};
        sight_publish(handle->inode, &lock, all_published, closing);
    } else {
        all_published(closing, 0);
    }
}

void fs_release(struct fs *fs, uint64_t id, fs_done_fn *done, void *arg)
{
    const struct handle *handle = handle_get(fs, id);
    if (handle == NULL || handle->inode->locked == NULL) {
        handle_release(fs, id, done, arg);
        return;
    }
    struct closing *closing = closing_new(handle->inode, ASKED_CLOSE, done, arg);
    closing->lock.handle = id;
    content_unlock(handle->content);
    handle_release(fs, id, locking_closed, closing);
}
