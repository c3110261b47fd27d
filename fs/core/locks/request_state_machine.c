/* request_state_machine: the state machine that answers the queued lock requests of one file.
 *
 * A pass reads the lock record, unless this mount holds the delegation. It decides the requests
 * (locks/grant_decision.c), writes the record if that has to change, and then replies. If another
 * mount wrote the record first, the pass reads it again. If no other mount is expected in the
 * record, the pass skips the read and relies on the condition of its put. If the record is
 * unavailable, releases take effect locally and are written later, and all other requests fail. */
#include "fs/core/locks/locks_priv.h"

#define STATE(name) PASS_##name
#define TO(name)    (1u << PASS_##name)
#define PASS_STATES(S)                                                                             \
    S(IDLE, pass_end, TO(LOCAL) | TO(READ) | TO(DECIDE))                                           \
    S(LOCAL, pass_local, TO(IDLE) | TO(READ) | TO(DECIDE))                                         \
    S(READ, pass_read, TO(DECIDE) | TO(FAIL))                                                      \
    S(DECIDE, pass_decide, TO(FLUSH) | TO(WRITE))                                                  \
    S(FLUSH, pass_flush, TO(WRITE))                                                                \
    S(WRITE, pass_write, TO(COMMIT) | TO(READ) | TO(FAIL))                                         \
    S(COMMIT, pass_commit, TO(IDLE))                                                               \
    S(FAIL, pass_fail, TO(IDLE))
enum { PASS_STATES(OPERATION_ENUM) };

static void pass_end(struct file_locks *), pass_local(struct file_locks *),
    pass_read(struct file_locks *), pass_decide(struct file_locks *),
    pass_flush(struct file_locks *), pass_write(struct file_locks *),
    pass_commit(struct file_locks *), pass_fail(struct file_locks *);

static bool others_only_wait(const struct file_locks *locked)
{
    for (size_t i = 0; i < locked->others.count; i++)
        if (locked->others.items[i].what != LOCK_WANTED)
            return false;
    return true;
}

static bool pass_invariant(const struct file_locks *locked)
{
    /* Other mounts must be able to see every lock that is held here. */
    if (locked->held.count > 0 && locked->ownership == OWNS_NOTHING && !locked->unmounting)
        return false;
    if (locked->others_state == OTHERS_GUESSED && locked->others.count > 0)
        return false;
    if (locked->state == PASS_LOCAL)
        return lock_is_delegated(locked) && locked->entries_state == ENTRIES_CURRENT;
    if (locked->state != PASS_WRITE && locked->state != PASS_COMMIT)
        return true;
    /* A delegated file has no other holder. A delegation ends, and its deferred writeback is done,
     * before the put that lets another mount in. */
    if (locked->next_ownership >= OWNS_DELEGATION)
        return others_only_wait(locked);
    return !lock_is_delegated(locked);
}

static void pass_trace(const struct file_locks *locked, const char *type, const char *from,
                       const char *to)
{
    fs_trace(locked->fs, inode_key(locked->inode), type, from, to);
}

STATE_MACHINE(file_locks, PASS_STATES, pass_invariant, pass_trace)

bool lock_pass_active(const struct file_locks *locked)
{
    return locked->state != PASS_IDLE;
}

/* ---- the delegation ---- */

bool lock_returns_early(const struct file_locks *locked)
{
    return locked->inode == locked->fs->locks->turn || locked->inode->lock_hints->brief_takes > 0;
}

static bool is_idle(const struct file_locks *locked)
{
    return locked->held.count == 0 && list_empty(&locked->queue) &&
           (locked->unmounting || lock_returns_early(locked) ||
            lock_time_elapsed(locked, locked->used_ns, LOCK_IDLE_MS));
}

/* Returns true if processes share the file's memory and hold locks on it, so that no other mount
 * may lock it. */
static bool has_shared_memory_locks(const struct file_locks *locked)
{
    return locked->inode->has_mutexes && locked->next.count > 0;
}

/* Sets locked->next_ownership: whether this mount will have a delegation, entries or nothing in the
 * lock record after this pass. If the record lists no other mount, the delegation is kept for the
 * next local request. */
