/* dir_times: batched updates of a directory's mtime and ctime, one put per directory every 0.5 s.
 * The put only raises the times. A time far in the future is set back to the present.
 *
 * The ctime must change after each change of the names has become visible, because NFS clients keep
 * a listing until then. The local clock cannot ensure that: another machine may have stored a later
 * time. An update therefore reads the record, and puts a later time on condition that the record is
 * unchanged. That time stays before those of new files that are not published yet. If another mount
 * has set the mtime since the last change of a name, the update changes only the ctime.
 *
 * Directories are identified by the key prefix of their entries, which a rename does not change. */
#include "fs/core/entries/dir_key_prefix.h"
#include "fs/core/inodes/application_workarounds.h"
#include "fs/core/inodes/inode_mount_handover.h"

#include <stdlib.h>

/* More than the clocks of two machines may differ. */
#define FUTURE_NS (60 * 1000000000ll)

/* After so many conflicts, a put raises the times unconditionally. */
enum { TIMES_CONFLICTS_MAX = 4 };

struct times_update {
    struct fs *fs;
    struct blob *key;
    int64_t at_ns;     /* the times that this mount shows, and will put; 0: no update is pending */
    int64_t stored_ns; /* the directory's stored mtime, unless another mount has changed it */
    /* the directory's stored ctime, as cached at the last change of an entry */
    int64_t known_ctime_ns;
    int64_t changed_ns; /* when a name last changed, by this mount's clock */
    uint64_t timer;
    bool durable; /* true if an fsync waits for the put of the times */
    /* number of puts in flight; only a caller that cannot wait starts a second */
    unsigned in_flight;
    struct waitq waiters;
};

/* One read of a directory's record, and the put that follows it. The inode may be freed meanwhile.
 */
struct times_put {
    struct times_update *update;
    struct blob *key;        /* key of the directory's own entry */
    struct toystore_op file; /* the directory's id; none: any directory at `key` */
    int64_t at_ns;           /* the pending update's time when the directory's entry was read */
    int64_t mtime_ns;        /* the mtime that the put has sent */
    int64_t read_mtime_ns;   /* mtime of the version that the put replaces */
    unsigned conflicts;
    bool has_searched; /* true after a search for the directory's new name */
};

static struct times_update *update_get_or_create(struct fs *fs, struct slice directory)
{
    struct times_update *update = map_get(&fs->inodes->touched, directory);
    if (update)
        return update;
    update = base_alloc(sizeof *update);
    *update = (struct times_update){.fs = fs, .key = blob_copy(directory), .stored_ns = INT64_MIN};
    map_put(&fs->inodes->touched, directory, update);
    return update;
}

static void update_free(struct times_update *update)
{
    blob_unref(&update->key);
    free(update);
}

static bool is_pending(const struct times_update *update)
{
    return update->timer || update->in_flight;
}

/* Frees the update if it has neither a timer nor a put in flight. The root's update keeps its time,
 * because the root may have no record to update. */
static void free_if_idle(struct times_update *update)
{
    if (is_pending(update) || (update->key->size == 0 && update->at_ns))
        return;
    map_remove(&update->fs->inodes->touched, blob_slice(update->key));
    update_free(update);
}

static bool is_future(struct fs *fs, int64_t time_ns)
{
    return time_ns > fs_wall_ns(fs) + FUTURE_NS;
}

/* Returns `at_ns`, raised to just after `other_ns` unless that is far in the future. */
static int64_t time_after(struct fs *fs, int64_t at_ns, int64_t other_ns)
{
    return other_ns < at_ns || is_future(fs, other_ns) ? at_ns : other_ns + 1;
}

static int64_t time_after_record(struct fs *fs, int64_t at_ns,
                                 const struct toystore_attributes *record)
{
    return time_after(fs, time_after(fs, at_ns, record->mtime_ns), record->ctime_ns);
}

/* Returns what a put of `at_ns` makes of a stored time. */
static int64_t updated_time(struct fs *fs, int64_t at_ns, int64_t known_ns)
{
    return at_ns > known_ns || is_future(fs, known_ns) ? at_ns : known_ns;
}

int64_t dir_times_effective(struct fs *fs, struct slice directory, int64_t known_ns)
{
    const struct times_update *update = map_get(&fs->inodes->touched, directory);
    if (update == NULL || update->at_ns == 0)
        return known_ns;
    return is_pending(update) || update->at_ns > known_ns
               ? updated_time(fs, update->at_ns, known_ns)
               : known_ns;
}

