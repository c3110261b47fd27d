/* locks: cluster-wide file locks (see locks/locks.h). The requests for a file wait in one queue and
 * are answered in passes (locks/request_state_machine.c). This file has the entry points and the
 * replies. */
#include "fs/core/inodes/application_workarounds.h"
#include "fs/core/locks/locks_priv.h"

#include <stdlib.h>

/* ---- per-file lock state ---- */

struct file_locks *file_locks_of(struct inode *inode)
{
    struct fs *fs = inode->fs;
    const struct content *content = inode->content;
    if (inode->locked)
        return inode->locked;
    struct file_locks *locked = base_alloc(sizeof *locked);
    *locked = (struct file_locks){.fs = fs, .inode = inode};
    locked->file = content && content->loaded ? content->file : inode->seen.file;
    if (content && content_is_lost(content) &&
        content->writers > 0) /* another inode may have its id */
        locked->file = fs->face.op_new(fs->face.arg);
    if (inode->lock_hints == NULL)
        inode->lock_hints = base_alloc(sizeof *inode->lock_hints);
    locked->single_mount = compat_is_sqlite_shm(inode_key(inode));
    locked->directory_count = locked_beside(fs, inode_key(inode));
    ++*locked->directory_count;
    list_init(&locked->queue);
    inode_hold(inode);
    inode->locked = locked;
    list_push_back(&fs->locks->files, &locked->link);
    return locked;
}

void file_locks_free(struct file_locks *locked)
{
    struct inode *inode = locked->inode;
    fs_cancel_timer(locked->fs, &locked->timer);
    --*locked->directory_count;
    list_remove(&locked->link);
    waitq_wake(&locked->fs->store.idle, 0);
    lock_table_free(&locked->held);
    lock_table_free(&locked->next);
    lock_record_free(&locked->others);
    blob_unref(&locked->own);
    free(locked);
    inode->locked = NULL;
    inode_release(inode);
}

/* ---- replying after a pass ---- */

/* A granted lock whose reply waits for revalidation, so that its holder sees earlier writes. */
struct grant {
    struct file_locks *locked;
    struct lock_request *request;
    unsigned delegations; /* locked->delegations at the start; 0: this mount had no delegation */
};

static void request_reply(struct lock_request *request, int error)
{
    if (request->done)
        request->done(request->arg, error, request->blocked ? &request->blocker : NULL);
    free(request);
}

static void request_enqueue(struct file_locks *locked, struct lock_request *request)
{
    request->since_ns = locked->used_ns = fs_now_ns(locked->fs);
    request->verdict = STILL_WAITS;
    list_push_back(&locked->queue, &request->link);
    lock_pass_run(locked);
}

/* Releases a granted lock whose requester is gone, or whose revalidation failed. */
static void undo_grant(struct file_locks *locked, const struct lock *lock)
{
    struct lock_request *unlock = base_alloc(sizeof *unlock);
    *unlock = (struct lock_request){.type = LOCK_OP_UNLOCK, .lock = *lock};
    request_enqueue(locked, unlock);
}

static void grant_on_revalidated(void *arg, int error)
{
    struct grant *grant = arg;
    struct file_locks *locked = grant->locked;
    locked->replying--;
    if (error == 0 && lock_is_delegated(locked) && grant->delegations == locked->delegations)
        locked->revalidated[locked->revalidated_count++ % LOCK_REVALIDATED_MAX] =
            grant->request->lock.pid;
    if (error < 0 || grant->request->done == NULL)
        undo_grant(locked, &grant->request->lock);
    else
        lock_pass_run(locked);
    request_reply(grant->request, error < 0 ? -ENOLCK : 0);
    free(grant);
}

static bool is_revalidated(const struct file_locks *locked, uint32_t process)
{
    for (size_t i = 0; i < min_size(locked->revalidated_count, LOCK_REVALIDATED_MAX); i++)
        if (locked->revalidated[i] == process ||
            locked->revalidated[i] == 0) /* 0 covers all files */
            return true;
    return false;
}

/* Replies to a granted request, after revalidating if necessary. While this mount holds the
 * delegation, no other mount writes under the lock. Each process must still revalidate once,
 * because it may have other files open than the process that locked first. */
static void grant_begin(struct file_locks *locked, struct lock_request *request)
{
    if (lock_is_delegated(locked) && is_revalidated(locked, request->lock.pid) && request->done) {
        request_reply(request, 0);
        return;
    }
    struct grant *grant = base_alloc(sizeof *grant);
    *grant = (struct grant){locked, request, lock_is_delegated(locked) ? locked->delegations : 0};
    locked->replying++;
    bool current = lock_is_delegated(locked) && locked->revalidated_count > 0;
    lock_revalidate(locked->inode, current, request->lock.pid, grant_on_revalidated, grant);
}

