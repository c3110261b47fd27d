/* locks: cluster-wide file locks (see locks/locks.h). The requests for a file wait in one queue and
 * are answered in passes.
 *
 * A pass reads the lock record, unless this mount holds the delegation. It decides the requests
 * (locks/decide.c), writes the record if that has to change, and then replies. If another mount
 * wrote the record first, the pass restarts. If no other mount is expected in the record, the pass
 * skips the read and relies on the condition of its put. */
#include "inodes/compat.h"
#include "locks/locks_priv.h"

#include <stdlib.h>

/* ---- per-file lock state ---- */

static struct file_locks *locked_of(struct inode *inode)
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
    locked->alone = compat_is_sqlite_shm(inode_key(inode));
    locked->brief = inode == fs->locks->turn;
    locked->beside = locked_beside(fs, inode_key(inode));
    ++*locked->beside;
    list_init(&locked->row);
    inode_hold(inode);
    inode->locked = locked;
    list_push_back(&fs->locks->files, &locked->link);
    return locked;
}

static void locked_free(struct file_locks *locked)
{
    struct inode *inode = locked->inode;
    if (locked->timer)
        locked->fs->face.cancel(locked->fs->face.arg, locked->timer);
    --*locked->beside;
    list_remove(&locked->link);
    waitq_wake(&locked->fs->store.idle, 0);
    lock_table_free(&locked->here);
    lock_table_free(&locked->next);
    lock_record_free(&locked->others);
    blob_unref(&locked->own);
    free(locked);
    inode->locked = NULL;
    inode_release(inode);
}

static void pass_on_timer(void *arg)
{
    struct file_locks *locked = arg;
    locked->timer = 0;
    lock_pass_run(locked);
}

void lock_pass_schedule(struct file_locks *locked, uint64_t ms)
{
    struct store_face *face = &locked->fs->face;
    uint64_t at_ns = fs_now_ns(locked->fs) + ms * 1000000;
    if (locked->timer && locked->timer_ns <= at_ns)
        return;
    if (locked->timer)
        face->cancel(face->arg, locked->timer);
    locked->timer_ns = at_ns;
    locked->timer = face->after(face->arg, (unsigned)ms, pass_on_timer, locked);
}

/* ---- replying after a pass ---- */

/* A granted lock whose reply waits for revalidation, so that its holder sees earlier writes. */
struct grant {
    struct file_locks *locked;
    struct lock_request *asking;
    unsigned taken; /* locked->taken at the start; 0: this mount had no delegation */
};

static void request_reply(struct lock_request *asking, int error)
{
    if (asking->done)
        asking->done(asking->arg, error, asking->blocked ? &asking->blocker : NULL);
    free(asking);
}

static void request_enqueue(struct file_locks *locked, struct lock_request *asking)
{
    asking->since_ns = locked->used_ns = fs_now_ns(locked->fs);
    asking->verdict = STILL_WAITS;
    list_push_back(&locked->row, &asking->link);
    lock_pass_run(locked);
}

/* Releases a granted lock whose requester is gone, or whose revalidation failed. */
static void undo_grant(struct file_locks *locked, const struct lock *lock)
{
    struct lock_request *unlock = base_alloc(sizeof *unlock);
    *unlock = (struct lock_request){.asked = LOCK_OP_UNLOCK, .lock = *lock};
    request_enqueue(locked, unlock);
}

static void grant_on_revalidated(void *arg, int error)
{
    struct grant *grant = arg;
    struct file_locks *locked = grant->locked;
    locked->renewing--;
    if (error == 0 && locked->whole && grant->taken == locked->taken)
        locked->renewed[locked->renewed_count++ % LOCK_RENEWED_MAX] = grant->asking->lock.pid;
    if (error < 0 || grant->asking->done == NULL)
        undo_grant(locked, &grant->asking->lock);
    else
        lock_pass_run(locked);
    request_reply(grant->asking, error < 0 ? -ENOLCK : 0);
    free(grant);
}

static bool is_revalidated(const struct file_locks *locked, uint32_t process)
{
    for (size_t i = 0; i < min_size(locked->renewed_count, LOCK_RENEWED_MAX); i++)
        if (locked->renewed[i] == process || locked->renewed[i] == 0) /* 0 covers all files */
            return true;
    return false;
}

/* Replies to a granted request, after revalidating if necessary. While this mount holds the
 * delegation, no other mount writes under the lock. Each process must still revalidate once,
 * because it may have other files open than the process that locked first. */
