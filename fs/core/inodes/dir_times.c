/* dir_times: batched updates of a directory's mtime and ctime, at most one put per directory every
 * 0.5 s. The put only raises the times, so concurrent updates merge. A time far in the future is
 * set back to the present with a conditional put.
 *
 * Directories are identified by the key prefix of their entries, which a rename does not change. */
#include "fs/core/entries/dir_prefix.h"
#include "fs/core/inodes/inode_state.h"

#include <stdlib.h>

/* More than the clocks of two machines may differ. */
#define FUTURE_NS (60 * 1000000000ll)

struct times_update {
    struct fs *fs;
    struct blob *key;
    int64_t at_ns; /* 0: no update is pending */
    bool lowers;   /* the stored time is far ahead of `at_ns` */
    uint64_t timer;
    bool may_search;    /* may search once for a renamed directory */
    bool durable;       /* an fsync waits for the put */
    unsigned in_flight; /* puts in flight; one can outlast the batching delay */
    struct waitq waiters;
};

static struct times_update *update_get_or_create(struct fs *fs, struct slice directory)
{
    struct times_update *update = map_get(&fs->inodes->touched, directory);
    if (update)
        return update;
    update = base_alloc(sizeof *update);
    *update = (struct times_update){.fs = fs, .key = blob_copy(directory)};
    map_put(&fs->inodes->touched, directory, update);
    return update;
}

static void update_free(struct times_update *update)
{
    blob_unref(&update->key);
    free(update);
}

/* Frees the update if it has neither a timer nor a put in flight. The root's update keeps its time,
 * because the root may have no record to update. */
static void free_if_idle(struct times_update *update)
{
    if (update->timer || update->in_flight || (update->key->size == 0 && update->at_ns))
        return;
    map_remove(&update->fs->inodes->touched, blob_slice(update->key));
    update_free(update);
}

static int64_t updated_time(const struct times_update *update, int64_t known_ns)
{
    bool future = update->lowers && known_ns - update->at_ns > FUTURE_NS;
    return update->at_ns && (future || update->at_ns > known_ns) ? update->at_ns : known_ns;
}

int64_t dir_times_effective(struct fs *fs, struct slice directory, int64_t known_ns)
{
    const struct times_update *update = map_get(&fs->inodes->touched, directory);
    return update ? updated_time(update, known_ns) : known_ns;
}

static struct slice record_key(const struct times_update *update)
{
    const struct inode *inode = directory_at(update->fs, blob_slice(update->key));
    return inode ? inode_key(inode) : blob_slice(update->key);
}

static void put_raised_times(struct times_update *update);
static void update_on_put(void *arg, const struct toystore_result *result);

static void update_on_revalidated(void *arg, int error, const struct seen *seen)
{
    struct times_update *update = arg;
    (void)seen;
    update->may_search = false;
    if (error == 0)
        put_raised_times(update);
    else
        update_on_put(update, NULL);
}

/* Handles the result of a put of the times, and wakes the waiters after the last put. If the
 * directory may have been renamed, first finds it and puts again. Other errors are ignored: a
 * removed directory needs no times, and after a lost quorum the next change updates them. */
static void update_on_put(void *arg, const struct toystore_result *result)
{
    struct times_update *update = arg;
    struct inode *inode = directory_at(update->fs, blob_slice(update->key));
    bool elsewhere =
        result && result->status == TOYSTORE_NOT_FOUND && dir_renames_supported(update->fs);
    if (elsewhere && update->may_search && inode && inode != update->fs->root) {
        inode_revalidate_attr(inode, 0, update_on_revalidated,
                              update); /* another mount has renamed it */
        return;
    }
    if (inode && result && result->status == TOYSTORE_OK) {
        /* The cached attributes may be served again after the update has been freed. */
        struct toystore_attributes *cached = &inode->seen.attributes;
        cached->mtime_ns = updated_time(update, cached->mtime_ns);
        cached->ctime_ns = updated_time(update, cached->ctime_ns);
    }
    if (--update->in_flight > 0)
        return;
    update->lowers = update->durable = false;
    struct waitq woken = {0};
    waitq_move(&woken, &update->waiters);
    free_if_idle(update);
    waitq_wake(&woken, 0);
}

static void lower_times_on_read(void *arg, int error, const struct seen *seen)
{
    struct times_update *update = arg;
    if (error < 0) {
        update_on_put(update, NULL);
        return;
    }
    struct match match;
    match_of(&match, &seen->op, seen->equal);
    struct toystore_request request = put_over(record_key(update), seen->kind, &match);
    request.exclusive = dir_renames_supported(update->fs);
    request.durable = update->durable;
    request.attributes = seen->attributes;
    request.extra = bytes_of(blob_slice(seen->extra));
    request.attributes.flags = dir_prefix_strip_flags(seen->attributes.flags);
    request.attributes.mtime_ns = updated_time(update, seen->attributes.mtime_ns);
    request.attributes.ctime_ns = updated_time(update, seen->attributes.ctime_ns);
    fs_submit(update->fs, &request, update_on_put, update);
}

/* Sends a put that raises the directory's mtime and ctime to `at_ns`. Once directories can be
 * renamed the put is exclusive, because a sloppy put could bring an old name back. */
static void put_raised_times(struct times_update *update)
{
    struct fs *fs = update->fs;
    const struct inode *inode = directory_at(fs, blob_slice(update->key));
    struct toystore_request request = {.type = TOYSTORE_PUT,
                                       .key = bytes_of(record_key(update)),
                                       .change = TOYSTORE_TOUCH,
                                       .exclusive = dir_renames_supported(fs),
                                       .durable = update->durable,
                                       .kind = TOYSTORE_DIRECTORY};
    if (dir_renames_supported(fs) && inode && inode != fs->root)
        request.attributes.file = inode->seen.file;
    request.attributes.atime_ns = INT64_MIN; /* leaves atime unchanged */
    request.attributes.mtime_ns = request.attributes.ctime_ns = update->at_ns;
    fs_submit(fs, &request, update_on_put, update);
}

static void update_on_timer(void *arg)
{
    struct times_update *update = arg;
    update->timer = 0;
    update->in_flight++;
    update->may_search = true;
    if (update->lowers)
        dentry_read(update->fs, record_key(update), lower_times_on_read, update);
    else
        put_raised_times(update);
}

void dir_times_update(struct fs *fs, struct slice directory, int64_t at_ns, int64_t known_ns)
{
    struct times_update *update = update_get_or_create(fs, directory);
    update->lowers = update->lowers || known_ns - at_ns > FUTURE_NS;
    /* After a machine with a faster clock, the times must still change: NFS clients keep a listing
     * until they do. */
    if (known_ns > fs_wall_ns(fs) && !update->lowers)
        at_ns = (known_ns > update->at_ns ? known_ns : update->at_ns) + 1;
    if (at_ns > update->at_ns)
        update->at_ns = at_ns;
    if (update->timer == 0)
        update->timer = fs->face.after(fs->face.arg, TOUCH_DELAY_MS, update_on_timer, update);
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
        update->lowers = false;
        fs_cancel_timer(fs, &update->timer);
    }
    wait_for_puts(update, done, arg);
}

/* Starts the delayed put now. The reply is asynchronous, so the caller may be iterating over the
 * map. */
static void update_start_now(struct times_update *update)
{
    update->fs->face.cancel(update->fs->face.arg, update->timer);
    update_on_timer(update);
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
        if (update->timer || update->in_flight)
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
