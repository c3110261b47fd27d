/* grant_decision: decides the queued lock requests of one file, from the locks held in this mount
 * and the lock record's entries for other mounts. Releases are applied first, then the other
 * requests in order of arrival. */
#include "fs/core/locks/locks_priv.h"

enum { WAIT_CYCLE_MAX = 64 }; /* processes in one wait cycle */

/* ---- conflicts ---- */

/* Returns the owner of the lock that `owner` is waiting for, or 0 if it is not waiting. */
static uint64_t waits_for(const struct fs *fs, uint64_t owner)
{
    LIST_ITEMS (const struct file_locks, locked, &fs->locks->files, link) {
        LIST_ITEMS (const struct lock_request, request, &locked->queue, link) {
            if (request->waits_for != 0 && request->lock.owner == owner)
                return request->waits_for;
        }
    }
    return 0;
}

/* Returns true if waiting for `blocker` would deadlock, because its owner waits, directly or not,
 * for the requester. Like the kernel, this checks again whenever the blocking owner changes.
 * flock(2) has no EDEADLK. */
static bool would_deadlock(const struct fs *fs, struct lock_request *request,
                           const struct lock *blocker)
{
    uint64_t owner = blocker && !request->lock.flock ? blocker->owner : 0;
    if (request->waits_for == owner)
        return false;
    request->waits_for = owner;
    for (int i = 0; i < WAIT_CYCLE_MAX && owner != 0; i++) {
        owner = waits_for(fs, owner);
        if (owner == request->lock.owner) {
            request->waits_for = 0;
            return true;
        }
    }
    return false;
}

/* Returns the entry of another mount that holds the delegation or a conflicting lock, or NULL. */
static const struct lock_entry *find_remote_blocker(const struct file_locks *locked,
                                                    const struct lock *lock)
{
    for (size_t i = 0; i < locked->others.count; i++) {
        const struct lock_entry *entry = &locked->others.items[i];
        if (entry->what == LOCK_DELEGATED ||
            (entry->what == LOCK_HELD &&
             (locked->single_mount || locks_conflict(&entry->lock, lock))))
            return entry;
    }
    return NULL;
}

/* Returns true if the request must wait, so that waiters on other mounts have LOCK_YIELD_MS to take
 * a lock that this mount has just released. */
static bool must_yield(struct file_locks *locked, const struct lock_request *request)
{
    uint64_t now_ns = fs_now_ns(locked->fs);
    bool wanted = false;
    for (size_t i = 0; i < locked->others.count && request->waits; i++) {
        struct lock remote_lock = locked->others.items[i].lock;
        if (locked->others.items[i].what != LOCK_WANTED)
            continue;
        if (remote_lock.owner == 0) /* an older mount does not record which lock it waits for */
            remote_lock =
                (struct lock){.flock = request->lock.flock, .exclusive = true, .last = UINT64_MAX};
        if (!locks_conflict(&remote_lock, &request->lock) ||
            lock_table_blocks(&locked->next, &remote_lock))
            continue;
        wanted = true;
        if (lock_is_delegated(locked) ||
            lock_table_blocks(&locked->held, &remote_lock)) /* held until this pass */
            locked->yields_until_ns = now_ns + LOCK_YIELD_MS * 1000000ull;
    }
    if (!wanted || now_ns >= locked->yields_until_ns)
        return false;
    lock_pass_schedule(locked, LOCK_YIELD_MS);
    return true;
}

/* ---- verdicts ---- */

/* Notes, for the next write of the lock record, that this mount is waiting for `lock`. Only the
 * oldest wanted lock is recorded. */
static void record_wanted(struct file_locks *locked, const struct lock *lock)
{
    if (!locked->next_wants)
        locked->next_wanted = *lock;
    locked->next_wants = true;
}

/* Asks the mount that holds the delegation to write out its locks, by recording the request as
 * wanted. Returns the request's verdict, normally STILL_WAITS. A non-blocking request fails with
 * -EAGAIN if that mount does not respond in time. */
static int recall_delegation(struct file_locks *locked, const struct lock_request *request)
{
    record_wanted(locked, &request->lock);
    if (request->waits)
        return STILL_WAITS;
    unsigned timeout_ms = locked->recall_timed_out ? LOCK_SILENT_MS : LOCK_TRY_MS;
    if (lock_time_elapsed(locked, request->since_ns, timeout_ms)) {
        locked->recall_timed_out = true;
        return -EAGAIN;
    }
    lock_pass_schedule(locked, timeout_ms);
    return STILL_WAITS;
}

