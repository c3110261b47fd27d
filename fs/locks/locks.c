/* locks: locks that hold in all mounts (locks/locks.h): what is asked of a file waits in one row,
 * and is answered in turns.
 *
 * A turn reads the record, unless this mount has the file whole; decides (locks/decide.c); writes
 * down what follows, when the record does not say so already; and then answers. When somebody else
 * was faster, it begins again. Where no other mount is expected in the record, the turn does not
 * read it first: the condition of its put finds out.
 *
 * Enters from mount/ops.c and from the requests on open files; leaves to locks/record.c and
 * locks/sight.c.
 */
#include "locks/locks_priv.h"

#include <stdlib.h>

/* ---- the files that are locked, or were lately ---- */

/* SQLite's shared memory is a mapped file: two mounts would not see each other's. */
static bool is_shared_memory(struct slice key)
{
    static const char end[] = "-shm";
    size_t size = sizeof end - 1;
    return key.size > size && memcmp(key.data + key.size - size, end, size) == 0;
}

static struct locked *locked_of(struct inode *inode)
{
    struct fs *fs = inode->fs;
    const struct content *content = inode->content;
    if (inode->locked)
        return inode->locked;
    struct locked *locked = base_alloc(sizeof *locked);
    *locked = (struct locked){.fs = fs, .inode = inode};
    locked->file = content && content->loaded ? content->file : inode->seen.file;
    if (content && content->astray && content->writers > 0) /* it may be another inode's by now */
        locked->file = fs->face.op_new(fs->face.arg);
    locked->alone = is_shared_memory(inode_key(inode));
    locked->brief = inode == fs->locks->turn;
    locked->beside = locked_beside(fs, inode_key(inode));
    ++*locked->beside;
    list_init(&locked->row);
    inode_hold(inode);
    inode->locked = locked;
    list_push_back(&fs->locks->files, &locked->link);
    return locked;
}

static void locked_free(struct locked *locked)
{
    struct inode *inode = locked->inode;
    if (locked->timer)
        locked->fs->face.cancel(locked->fs->face.arg, locked->timer);
    --*locked->beside;
    list_remove(&locked->link);
    lock_table_free(&locked->here);
    lock_table_free(&locked->next);
    lock_record_free(&locked->others);
    blob_unref(&locked->own);
    free(locked);
    inode->locked = NULL;
    inode_release(inode);
}

static void turn_due(void *arg)
{
    struct locked *locked = arg;
    locked->timer = 0;
    locked_turn(locked);
}

void locked_turn_after(struct locked *locked, uint64_t ms)
{
    struct store_face *face = &locked->fs->face;
    uint64_t at_ns = fs_now_ns(locked->fs) + ms * 1000000;
    if (locked->timer && locked->timer_ns <= at_ns)
        return;
    if (locked->timer)
        face->cancel(face->arg, locked->timer);
    locked->timer_ns = at_ns;
    locked->timer = face->after(face->arg, (unsigned)ms, turn_due, locked);
}

/* ---- the end of a turn ---- */

/* Who has a lock sees what was written before: then it is told so. */
struct renewing {
    struct locked *locked;
    struct asking *asking;
    unsigned taken; /* as locked->taken, when it began; 0: this mount did not have the file whole */
};

static void turn_answer(struct asking *asking, int error)
{
    if (asking->done)
        asking->done(asking->arg, error, asking->blocked ? &asking->blocker : NULL);
    free(asking);
}

static void turn_ask(struct locked *locked, struct asking *asking)
{
    asking->since_ns = locked->used_ns = fs_now_ns(locked->fs);
    asking->verdict = STILL_WAITS;
    list_push_back(&locked->row, &asking->link);
    locked_turn(locked);
}

/* Nobody waits for it any more, or it cannot be used. */
static void turn_give_back(struct locked *locked, const struct lock *lock)
{
    struct asking *unlock = base_alloc(sizeof *unlock);
    *unlock = (struct asking){.asked = ASKED_UNLOCK, .lock = *lock};
    turn_ask(locked, unlock);
}

static void turn_renewed(void *arg, int error)
{
    struct renewing *renewing = arg;
    struct locked *locked = renewing->locked;
    locked->renewing--;
    if (error == 0 && locked->whole && renewing->taken == locked->taken)
        locked->renewed[locked->renewed_count++ % LOCK_RENEWED_MAX] = renewing->asking->lock.pid;
    if (error < 0 || renewing->asking->done == NULL)
        turn_give_back(locked, &renewing->asking->lock);
    else
        locked_turn(locked);
    turn_answer(renewing->asking, error < 0 ? -ENOLCK : 0);
    free(renewing);
}