/* Returns true if the mtime was set after all changes that `update` accounts for. */
static bool keeps_mtime(const struct times_update *update)
{
    const struct inode *inode = directory_at(update->fs, blob_slice(update->key));
    return inode != NULL && update->changed_ns < inode->mtime_set_ns &&
           inode->mtime_set_ns <= fs_wall_ns(update->fs);
}

int64_t dir_times_effective_mtime(struct fs *fs, struct slice directory, int64_t known_ns)
{
    const struct times_update *update = map_get(&fs->inodes->touched, directory);
    return update && keeps_mtime(update) ? known_ns : dir_times_effective(fs, directory, known_ns);
}

/* Wakes the waiters after the last put. Errors are ignored: a removed directory needs no times, and
 * after a lost quorum the next change updates them. */
static void put_end(struct times_put *put)
{
    struct times_update *update = put->update;
    blob_unref(&put->key);
    free(put);
    if (--update->in_flight > 0)
        return;
    update->durable = false;
    struct waitq woken = {0};
    waitq_move(&woken, &update->waiters);
    free_if_idle(update);
    waitq_wake(&woken, 0);
}

static void put_read_record(struct times_put *put);

static void put_on_revalidated(void *arg, int error, const struct seen *seen)
{
    (void)seen;
    if (error == 0)
        put_read_record(arg);
    else
        put_end(arg);
}

/* The directory is not at its key. If it may have been renamed, finds it and begins again. */
static void put_search(struct times_put *put)
{
    struct inode *inode = directory_at(put->update->fs, blob_slice(put->update->key));
    if (inode == NULL || op_none(&put->file) || put->has_searched) {
        put_end(put);
        return;
    }
    put->has_searched = true;
    inode_revalidate_attr(inode, 0, put_on_revalidated, put);
}

static void put_on_result(void *arg, const struct toystore_result *result)
{
    struct times_put *put = arg;
    struct fs *fs = put->update->fs;
    struct inode *inode = directory_at(fs, blob_slice(put->update->key));
    if (result->status == TOYSTORE_NOT_FOUND) {
        put_search(put);
        return;
    }
    if (result->status == TOYSTORE_CONFLICT && put->conflicts++ < TIMES_CONFLICTS_MAX) {
        put->update->stored_ns = put->read_mtime_ns;
        put_read_record(put);
        return;
    }
    if (inode && result->status == TOYSTORE_OK) {
        /* The cached attributes may be served again after the update has been freed. */
        struct toystore_attributes *cached = &inode->seen.attributes;
        if (!keeps_mtime(put->update))
            cached->mtime_ns = updated_time(fs, put->mtime_ns, cached->mtime_ns);
        cached->ctime_ns = updated_time(fs, put->at_ns, cached->ctime_ns);
    }
    put_end(put);
}

/* The put is exclusive, because a sloppy put could bring back the old name of a directory. */
static void put_send(struct times_put *put, const struct seen *seen)
{
    struct fs *fs = put->update->fs;
    const struct toystore_attributes *stored = &seen->attributes;
    struct match match;
    match_of(&match, &seen->op, seen->equal);
    struct toystore_request request = put_over(blob_slice(put->key), seen->kind, &match);
    request.durable = put->update->durable;
    if (is_future(fs, stored->mtime_ns) || is_future(fs, stored->ctime_ns)) {
        request.attributes = *stored;
        request.attributes.flags = dir_prefix_strip_flags(stored->flags);
        request.extra = bytes_of(blob_slice(seen->extra));
    } else {
        request.change = TOYSTORE_TOUCH;
        request.attributes.file = put->file;
        request.attributes.atime_ns = INT64_MIN; /* leaves atime unchanged */
        if (put->conflicts == TIMES_CONFLICTS_MAX) {
            request.condition = TOYSTORE_ALWAYS;
            request.match_count = 0;
        }
    }
    request.attributes.mtime_ns = keeps_mtime(put->update)
                                      ? stored->mtime_ns
                                      : updated_time(fs, put->at_ns, stored->mtime_ns);
    request.attributes.ctime_ns = updated_time(fs, put->at_ns, stored->ctime_ns);
    put->update->stored_ns = put->mtime_ns = request.attributes.mtime_ns;
    fs_submit(fs, &request, put_on_result, put);
}

static void update_on_timer(void *arg);

static void update_schedule(struct times_update *update)
{
    const struct store_face *face = &update->fs->face;
    if (update->timer == 0)
        update->timer = face->after(face->arg, TOUCH_DELAY_MS, update_on_timer, update);
}

static bool is_foreign(struct fs *fs, const struct seen *seen)
{
    struct toystore_op session = fs_session(fs);
    return !session_equal(&seen->op, &session);
}

