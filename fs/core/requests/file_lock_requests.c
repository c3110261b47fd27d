/* file_lock_requests: the kernel's requests to take, release and test locks.
 *
 * A new file is published before it is locked. If two mounts create it concurrently, the second
 * thereby switches to the first one's file, and locks that. */
#include "fs/core/locks/locks_priv.h"
#include "fs/core/requests/requests.h"

#include <stdlib.h>

struct lock_op {
    struct inode *inode; /* reference to the inode of the file to lock or unlock */
    enum lock_op_type type;
    struct fs_lock lock;
    bool waits;
    struct fs_answer closed; /* the result of a close, while its locks are being released */
    uint32_t closer;         /* id of the thread that sent the FLUSH */
    fs_done_fn *done;
    void *arg;
};

/* Converts the kernel's lock. A range that ends at the largest offset extends to end of file. */
static struct lock lock_from_kernel(const struct fs_lock *from)
{
    return (struct lock){.flock = from->flock,
                         .exclusive = from->type == FS_LOCK_EXCLUSIVE,
                         .owner = from->owner,
                         .first = from->first,
                         .last = from->last,
                         .pid = from->pid,
                         .handle = from->handle};
}

static void lock_op_end(struct lock_op *op, const struct fs_answer *answer)
{
    struct inode *inode = op->inode;
    op->done(op->arg, answer);
    free(op);
    inode_release(inode);
}

static void lock_on_answer(void *arg, int error, const struct lock *blocker)
{
    struct lock_op *op = arg;
    struct fs_answer answer = {.error = error, .lock = op->lock};
    answer.lock.type = FS_UNLOCK;
    if (blocker) {
        answer.lock.type = blocker->exclusive ? FS_LOCK_EXCLUSIVE : FS_LOCK_SHARED;
        answer.lock.first = blocker->first;
        answer.lock.last = blocker->last;
        answer.lock.pid = blocker->pid;
    }
    lock_op_end(op, &answer);
}

static void lock_op_submit(struct lock_op *op,
                           void (*done)(void *arg, int error, const struct lock *blocker))
{
    struct lock_request *request = base_alloc(sizeof *request);
    *request = (struct lock_request){.type = op->type,
                                     .lock = lock_from_kernel(&op->lock),
                                     .waits = op->waits,
                                     .done = done,
                                     .arg = op};
    locks_submit(op->inode, request);
}

/* Submits the lock request after the new file, or the changes made under the lock, have been
 * published. Replies -ENOLCK if that failed. */
static void lock_on_published(void *arg, int error)
{
    struct lock_op *op = arg;
    if (error < 0)
        lock_op_end(op, &(struct fs_answer){.error = -ENOLCK});
    else
        lock_op_submit(op, lock_on_answer);
}

static struct lock_op *lock_op_new(struct inode *inode, enum lock_op_type type, struct fs_lock lock,
                                   fs_done_fn *done, void *arg)
{
    struct lock_op *op = base_alloc(sizeof *op);
    *op = (struct lock_op){.inode = inode, .type = type, .lock = lock, .done = done, .arg = arg};
    inode_hold(inode);
    return op;
}

/* Returns true if `inode`, which may be NULL, can be locked. Otherwise answers with the error. */
static bool lock_check(const struct inode *inode, fs_done_fn *done, void *arg)
{
    if (inode && !inode->control && inode->fs->config.locks)
        return true;
    answer_error(inode ? -ENOLCK : -ESTALE, done, arg);
    return false;
}

void fs_lock(struct fs *fs, uint64_t node, const struct fs_lock *lock, bool waits, fs_done_fn *done,
             void *arg)
{
    struct inode *inode = inode_get(fs, node);
    if (lock->type == FS_UNLOCK && (inode == NULL || inode->locked == NULL)) {
        answer_ok(done, arg); /* releasing a lock that is not held succeeds */
        return;
    }
    if (!lock_check(inode, done, arg))
        return;
    enum lock_op_type type = lock->type == FS_UNLOCK ? LOCK_OP_UNLOCK : LOCK_OP_LOCK;
    struct lock_op *op = lock_op_new(inode, type, *lock, done, arg);
    op->waits = waits;
    struct content *content = inode->content;
    if (content && lock->type != FS_UNLOCK)
        content_note_lock(content);
    if (inode->locked && lock->type != FS_LOCK_EXCLUSIVE) /* others may read from now on */
        lock_flush(inode, lock, lock_on_published, op);
    else if (content && !content->base.born && content_dirty(content))
        content_publish(content, lock_on_published, op);
    else
        lock_op_submit(op, lock_on_answer);
}

