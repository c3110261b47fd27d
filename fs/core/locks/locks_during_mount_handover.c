/* Locks during a handover; see locks_during_mount_handover.h. lock_pass_run() rewrites each record
 * for which lock_needs_rewrite() is true, and lock_write() chooses the session of the entries. */
#include "fs/core/locks/locks_during_mount_handover.h"

#include "fs/core/locks/locks_priv.h"

static struct file_locks *file_locks_at(struct list *link)
{
    return container_of(link, struct file_locks, link);
}

void locks_set_mode(struct fs *fs, enum locks_mode mode, struct toystore_op placeholder)
{
    assert(mode != LOCKS_PARKED || (fs->locks->mode == LOCKS_LISTED && locks_are_settled(fs)));
    fs->locks->mode = mode;
    if (mode == LOCKS_PARKED)
        fs->locks->placeholder = placeholder;
    LIST_ITEMS (struct file_locks, locked, &fs->locks->files, link)
        if (lock_pass_active(locked) || lock_needs_rewrite(locked))
            lock_pass_run(locked);
}

bool locks_are_settled(const struct fs *fs)
{
    LIST_ITEMS (const struct file_locks, locked, &fs->locks->files, link) {
        bool has_entries = locked->ownership != OWNS_NOTHING;
        if (lock_pass_active(locked) || !list_empty(&locked->queue) || locked->replying > 0 ||
            lock_needs_rewrite(locked) || locked->entries_state != ENTRIES_CURRENT ||
            has_entries != (locked->held.count > 0))
            return false;
    }
    return true;
}

bool locks_are_busy(const struct fs *fs)
{
    LIST_EACH(link, &fs->locks->files)
    {
        if (lock_pass_active(file_locks_at(link)))
            return true;
    }
    return false;
}

bool locks_are_held(const struct fs *fs)
{
    LIST_EACH(link, &fs->locks->files)
    {
        if (file_locks_at(link)->held.count > 0)
            return true;
    }
    return false;
}

size_t locks_watch_count(const struct fs *fs)
{
    size_t count = 0;
    LIST_EACH(link, &fs->locks->files)
    count += file_locks_at(link)->watch != WATCH_NONE;
    return count;
}

/* Saves or restores a file's lock table. Keeps its order, which F_GETLK shows. */
static void table_state(struct state_io *io, struct lock_table *table)
{
    size_t count = state_count(io, table->count);
    if (!state_require(io, count > 0 && count <= LOCK_ENTRIES_MAX))
        return;
    if (state_is_read(io))
        *table = (struct lock_table){base_alloc(count * sizeof *table->items), count, count};
    for (size_t i = 0; i < count; i++) {
        struct lock *lock = &table->items[i];
        struct state_group group = state_begin(io);
        STATE_FIELD(io, lock->flock);
        STATE_FIELD(io, lock->exclusive);
        STATE_FIELD(io, lock->owner);
        STATE_FIELD(io, lock->first);
        STATE_FIELD(io, lock->last);
        STATE_FIELD(io, lock->pid);
        STATE_FIELD(io, lock->handle);
        state_require(io, lock->first <= lock->last);
        state_end(io, group);
    }
}

void locks_state(struct state_io *io, struct inode *inode)
{
    if (state_number(io, inode->locked && inode->locked->held.count > 0) == 0)
        return;
    struct file_locks *locked = file_locks_of(inode);
    struct state_group group = state_begin(io);
    state_op(io, &locked->file);
    state_op(io, &locked->placeholder);
    STATE_FIELD(io, locked->single_mount);
    bool is_pinned = state_number(io, locked->ownership == OWNS_PINNED) != 0;
    table_state(io, &locked->held);
    size_t deferred_count = state_count(io, locked->deferred_count);
    if (state_require(io, deferred_count <= LOCK_DEFERRED_MAX))
        locked->deferred_count = deferred_count;
    for (size_t i = 0; i < locked->deferred_count; i++)
        STATE_FIELD(io, locked->deferred[i]);
    state_end(io, group);
    if (!state_is_read(io))
        return;
    locked->is_parked = true;
    locked->ownership = is_pinned ? OWNS_PINNED : OWNS_ENTRIES;
    locked->entries_state = ENTRIES_RECALLED; /* the record must be read */
    locked->session = locked->placeholder;
    if (inode->content) /* it is published only once the locks are known to be held */
        content_set_lock_session(inode->content, locked->session);
}