/* Returns true if no change of a name can explain the mtime in `newer`. Such a change raises the
 * mtime to the present, or sets it back from the future, and the ctime follows or equals it. */
static bool shows_utimes(struct fs *fs, const struct toystore_attributes *older,
                         const struct toystore_attributes *newer)
{
    if (newer->ctime_ns <= older->ctime_ns || newer->mtime_ns == older->mtime_ns)
        return false;
    return newer->mtime_ns > newer->ctime_ns || newer->mtime_ns < newer->ctime_ns - FUTURE_NS ||
           (newer->mtime_ns < older->mtime_ns && !is_future(fs, older->mtime_ns));
}

/* Notes the time of a utimes that `seen` has and the cached version lacks. This mount may have
 * written `seen` itself, to complete another mount's rename. The mtime is cached at once, so that
 * the same call is not noted again after a later change. */
static void note_utimes(struct inode *directory, const struct seen *seen)
{
    struct fs *fs = directory->fs;
    if (!shows_utimes(fs, &directory->seen.attributes, &seen->attributes))
        return;
    int64_t now_ns = fs_wall_ns(fs), ctime_ns = seen->attributes.ctime_ns;
    directory->mtime_set_ns = ctime_ns < now_ns ? ctime_ns : now_ns;
    directory->seen.attributes.mtime_ns = seen->attributes.mtime_ns;
}

/* Returns true if another mount has changed the record since the update was scheduled. Its times
 * are later than the update's, or this mount has hidden them behind the update's. */
static bool needs_new_time(const struct times_update *update, const struct seen *seen)
{
    return seen->attributes.mtime_ns != update->stored_ns ||
           (seen->attributes.ctime_ns != update->known_ctime_ns && is_foreign(update->fs, seen));
}

static void put_on_record(void *arg, int error, const struct seen *seen)
{
    struct times_put *put = arg;
    struct times_update *update = put->update;
    struct fs *fs = update->fs;
    if (update->at_ns == 0 || (error < 0 && error != -ENOENT)) {
        put_end(put);
        return;
    }
    if (error == -ENOENT || seen->kind != TOYSTORE_DIRECTORY ||
        (!op_none(&put->file) && !op_equal(&put->file, &seen->file))) {
        put_search(put);
        return;
    }
    struct inode *inode = directory_at(fs, blob_slice(update->key));
    if (inode != NULL)
        note_utimes(inode, seen);
    const struct toystore_attributes *stored = &seen->attributes;
    if (needs_new_time(update, seen))
        update->at_ns = time_after_record(fs, update->at_ns + 1, stored);
    put->at_ns = update->at_ns;
    /* The time of an unpublished file is left to the next put, if an earlier time is new too. */
    int64_t published_ns = new_files_oldest_ns(fs, blob_slice(update->key)) - 1;
    if (published_ns < put->at_ns && time_after_record(fs, published_ns, stored) == published_ns) {
        put->at_ns = published_ns;
        update_schedule(update);
    }
    put->read_mtime_ns = stored->mtime_ns;
    put_send(put, seen);
}

static void put_read_record(struct times_put *put)
{
    struct fs *fs = put->update->fs;
    struct slice directory = blob_slice(put->update->key);
    const struct inode *inode = directory_at(fs, directory);
    blob_unref(&put->key);
    put->key = blob_copy(inode ? inode_key(inode) : directory);
    if (dir_renames_supported(fs) && inode && inode != fs->root)
        put->file = inode->seen.file;
    dentry_read(fs, blob_slice(put->key), put_on_record, put);
}

static void put_begin(struct times_update *update)
{
    struct times_put put = {.update = update};
    update->in_flight++;
    put_read_record(base_copy(&put, sizeof put));
}

/* Waits for an earlier put. In a slow cluster, the puts would pile up and conflict. */
static void update_on_timer(void *arg)
{
    struct times_update *update = arg;
    update->timer = 0;
    if (update->in_flight > 0)
        update_schedule(update);
    else
        put_begin(update);
}

void dir_times_update(struct fs *fs, struct slice directory, int64_t at_ns,
                      const struct toystore_attributes *known)
{
    struct times_update *update = update_get_or_create(fs, directory);
    update_schedule(update);
    if (at_ns > update->changed_ns)
        update->changed_ns = at_ns;
    if (known != NULL)
        at_ns = time_after_record(fs, at_ns, known);
    at_ns = time_after(fs, at_ns, update->stored_ns);
    if (update->at_ns > fs_wall_ns(fs)) /* it follows a faster clock */
        at_ns = time_after(fs, at_ns, update->at_ns);
    /* The publication of a file whose time is shown already accounts for no other change. */
    if (at_ns <= update->at_ns && !is_future(fs, update->at_ns))
        return;
    update->at_ns = at_ns;
    if (known == NULL)
        return;
    update->known_ctime_ns = known->ctime_ns;
    if (known->mtime_ns > update->stored_ns)
        update->stored_ns = known->mtime_ns;
}