static void grant_begin(struct file_locks *locked, struct lock_request *asking)
{
    if (locked->whole && is_revalidated(locked, asking->lock.pid) && asking->done) {
        request_reply(asking, 0);
        return;
    }
    struct grant *grant = base_alloc(sizeof *grant);
    *grant = (struct grant){locked, asking, locked->whole ? locked->taken : 0};
    locked->renewing++;
    bool current = locked->whole && locked->renewed_count > 0;
    lock_revalidate(locked->inode, current, asking->lock.pid, grant_on_revalidated, grant);
}

static void reply_to_request(struct file_locks *locked, struct lock_request *asking)
{
    if (asking->asked == LOCK_OP_LOCK && asking->verdict == 0)
        grant_begin(locked, asking);
    else
        request_reply(asking, asking->verdict);
}

static void reply_to_decided(struct file_locks *locked)
{
    struct list waiting, decided, *link;
    list_init(&waiting);
    list_init(&decided);
    while ((link = list_pop_front(&locked->row)) != NULL) {
        bool waits = container_of(link, struct lock_request, link)->verdict == STILL_WAITS;
        list_push_back(waits ? &waiting : &decided, link);
    }
    while ((link = list_pop_front(&waiting)) != NULL)
        list_push_back(&locked->row, link);
    locked->renewing++; /* keeps `locked` alive during the callbacks */
    while ((link = list_pop_front(&decided)) != NULL)
        reply_to_request(locked, container_of(link, struct lock_request, link));
    locked->renewing--;
}

/* ---- a pass ---- */

/* Returns true if the delegation is to be returned right after the last unlock. The next mount then
 * finds no record, and need not recall the delegation. */
static bool returns_delegation_early(const struct file_locks *locked)
{
    return locked->brief || locked->inode->lock_hints->brief_takes > 0;
}

static bool is_idle(const struct file_locks *locked)
{
    return locked->here.count == 0 && list_empty(&locked->row) &&
           (locked->ends || returns_delegation_early(locked) ||
            lock_time_elapsed(locked, locked->used_ns, LOCK_IDLE_MS));
}

/* With no work pending, frees `locked` if it is unused, or else arms its timer and its watch. */
static void wait_for_work(struct file_locks *locked)
{
    bool held = locked->whole || locked->here.count > 0 || !list_empty(&locked->row);
    if (!held && !locked->stands && locked->renewing == 0 && !locked->watching) {
        locked_free(locked);
        return;
    }
    if (locked->stale)
        lock_pass_schedule(locked, LOCK_RETRY_MS);
    else if (locked->whole && locked->here.count == 0)
        lock_pass_schedule(locked, returns_delegation_early(locked) ? 0 : LOCK_IDLE_MS);
    if (locked->whole || !list_empty(&locked->row))
        lock_watch(locked);
}

static void pass_end(struct file_locks *locked)
{
    locked->turning = false;
    reply_to_decided(locked);
    /* Return an idle delegation at once, so that the put precedes any request that follows the
     * reply to the unlock. */
    if (locked->again || (locked->whole && !locked->stale && is_idle(locked)))
        lock_pass_run(locked);
    else
        wait_for_work(locked);
}

static void apply_next_table(struct file_locks *locked)
{
    struct content *content = locked->inode->content;
    struct lock_table before = locked->here;
    locked->here = locked->next;
    locked->next = before;
    locked->turns = 0;
    if (content)
        content_set_lock_session(content, locked->here.count > 0 ? locked->session
                                                                 : (struct toystore_op){0});
}

/* Ends a pass that could not read or write the record. Releases take effect locally, and are
 * written to the record later. */
static void pass_fail(struct file_locks *locked, int error)
{
    lock_release(locked, error);
    apply_next_table(locked);
    locked->stale = locked->stands;
    if (locked->ends)
        locked->stands = locked->whole = locked->stale = false;
    pass_end(locked);
}

static void pass_on_record_read(struct file_locks *locked, int error);