static bool is_renewed(const struct locked *locked, uint32_t process)
{
    for (size_t i = 0; i < min_size(locked->renewed_count, LOCK_RENEWED_MAX); i++)
        if (locked->renewed[i] == process || locked->renewed[i] == 0) /* 0 renews all files */
            return true;
    return false;
}

/* While this mount has the file whole, no other mount writes under the lock. Each process must
 * still catch up once, because it may have other files open than the one that locked first. */
static void granted(struct locked *locked, struct asking *asking)
{
    if (locked->whole && is_renewed(locked, asking->lock.pid) && asking->done) {
        turn_answer(asking, 0);
        return;
    }
    struct renewing *renewing = base_alloc(sizeof *renewing);
    *renewing = (struct renewing){locked, asking, locked->whole ? locked->taken : 0};
    locked->renewing++;
    bool current = locked->whole && locked->renewed_count > 0;
    sight_renew(locked->inode, current, asking->lock.pid, turn_renewed, renewing);
}

static void turn_answer_one(struct locked *locked, struct asking *asking)
{
    if (asking->asked == ASKED_LOCK && asking->verdict == 0)
        granted(locked, asking);
    else
        turn_answer(asking, asking->verdict);
}

static void answer_decided(struct locked *locked)
{
    struct list waiting, decided, *link;
    list_init(&waiting);
    list_init(&decided);
    while ((link = list_pop_front(&locked->row)) != NULL) {
        bool waits = container_of(link, struct asking, link)->verdict == STILL_WAITS;
        list_push_back(waits ? &waiting : &decided, link);
    }
    while ((link = list_pop_front(&waiting)) != NULL)
        list_push_back(&locked->row, link);
    locked->renewing++; /* it stays meanwhile */
    while ((link = list_pop_front(&decided)) != NULL)
        turn_answer_one(locked, container_of(link, struct asking, link));
    locked->renewing--;
}

/* ---- a turn ---- */

/* Who comes next then finds no record, and need not ask this mount for the file. */
static bool is_brief(const struct locked *locked)
{
    return locked->brief || locked->inode->brief_takes > 0;
}

static bool is_idle(const struct locked *locked)
{
    return locked->here.count == 0 && list_empty(&locked->row) &&
           (locked->ends || is_brief(locked) ||
            locked_passed(locked, locked->used_ns, LOCK_IDLE_MS));
}

/* Nothing is to be done: until when? */
static void rest(struct locked *locked)
{
    bool held = locked->whole || locked->here.count > 0 || !list_empty(&locked->row);
    if (!held && !locked->stands && locked->renewing == 0 && !locked->watching) {
        locked_free(locked);
        return;
    }
    if (locked->stale)
        locked_turn_after(locked, LOCK_AGAIN_MS);
    else if (locked->whole && locked->here.count == 0)
        locked_turn_after(locked, is_brief(locked) ? 0 : LOCK_IDLE_MS);
    if (locked->whole || !list_empty(&locked->row))
        lock_watch(locked);
}

static void end_turn(struct locked *locked)
{
    locked->turning = false;
    answer_decided(locked);
    /* What is given back leaves at once: whoever is told that the lock is free comes behind it. */
    if (locked->again || (locked->whole && !locked->stale && is_idle(locked)))
        locked_turn(locked);
    else
        rest(locked);
}

static void take_next(struct locked *locked)
{
    struct content *content = locked->inode->content;
    struct lock_table before = locked->here;
    locked->here = locked->next;
    locked->next = before;
    locked->turns = 0;
    if (content)
        content->locked_by = locked->here.count > 0 ? locked->session : (struct toystore_op){0};
}

/* The owners cannot be asked. What is released is so here, and is written down later. */
static void turn_fail(struct locked *locked, int error)
{
    lock_release(locked, error);
    take_next(locked);
    locked->stale = locked->stands;
    if (locked->ends)
        locked->stands = locked->whole = locked->stale = false;
    end_turn(locked);
}

static void was_read(struct locked *locked, int error);