void dir_times_on_version(struct inode *directory, const struct seen *seen)
{
    const struct toystore_op *cached = &directory->seen.op;
    if (!op_none(cached) || directory == directory->fs->root)
        note_utimes(directory, seen);
    if (op_none(cached) || op_equal(cached, &seen->op) || !is_foreign(directory->fs, seen))
        return;
    struct times_update *update = map_get(&directory->fs->inodes->touched, inode_prefix(directory));
    if (update == NULL || update->at_ns == 0 || !is_pending(update))
        return;
    update->at_ns++;
    update_schedule(update);
}

void dir_times_on_listing(struct inode *directory, uint32_t thread)
{
    struct fs *fs = directory->fs;
    if (directory == fs->root && op_none(&directory->seen.op) && !fs->config.is_snapshot &&
        compat_is_nfs_server(fs, thread))
        dir_times_update(fs, inode_prefix(directory), fs_wall_ns(fs), &directory->seen.attributes);
}

/* Calls `done` when no put of the times is in flight, possibly synchronously. */
static void wait_for_puts(struct times_update *update, void (*done)(void *arg, int error),
                          void *arg)
{
    if (update == NULL || update->in_flight == 0) {
        if (update)
            free_if_idle(update);
        done(arg, 0);
        return;
    }
    waitq_add(&update->waiters, done, arg);
}

void dir_times_discard(struct fs *fs, struct slice directory, void (*done)(void *arg, int error),
                       void *arg)
{
    struct times_update *update = map_get(&fs->inodes->touched, directory);
    if (update) {
        update->at_ns = 0;
        update->stored_ns = INT64_MIN;
        fs_cancel_timer(fs, &update->timer);
    }
    wait_for_puts(update, done, arg);
}

/* Starts the delayed put now. The reply is asynchronous, so the caller may be iterating over the
 * map. */
static void update_start_now(struct times_update *update)
{
    fs_cancel_timer(update->fs, &update->timer);
    put_begin(update);
}

void dir_times_postpone(struct fs *fs, struct slice directory, void (*done)(void *arg, int error),
                        void *arg)
{
    struct times_update *update = map_get(&fs->inodes->touched, directory);
    if (update && update->timer) {
        fs->face.cancel(fs->face.arg, update->timer);
        update->timer = fs->face.after(fs->face.arg, TOUCH_DELAY_MS, update_on_timer, update);
    }
    wait_for_puts(update, done, arg);
}

void dir_times_put_now(struct fs *fs, struct slice directory)
{
    struct times_update *update = map_get(&fs->inodes->touched, directory);
    if (update && update->timer)
        update_start_now(update);
}

void dir_times_sync(struct fs *fs, struct slice directory, void (*done)(void *arg, int error),
                    void *arg)
{
    struct times_update *update = map_get(&fs->inodes->touched, directory);
    if (update && update->timer) {
        update->durable = true;
        update_start_now(update);
    }
    wait_for_puts(update, done, arg);
}

void dir_times_flush(struct fs *fs)
{
    MAP_VALUES (struct times_update, update, &fs->inodes->touched)
        if (update->timer)
            update_start_now(update);
}

size_t dir_times_flush_and_wait(struct fs *fs, void (*done)(void *arg, int error), void *arg)
{
    size_t count = 0;
    dir_times_flush(fs);
    MAP_VALUES (struct times_update, update, &fs->inodes->touched) {
        if (update->in_flight > 0) {
            waitq_add(&update->waiters, done, arg);
            count++;
        }
    }
    return count;
}

bool dir_times_are_pending(const struct fs *fs)
{
    MAP_VALUES (const struct times_update, update, &fs->inodes->touched)
        if (is_pending(update))
            return true;
    return false;
}

void dir_times_state(struct state_io *io, struct fs *fs)
{
    const struct times_update *root = map_get(&fs->inodes->touched, slice_str(""));
    int64_t at_ns = (int64_t)state_number(io, root ? (uint64_t)root->at_ns : 0);
    if (state_is_read(io) && at_ns != 0)
        update_get_or_create(fs, slice_str(""))->at_ns = at_ns;
}

void dir_times_free(struct fs *fs)
{
    MAP_VALUES (struct times_update, update, &fs->inodes->touched) {
        fs_cancel_timer(fs, &update->timer);
        update_free(update);
    }
    map_free(&fs->inodes->touched);
}