static void reply_to_request(struct file_locks *locked, struct lock_request *request)
{
    if (request->type == LOCK_OP_LOCK && request->verdict == 0 && !request->only_releases)
        grant_begin(locked, request);
    else
        request_reply(request, request->verdict);
}

void locks_reply_to_decided(struct file_locks *locked)
{
    struct list waiting, decided, *link;
    list_init(&waiting);
    list_init(&decided);
    while ((link = list_pop_front(&locked->queue)) != NULL) {
        bool waits = container_of(link, struct lock_request, link)->verdict == STILL_WAITS;
        list_push_back(waits ? &waiting : &decided, link);
    }
    while ((link = list_pop_front(&waiting)) != NULL)
        list_push_back(&locked->queue, link);
    locked->replying++; /* keeps `locked` alive during the callbacks */
    while ((link = list_pop_front(&decided)) != NULL)
        reply_to_request(locked, container_of(link, struct lock_request, link));
    locked->replying--;
}

/* ---- entry points ---- */

void locks_on_session_state(struct fs *fs)
{
    LIST_ITEMS (struct file_locks, locked, &fs->locks->files, link)
        if (!list_empty(&locked->queue))
            lock_pass_schedule(locked, 0); /* deferred, because a pass may free `locked` */
}

void locks_check(struct inode *inode)
{
    struct file_locks *locked = inode->locked;
    if (locked == NULL)
        return;
    locked->entries_state = ENTRIES_STALE;
    lock_pass_run(locked);
}

static bool holds(const struct inode *inode, uint64_t owner, uint64_t handle, bool exclusive)
{
    const struct lock_table *held = &inode->locked->held;
    for (size_t i = 0; i < held->count; i++) {
        const struct lock *lock = &held->items[i];
        if ((lock->owner == owner || lock->handle == handle) && (lock->exclusive || !exclusive))
            return true;
    }
    return false;
}

bool locks_held(const struct inode *inode, uint64_t owner, uint64_t handle)
{
    return inode->locked && holds(inode, owner, handle, false);
}

bool locks_defer_writeback(struct inode *inode, const struct fs_lock *lock)
{
    struct file_locks *locked = inode->locked;
    bool first_byte = !lock->flock && lock->type == FS_LOCK_SHARED && lock->first == 0;
    if (inode->fs->config.write_back == NULL || !holds(inode, lock->owner, lock->handle, true))
        return true; /* there is nothing to write back */
    if (first_byte)  /* LMDB has just written the bytes that identify its lock file */
        return false;
    if (!lock_is_delegated(locked) || lock_returns_early(locked))
        return false;
    for (size_t i = 0; i < locked->deferred_count; i++)
        if (locked->deferred[i] == lock->pid)
            return true;
    if (locked->deferred_count == LOCK_DEFERRED_MAX)
        return false;
    locked->deferred[locked->deferred_count++] = lock->pid;
    return true;
}

/* Returns true for an unlock or close that cannot release any lock. It need not wait for the
 * record. */
static bool releases_nothing(const struct inode *inode, const struct lock_request *request)
{
    bool releases = request->type == LOCK_OP_UNLOCK || request->type == LOCK_OP_CLOSE;
    bool queued = inode->locked && !list_empty(&inode->locked->queue);
    return releases && !queued && !locks_held(inode, request->lock.owner, request->lock.handle);
}

void locks_submit(struct inode *inode, struct lock_request *request)
{
    if (releases_nothing(inode, request))
        request_reply(request, 0);
    else
        request_enqueue(file_locks_of(inode), request);
}

void locks_interrupt(struct file_locks *locked, struct lock_request *request)
{
    request->interrupted = true;
    if (lock_pass_active(locked) && request->verdict == 0)
        return; /* it is being granted; undoing that would also drop the owner's earlier locks */
    request->done(request->arg, -EINTR, NULL);
    request->done = NULL;
    request->waits_for = 0;
    if (locked->next_wants) /* the record may already grant it */
        locked->entries_state = ENTRIES_STALE;
    if (!lock_pass_active(locked)) {
        list_remove(&request->link);
        free(request);
    }
    lock_pass_run(locked);
}

void locks_end(struct fs *fs)
{
    LIST_EACH(link, &fs->locks->files)
    {
        struct file_locks *locked = container_of(link, struct file_locks, link);
        LIST_EACH(waiting, &locked->queue)
        {
            struct lock_request *request = container_of(waiting, struct lock_request, link);
            if (request->done)
                request->done(request->arg, -EIO, NULL);
            request->done = NULL;
            request->interrupted = true;
        }
        locked->unmounting = true;
        lock_pass_schedule(locked, 0);
    }
}

void locks_free(struct fs *fs)
{
    LIST_EACH(link, &fs->locks->files)
    {
        struct file_locks *locked = container_of(link, struct file_locks, link);
        LIST_EACH(waiting, &locked->queue)
        free(container_of(waiting, struct lock_request, link));
        file_locks_free(locked);
    }
    sessions_free(fs);
    free(fs->locks);
}