static void was_written(struct locked *locked, int error)
{
    if (error == -EAGAIN && ++locked->turns < LOCK_TURNS_MAX) {
        lock_read(locked, was_read);
        return;
    }
    if (error < 0) {
        turn_fail(locked, -ENOLCK);
        return;
    }
    take_next(locked);
    if (!locked->whole || !locked->next_whole)
        locked->renewed_count = 0;
    bool takes = !locked->whole && locked->next_whole;
    locked->taken += takes;
    if (takes && locked->inode->brief_takes > 0)
        locked->inode->brief_takes--;
    locked->whole = locked->next_whole;
    locked->kept = locked->next_kept;
    locked->stands = locked->whole || locked->next_wants || locked->here.count > 0;
    locked->stale = locked->asked_for = false;
    end_turn(locked);
}

static bool others_only_wait(const struct locked *locked)
{
    for (size_t i = 0; i < locked->others.count; i++)
        if (locked->others.items[i].what != LOCK_WANTED)
            return false;
    return true;
}

/* Processes share the memory of the file, and have it open: no other mount may join them. */
static bool is_shared(const struct locked *locked)
{
    return locked->inode->has_mutexes && locked->next.count > 0;
}

/* Does this mount have the file whole after this turn? Where nobody else is there, it is kept for
 * the next one here who locks it. */
static void decide_whole(struct locked *locked)
{
    bool unclaimed = locked->others.count == 0 && !locked->inode->has_mutexes;
    bool used = locked->next.count > 0 || (locked->whole && !is_idle(locked));
    locked->next_kept = !locked->ends && is_shared(locked) && others_only_wait(locked);
    locked->next_whole = locked->next_kept || (!locked->ends && unclaimed && used);
}

static void owed_published(void *arg, int error)
{
    struct locked *locked = arg;
    (void)error;
    decide_whole(locked); /* it is known now whether processes share its memory */
    lock_write(locked, was_written);
}

static void publish_owed(void *arg, int error)
{
    struct locked *locked = arg;
    size_t owing_count = locked->owing_count;
    (void)error; /* who wrote it hears of it */
    locked->owing_count = 0;
    sight_publish_owed(locked->inode, locked->owing, owing_count, owed_published, locked);
}

/* Pages without twins were written back whole: that must not come after what others write there. */
static void publish_whole_pages(void *arg)
{
    struct locked *locked = arg;
    struct content *content = locked->inode->content;
    if (content)
        content_publish(content, publish_owed, locked);
    else
        publish_owed(locked, 0);
}

/* May another mount change the file beside a range that is being changed here? */
static bool writes_beside_others(const struct locked *locked)
{
    for (size_t i = 0; i < locked->next.count && locked->others.count > 0; i++) {
        const struct lock *lock = &locked->next.items[i];
        if (lock->exclusive && !lock->flock && (lock->first > 0 || lock->last < INT64_MAX))
            return true;
    }
    return false;
}

static void was_read(struct locked *locked, int error)
{
    if (error < 0) {
        turn_fail(locked, error);
        return;
    }
    lock_decide(locked);
    decide_whole(locked);
    bool had_no_twins = writes_beside_others(locked) && twins_begin(locked->inode);
    if (locked->next_whole || (!locked->whole && !had_no_twins)) {
        lock_write(locked, was_written);
        return;
    }
    locked->whole = false; /* who releases from now on owes nothing */
    if (had_no_twins)
        inode_wait_dropped(locked->inode, publish_whole_pages, locked);
    else
        publish_owed(locked, 0);
}

/* May this mount decide by itself? */
static bool is_alone(const struct locked *locked)
{
    struct store_face *face = &locked->fs->face;
    struct toystore_op now = face->op_new(face->arg);
    return locked->whole && !locked->asked_for && !locked->stale && !is_idle(locked) &&
           !locked_passed(locked, locked->heard_ns, LOCK_WHOLE_MS) &&
           session_equal(&now, &locked->session);
}

/* A wrong guess costs more than a read: so one is made only after a read that showed no news, or by
 * who has the file whole, and is told of news. */
static bool may_guess(const struct locked *locked)
{
    return locked->others.count == 0 && (locked->whole || locked->inode->lock_foreseen) &&
           !locked->asked_for && !locked->stale && !locked->doubtful;
}

static bool has_to_do(const struct locked *locked)
{
    bool left = locked->stands && !locked->whole && locked->here.count == 0;
    bool ends = locked->ends && (locked->stands || locked->here.count > 0);
    return !list_empty(&locked->row) || locked->stale || locked->asked_for || left || ends ||
           (locked->whole && is_idle(locked));
}