static int decide_test(const struct file_locks *locked, struct lock_request *request,
                       const struct lock *blocker, bool remote)
{
    request->blocked = blocker != NULL;
    if (blocker == NULL)
        return 0;
    request->blocker = *blocker;
    if (remote) {
        request->blocker.pid = 0; /* the process is on another machine */
        request->blocker.exclusive = blocker->exclusive || locked->single_mount;
    }
    return 0;
}

static int decide_lock(struct file_locks *locked, struct lock_request *request)
{
    const struct lock *lock = &request->lock, *local = lock_table_blocks(&locked->next, lock);
    const struct lock_entry *remote = local ? NULL : find_remote_blocker(locked, lock);
    if (request->waits && would_deadlock(locked->fs, request, local))
        return -EDEADLK;
    bool pinned = remote && remote->what == LOCK_DELEGATED && remote->lock.exclusive;
    if (remote && remote->what == LOCK_DELEGATED && !pinned)
        return recall_delegation(locked, request);
    locked->recall_timed_out = false;
    if (remote && locked->others_state == OTHERS_UNVERIFIED && (pinned || !request->waits))
        return STILL_WAITS; /* the holder's session may have ended; a query is in flight */
    const struct lock *blocker = local ? local : remote ? &remote->lock : NULL;
    if (request->type == LOCK_OP_TEST)
        return decide_test(locked, request, blocker, remote != NULL);
    if (pinned)
        return -ENOLCK;
    if (blocker && lock->flock) /* as in flock(2), a conversion drops the old lock first */
        lock_table_drop(&locked->next, lock);
    if (blocker && !request->waits)
        return -EAGAIN;
    if (blocker || must_yield(locked, request)) {
        if (!local)
            record_wanted(locked, lock);
        return STILL_WAITS;
    }
    if (locked->next.count >= LOCK_ENTRIES_MAX / 4)
        return -ENOLCK;
    lock_table_add(&locked->next, lock);
    return 0;
}

static void close_handle(struct lock_table *table, const struct lock *closed)
{
    size_t kept = 0;
    for (size_t i = 0; i < table->count; i++)
        if (table->items[i].handle != closed->handle)
            table->items[kept++] = table->items[i];
    table->count = kept;
}

/* Copies the held locks to locked->next, and applies the queued unlocks and closes to that copy.
 * They come first so that waiters get the released ranges in the same pass. */
static void apply_releases(struct file_locks *locked)
{
    lock_table_copy(&locked->next, &locked->held);
    LIST_ITEMS (struct lock_request, request, &locked->queue, link) {
        bool unlocks = request->type == LOCK_OP_UNLOCK, closes = request->type == LOCK_OP_CLOSE;
        if (unlocks)
            lock_table_drop(&locked->next, &request->lock);
        else if (closes)
            close_handle(&locked->next, &request->lock);
        request->verdict = unlocks || closes ? 0 : STILL_WAITS;
    }
}

/* Decides every request that is still waiting. Returns true if it granted a shared lock. */
static bool decide_waiting(struct file_locks *locked)
{
    bool shared = false;
    locked->next_wants = false;
    LIST_ITEMS (struct lock_request, request, &locked->queue, link) {
        if (request->verdict != STILL_WAITS)
            continue;
        request->verdict = request->interrupted ? -EINTR : decide_lock(locked, request);
        shared = shared || (request->type == LOCK_OP_LOCK && request->verdict == 0 &&
                            !request->lock.exclusive);
    }
    return shared;
}

void lock_decide(struct file_locks *locked)
{
    apply_releases(locked);
    while (decide_waiting(locked))
        ; /* a downgrade to shared may unblock earlier requests */
    if (locked->unmounting)
        locked->next.count = 0;
}

/* Returns true if the request asks for a shared lock within a lock that its owner holds. */
static bool is_downgrade(const struct lock_table *table, const struct lock_request *request)
{
    const struct lock *wanted = &request->lock;
    if (request->type != LOCK_OP_LOCK || wanted->exclusive || request->interrupted ||
        table->count >= LOCK_ENTRIES_MAX / 4)
        return false;
    for (size_t i = 0; i < table->count; i++) {
        const struct lock *held = &table->items[i];
        if (held->flock == wanted->flock && held->owner == wanted->owner &&
            held->first <= wanted->first && wanted->last <= held->last)
            return true;
    }
    return false;
}

void lock_release(struct file_locks *locked, int error)
{
    apply_releases(locked);
    LIST_ITEMS (struct lock_request, request, &locked->queue, link) {
        if (request->verdict != STILL_WAITS)
            continue;
        request->only_releases = is_downgrade(&locked->next, request);
        if (request->only_releases)
            lock_table_add(&locked->next, &request->lock);
        if (request->only_releases || request->interrupted || !locked->has_brief_deadline)
            request->verdict = request->only_releases ? 0 : error;
    }
}