static void decide_ownership(struct file_locks *locked)
{
    bool unclaimed = locked->others.count == 0 && !locked->inode->has_mutexes &&
                     locked->fs->locks->mode == LOCKS_SERVING;
    bool used = locked->next.count > 0 || (lock_is_delegated(locked) && !is_idle(locked));
    if (!locked->unmounting && has_shared_memory_locks(locked) && others_only_wait(locked))
        locked->next_ownership = OWNS_PINNED;
    else if (!locked->unmounting && unclaimed && used)
        locked->next_ownership = OWNS_DELEGATION;
    else if (locked->next.count > 0 || locked->next_wants)
        locked->next_ownership = OWNS_ENTRIES;
    else
        locked->next_ownership = OWNS_NOTHING;
}

/* ---- starting a pass ---- */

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
    fs_cancel_timer(locked->fs, &locked->timer);
    locked->timer_ns = at_ns;
    locked->timer = face->after(face->arg, (unsigned)ms, pass_on_timer, locked);
}

/* With no work pending, frees `locked` if it is unused, or else arms its timer and its watch. */
static void wait_for_work(struct file_locks *locked)
{
    if (locked->ownership == OWNS_NOTHING && locked->held.count == 0 &&
        list_empty(&locked->queue) && locked->replying == 0 && locked->watch == WATCH_NONE) {
        file_locks_free(locked);
        return;
    }
    if (locked->entries_state == ENTRIES_STALE)
        lock_pass_schedule(locked, LOCK_RETRY_MS);
    else if (lock_is_delegated(locked) && locked->held.count == 0)
        lock_pass_schedule(locked, lock_returns_early(locked) ? 0 : LOCK_IDLE_MS);
    if (lock_is_delegated(locked) || !list_empty(&locked->queue))
        lock_watch(locked);
}

static bool has_work(const struct file_locks *locked)
{
    bool left = locked->ownership == OWNS_ENTRIES && locked->held.count == 0;
    bool ends = locked->unmounting && (locked->ownership != OWNS_NOTHING || locked->held.count > 0);
    return !list_empty(&locked->queue) || locked->entries_state != ENTRIES_CURRENT || left ||
           ends || (lock_is_delegated(locked) && is_idle(locked)) || lock_needs_rewrite(locked);
}

/* Returns true if this mount holds a valid delegation, and may decide without the lock record. */
static bool can_decide_locally(const struct file_locks *locked)
{
    struct toystore_op now = fs_session(locked->fs);
    return lock_is_delegated(locked) && locked->entries_state == ENTRIES_CURRENT &&
           !is_idle(locked) && !lock_time_elapsed(locked, locked->contact_ns, LOCK_DELEGATION_MS) &&
           session_equal(&now, &locked->session) && !lock_needs_rewrite(locked);
}

/* Moves the pass on to reading the lock record, or straight to deciding on the guess that the
 * record is unchanged. A wrong guess costs more than a read, so guessing requires that the last
 * read found no change, or that this mount holds the delegation and is therefore notified of
 * changes. */
static void read_or_guess(struct file_locks *locked)
{
    bool guess = locked->others.count == 0 &&
                 (lock_is_delegated(locked) || locked->inode->lock_hints->foreseen) &&
                 locked->entries_state == ENTRIES_CURRENT && !locked->put_in_doubt;
    if (guess)
        locked->others_state = OTHERS_GUESSED;
    file_locks_move(locked, guess ? PASS_DECIDE : PASS_READ);
}

static void pass_begin(struct file_locks *locked, bool loaded)
{
    locked->rerun = lock_pass_active(locked);
    if (locked->rerun)
        return;
    if (!has_work(locked))
        wait_for_work(locked);
    else if (can_decide_locally(locked))
        file_locks_move(locked, PASS_LOCAL);
    else if (loaded)
        file_locks_move(locked, PASS_DECIDE);
    else
        read_or_guess(locked);
}

void lock_pass_run(struct file_locks *locked)
{
    pass_begin(locked, false);
}

void lock_pass_run_loaded(struct file_locks *locked)
{
    pass_begin(locked, true);
}

/* ---- the states ---- */

static void apply_next_table(struct file_locks *locked)
{
    struct content *content = locked->inode->content;
    struct lock_table before = locked->held;
    locked->held = locked->next;
    locked->next = before;
    locked->conflicts = 0;
    if (content)
        content_set_lock_session(content, locked->held.count > 0 ? locked->session
                                                                 : (struct toystore_op){0});
}