static void pass_on_record_written(struct file_locks *locked, int error)
{
    if (error == -EAGAIN && ++locked->turns < LOCK_CONFLICTS_MAX) {
        lock_read(locked, pass_on_record_read);
        return;
    }
    if (error < 0) {
        pass_fail(locked, -ENOLCK);
        return;
    }
    apply_next_table(locked);
    if (!locked->whole || !locked->next_whole)
        locked->renewed_count = 0;
    bool takes = !locked->whole && locked->next_whole;
    locked->taken += takes;
    if (takes && locked->inode->lock_hints->brief_takes > 0)
        locked->inode->lock_hints->brief_takes--;
    locked->whole = locked->next_whole;
    locked->kept = locked->next_kept;
    locked->stands = locked->whole || locked->next_wants || locked->here.count > 0;
    locked->stale = locked->asked_for = false;
    pass_end(locked);
}

static bool others_only_wait(const struct file_locks *locked)
{
    for (size_t i = 0; i < locked->others.count; i++)
        if (locked->others.items[i].what != LOCK_WANTED)
            return false;
    return true;
}

/* Returns true if processes share the file's memory and hold locks on it, so that no other mount
 * may lock it. */
static bool has_shared_memory_locks(const struct file_locks *locked)
{
    return locked->inode->has_mutexes && locked->next.count > 0;
}

/* Decides whether this mount holds the delegation after this pass. If the record lists no other
 * mount, the delegation is kept for the next local request. */
static void decide_delegation(struct file_locks *locked)
{
    bool unclaimed = locked->others.count == 0 && !locked->inode->has_mutexes;
    bool used = locked->next.count > 0 || (locked->whole && !is_idle(locked));
    locked->next_kept =
        !locked->ends && has_shared_memory_locks(locked) && others_only_wait(locked);
    locked->next_whole = locked->next_kept || (!locked->ends && unclaimed && used);
}

static void pass_on_deferred_published(void *arg, int error)
{
    struct file_locks *locked = arg;
    (void)error;
    decide_delegation(locked); /* only now is it known whether processes share the file's memory */
    lock_write(locked, pass_on_record_written);
}

static void publish_deferred(void *arg, int error)
{
    struct file_locks *locked = arg;
    size_t owing_count = locked->owing_count;
    (void)error; /* the writer gets the error */
    locked->owing_count = 0;
    lock_flush_deferred(locked->inode, locked->owing, owing_count, pass_on_deferred_published,
                        locked);
}

/* Publishes the pages that were written back in full for lack of a copy to compare with. Published
 * later, they could overwrite other mounts' writes to the same pages. */
static void publish_whole_pages(void *arg)
{
    struct file_locks *locked = arg;
    struct content *content = locked->inode->content;
    if (content)
        content_publish(content, publish_deferred, locked);
    else
        publish_deferred(locked, 0);
}

/* Returns true if this mount locks part of the file for writing while other mounts use it too. */
static bool writes_beside_others(const struct file_locks *locked)
{
    for (size_t i = 0; i < locked->next.count && locked->others.count > 0; i++) {
        const struct lock *lock = &locked->next.items[i];
        if (lock->exclusive && !lock->flock && (lock->first > 0 || lock->last < INT64_MAX))
            return true;
    }
    return false;
}

static void pass_on_record_read(struct file_locks *locked, int error)
{
    if (error < 0) {
        pass_fail(locked, error);
        return;
    }
    lock_decide(locked);
    decide_delegation(locked);
    bool had_no_twins = writes_beside_others(locked) && page_diff_begin(locked->inode);
    if (locked->next_whole || (!locked->whole && !had_no_twins)) {
        lock_write(locked, pass_on_record_written);
        return;
    }
    locked->whole = false; /* from now on, an unlock cannot defer its writeback */
    if (had_no_twins)
        inode_wait_dropped(locked->inode, publish_whole_pages, locked);
    else
        publish_deferred(locked, 0);
}

/* Returns true if this mount holds a valid delegation, and may decide without the lock record. */
static bool can_decide_locally(const struct file_locks *locked)
{
    struct toystore_op now = fs_session(locked->fs);
    return locked->whole && !locked->asked_for && !locked->stale && !is_idle(locked) &&
           !lock_time_elapsed(locked, locked->heard_ns, LOCK_DELEGATION_MS) &&
           session_equal(&now, &locked->session);
}

/* Returns true if the pass may put the record without reading it. A wrong guess costs more than a
 * read, so this requires that the last read found no change, or that this mount holds the
 * delegation and is therefore notified of changes. */
static bool may_skip_read(const struct file_locks *locked)
{
    return locked->others.count == 0 && (locked->whole || locked->inode->lock_hints->foreseen) &&
           !locked->asked_for && !locked->stale && !locked->doubtful;
}