void locked_turn(struct locked *locked)
{
    locked->again = locked->turning;
    if (locked->turning)
        return;
    bool read = locked->read; /* for this turn alone: a later one would find it old */
    locked->read = false;
    if (!has_to_do(locked)) {
        rest(locked);
        return;
    }
    locked->turning = true;
    bool alone = is_alone(locked);
    if (alone) {
        lock_record_free(&locked->others);
        lock_decide(locked);
    }
    if (!alone || is_shared(locked) != locked->kept) {
        locked->guessed = !read && may_guess(locked);
        if (read || locked->guessed)
            was_read(locked, 0);
        else
            lock_read(locked, was_read);
        return;
    }
    take_next(locked);
    end_turn(locked);
}

/* ---- what the other files of this layer ask ---- */

void locks_heard(struct fs *fs)
{
    LIST_EACH(link, &fs->locks->files)
    {
        struct locked *locked = container_of(link, struct locked, link);
        if (!list_empty(&locked->row))
            locked_turn_after(locked, 0); /* it may be gone after that */
    }
}

void locks_check(struct inode *inode)
{
    struct locked *locked = inode->locked;
    if (locked == NULL)
        return;
    locked->stale = true;
    locked_turn(locked);
}

void locks_see(struct inode *inode, uint64_t offset, struct slice bytes)
{
    static const uint32_t lmdb = 0xBEEFC0DE; /* as the machine has it */
    if (offset == 0 && bytes.size >= sizeof lmdb)
        inode->has_mutexes = memcmp(bytes.data, &lmdb, sizeof lmdb) == 0;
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

bool locks_owe(struct inode *inode, const struct fs_lock *lock)
{
    struct locked *locked = inode->locked;
    bool first_byte = !lock->flock && lock->type == FS_LOCK_SHARED && lock->first == 0;
    if (inode->fs->config.write_back == NULL || !holds(inode, lock->owner, lock->handle, true))
        return true; /* it owes nothing */
    if (first_byte)  /* LMDB has written its lock file, and is known by that */
        return false;
    if (!locked->whole || is_brief(locked))
        return false;
    for (size_t i = 0; i < locked->owing_count; i++)
        if (locked->owing[i] == lock->pid)
            return true;
    if (locked->owing_count == LOCK_OWING_MAX)
        return false;
    locked->owing[locked->owing_count++] = lock->pid;
    return true;
}

/* Who closes a file of which he has locked nothing does not wait for its record. */
static bool releases_nothing(const struct inode *inode, const struct asking *asking)
{
    bool releases = asking->asked == ASKED_UNLOCK || asking->asked == ASKED_CLOSE;
    bool coming = inode->locked && !list_empty(&inode->locked->row);
    return releases && !coming && !locks_held(inode, asking->lock.owner, asking->lock.handle);
}

void locks_ask(struct inode *inode, struct asking *asking)
{
    if (releases_nothing(inode, asking))
        turn_answer(asking, 0);
    else
        turn_ask(locked_of(inode), asking);
}

void locks_forget(struct locked *locked, struct asking *asking)
{
    asking->interrupted = true;
    if (locked->turning && asking->verdict == 0)
        return; /* it is being granted, and giving it back would take what its owner had before */
    asking->done(asking->arg, -EINTR, NULL);
    asking->done = NULL;
    asking->waits_for = 0;
    locked->stale = locked->stale || locked->next_wants; /* the lock may have been given to it */
    if (!locked->turning) {
        list_remove(&asking->link);
        free(asking);
    }
    locked_turn(locked);
}

void locks_end(struct fs *fs)
{
    LIST_EACH(link, &fs->locks->files)
    {
        struct locked *locked = container_of(link, struct locked, link);
        LIST_EACH(waiting, &locked->row)
        {
            struct asking *asking = container_of(waiting, struct asking, link);
            if (asking->done)
                asking->done(asking->arg, -EIO, NULL);
            asking->done = NULL;
            asking->interrupted = true;
        }
        locked->ends = true;
        locked_turn_after(locked, 0);
    }
}

void locks_free(struct fs *fs)
{
    LIST_EACH(link, &fs->locks->files)
    {
        struct locked *locked = container_of(link, struct locked, link);
        LIST_EACH(waiting, &locked->row)
        free(container_of(waiting, struct asking, link));
        locked_free(locked);
    }
    sessions_free(fs);
    free(fs->locks);
}