/* Decides and applies the queued requests locally, because this mount holds the delegation. Goes on
 * to the lock record only if the delegation must be pinned or unpinned. */
static void pass_local(struct file_locks *locked)
{
    lock_record_free(&locked->others);
    lock_decide(locked);
    if (has_shared_memory_locks(locked) != (locked->ownership == OWNS_PINNED)) {
        read_or_guess(locked);
        return;
    }
    apply_next_table(locked);
    file_locks_move(locked, PASS_IDLE);
}

static void pass_on_record_read(struct file_locks *locked, int error)
{
    file_locks_move(locked, error < 0 ? PASS_FAIL : PASS_DECIDE);
}

static void pass_read(struct file_locks *locked)
{
    lock_read(locked, pass_on_record_read);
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

static void pass_decide(struct file_locks *locked)
{
    lock_decide(locked);
    decide_ownership(locked);
    file_locks_move(locked, locked->next_ownership >= OWNS_DELEGATION ? PASS_WRITE : PASS_FLUSH);
}

static void pass_on_deferred_published(void *arg, int error)
{
    struct file_locks *locked = arg;
    (void)error;
    decide_ownership(locked); /* only now is it known whether processes share the file's memory */
    file_locks_move(locked, PASS_WRITE);
}

static void publish_deferred(void *arg, int error)
{
    struct file_locks *locked = arg;
    size_t deferred_count = locked->deferred_count;
    (void)error; /* the writer gets the error */
    locked->deferred_count = 0;
    lock_flush_deferred(locked->inode, locked->deferred, deferred_count, pass_on_deferred_published,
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

/* Publishes the changes that other mounts must see before they share the file's locks: deferred
 * writeback, and pages dirtied before page copies were kept. Ends the delegation, then moves the
 * pass on to writing the lock record. */
static void pass_flush(struct file_locks *locked)
{
    bool had_no_copies = writes_beside_others(locked) && page_diff_begin(locked->inode);
    bool was_delegated = lock_is_delegated(locked);
    if (was_delegated) /* from now on, an unlock cannot defer its writeback */
        locked->ownership = OWNS_ENTRIES;
    if (had_no_copies)
        inode_wait_dropped(locked->inode, publish_whole_pages, locked);
    else if (was_delegated)
        publish_deferred(locked, 0);
    else
        file_locks_move(locked, PASS_WRITE);
}

static void pass_on_record_written(struct file_locks *locked, int error)
{
    if (error == -EAGAIN && ++locked->conflicts < LOCK_CONFLICTS_MAX)
        file_locks_move(locked, PASS_READ);
    else
        file_locks_move(locked, error < 0 ? PASS_FAIL : PASS_COMMIT);
}

static void pass_write(struct file_locks *locked)
{
    lock_write(locked, pass_on_record_written);
}

static void pass_commit(struct file_locks *locked)
{
    struct lock_hints *hints = locked->inode->lock_hints;
    bool was_delegated = lock_is_delegated(locked);
    apply_next_table(locked);
    locked->ownership = locked->next_ownership;
    locked->entries_state = ENTRIES_CURRENT;
    if (!was_delegated)
        locked->revalidated_count = 0;
    if (!was_delegated && lock_is_delegated(locked)) {
        locked->delegations++;
        if (hints->brief_takes > 0)
            hints->brief_takes--;
    }
    file_locks_move(locked, PASS_IDLE);
}

static void pass_fail(struct file_locks *locked)
{
    lock_release(locked, -ENOLCK);
    apply_next_table(locked);
    if (locked->unmounting)
        locked->ownership = OWNS_NOTHING;
    locked->entries_state = locked->ownership == OWNS_NOTHING ? ENTRIES_CURRENT : ENTRIES_STALE;
    file_locks_move(locked, PASS_IDLE);
}

static void pass_end(struct file_locks *locked)
{
    locks_reply_to_decided(locked);
    /* Return an idle delegation at once, so that the put precedes any request that follows the
     * reply to the unlock. */
    if (locked->rerun ||
        (lock_is_delegated(locked) && locked->entries_state != ENTRIES_STALE && is_idle(locked)))
        lock_pass_run(locked);
    else
        wait_for_work(locked);
}