void fs_lock_test(struct fs *fs, uint64_t node, const struct fs_lock *lock, fs_done_fn *done,
                  void *arg)
{
    if (fs->config.is_snapshot) { /* every lock in a snapshot is granted, so none is in the way */
        answer_ok(done, arg);
        return;
    }
    struct inode *inode = inode_get(fs, node);
    if (lock_check(inode, done, arg))
        lock_op_submit(lock_op_new(inode, LOCK_OP_TEST, *lock, done, arg), lock_on_answer);
}

bool fs_lock_cancel(struct fs *fs, const void *arg)
{
    LIST_ITEMS (struct file_locks, locked, &fs->locks->files, link) {
        LIST_ITEMS (struct lock_request, request, &locked->queue, link) {
            const struct lock_op *op = request->arg;
            if (request->type != LOCK_OP_LOCK || request->done == NULL || op->arg != arg)
                continue;
            locks_interrupt(locked, request);
            return true;
        }
    }
    return false;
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

/* Makes the kernel write back and drop the pages of every file that is open with O_RDWR, then calls
 * `done`. A writable shared mapping needs such a handle, and keeps it open. */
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

static void close_on_unlocked(void *arg, int error, const struct lock *blocker)
{
    struct lock_op *op = arg;
    (void)error;
    (void)blocker;
    lock_op_end(op, &op->closed);
}

/* Releases the locks, now that the file is flushed. */
static void close_on_flushed(void *arg, const struct fs_answer *answer)
{
    struct lock_op *op = arg;
    op->closed = *answer;
    lock_op_submit(op, close_on_unlocked);
}

static void close_on_published(void *arg, int error)
{
    struct lock_op *op = arg;
    (void)error; /* the handle keeps the error */
    handle_flush(op->inode->fs, op->lock.handle, op->closer, close_on_flushed, op);
}

/* Flushes a handle that is being closed, and releases the locks of `owner` on its file. Closing the
 * file, also by being killed, releases locks like an explicit unlock: all changes of the process
 * are published first. */
void fs_flush_by(struct fs *fs, uint64_t id, uint64_t owner, uint32_t thread, fs_done_fn *done,
                 void *arg)
{
    const struct handle *handle = handle_get(fs, id);
    if (handle == NULL || handle->inode->locked == NULL) {
        handle_flush(fs, id, thread, done, arg);
        return;
    }
    struct fs_lock all = {.type = FS_UNLOCK, .owner = owner, .last = UINT64_MAX, .handle = id};
    struct lock_op *op = lock_op_new(handle->inode, LOCK_OP_UNLOCK, all, done, arg);
    op->closer = thread;
    content_unlock(handle->content);
    if (locks_held(handle->inode, owner, id)) {
        const struct fs_lock lock = {
            .owner = owner, .handle = id, .pid = lock_process_of(fs, thread), .type = FS_UNLOCK};
        lock_flush(handle->inode, &lock, close_on_published, op);
    } else {
        close_on_published(op, 0);
    }
}

void fs_release(struct fs *fs, uint64_t id, fs_done_fn *done, void *arg)
{
    const struct handle *handle = handle_get(fs, id);
    if (handle == NULL || handle->inode->locked == NULL) {
        handle_release(fs, id, done, arg);
        return;
    }
    struct fs_lock all = {.type = FS_UNLOCK, .handle = id};
    struct lock_op *op = lock_op_new(handle->inode, LOCK_OP_CLOSE, all, done, arg);
    content_unlock(handle->content);
    handle_release(fs, id, close_on_flushed, op);
}