static bool has_work(const struct file_locks *locked)
{
    bool left = locked->stands && !locked->whole && locked->here.count == 0;
    bool ends = locked->ends && (locked->stands || locked->here.count > 0);
    return !list_empty(&locked->row) || locked->stale || locked->asked_for || left || ends ||
           (locked->whole && is_idle(locked));
}

void lock_pass_run(struct file_locks *locked)
{
    locked->again = locked->turning;
    if (locked->turning)
        return;
    bool read = locked->read; /* valid for this pass only */
    locked->read = false;
    if (!has_work(locked)) {
        wait_for_work(locked);
        return;
    }
    locked->turning = true;
    bool local = can_decide_locally(locked);
    if (local) {
        lock_record_free(&locked->others);
        lock_decide(locked);
    }
    if (!local || has_shared_memory_locks(locked) != locked->kept) {
        locked->guessed = !read && may_skip_read(locked);
        if (read || locked->guessed)
            pass_on_record_read(locked, 0);
        else
            lock_read(locked, pass_on_record_read);
        return;
    }
    apply_next_table(locked);
    pass_end(locked);
}

/* ---- entry points ---- */

void locks_on_session_state(struct fs *fs)
{
    LIST_EACH(link, &fs->locks->files)
    {
        struct file_locks *locked = container_of(link, struct file_locks, link);
        if (!list_empty(&locked->row))
            lock_pass_schedule(locked, 0); /* deferred, because a pass may free `locked` */
    }
}

void locks_check(struct inode *inode)
{
    struct file_locks *locked = inode->locked;
    if (locked == NULL)
        return;
    locked->stale = true;
    lock_pass_run(locked);
}

static bool holds(const struct inode *inode, uint64_t owner, uint64_t handle, bool exclusive)
{
    const struct lock_table *here = &inode->locked->here;
    for (size_t i = 0; i < here->count; i++) {
        const struct lock *lock = &here->items[i];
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
    if (!locked->whole || returns_delegation_early(locked))
        return false;
    for (size_t i = 0; i < locked->owing_count; i++)
        if (locked->owing[i] == lock->pid)
            return true;
    if (locked->owing_count == LOCK_DEFERRED_MAX)
        return false;
    locked->owing[locked->owing_count++] = lock->pid;
    return true;
}

/* Returns true for an unlock or close that cannot release any lock. It need not wait for the
 * record. */
static bool releases_nothing(const struct inode *inode, const struct lock_request *asking)
{
    bool releases = asking->asked == LOCK_OP_UNLOCK || asking->asked == LOCK_OP_CLOSE;
    bool queued = inode->locked && !list_empty(&inode->locked->row);
    return releases && !queued && !locks_held(inode, asking->lock.owner, asking->lock.handle);
}

void locks_submit(struct inode *inode, struct lock_request *asking)
{
    if (releases_nothing(inode, asking))
        request_reply(asking, 0);
    else
        request_enqueue(locked_of(inode), asking);
}

void locks_interrupt(struct file_locks *locked, struct lock_request *asking)
{
    asking->interrupted = true;
    if (locked->turning && asking->verdict == 0)
        return; /* it is being granted; undoing that would also drop the owner's earlier locks */
    asking->done(asking->arg, -EINTR, NULL);
    asking->done = NULL;
    asking->waits_for = 0;
    locked->stale = locked->stale || locked->next_wants; /* the record may already grant it */
    if (!locked->turning) {
        list_remove(&asking->link);
        free(asking);
    }
    lock_pass_run(locked);
}

void locks_end(struct fs *fs)
{
    LIST_EACH(link, &fs->locks->files)
    {
        struct file_locks *locked = container_of(link, struct file_locks, link);
        LIST_EACH(waiting, &locked->row)
        {
            struct lock_request *asking = container_of(waiting, struct lock_request, link);
            if (asking->done)
                asking->done(asking->arg, -EIO, NULL);
            asking->done = NULL;
            asking->interrupted = true;
        }
        locked->ends = true;
        lock_pass_schedule(locked, 0);
    }
}

void locks_free(struct fs *fs)
{
    LIST_EACH(link, &fs->locks->files)
    {
        struct file_locks *locked = container_of(link, struct file_locks, link);
        LIST_EACH(waiting, &locked->row)
        free(container_of(waiting, struct lock_request, link));
        locked_free(locked);
    }
    sessions_free(fs);
    free(fs->locks);
}
