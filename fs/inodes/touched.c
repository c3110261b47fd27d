/* touched: the times of directories, which follow what happens in them: one merged put a directory
 * and half a second. That put only raises times, whoever else does the same at this moment. A
 * directory from the future is put back to now, over the version that is there.
 *
 * Directories are known here by the key below which their entries stand, whatever they are called.
 *
 * Enters from inodes/parent.c; leaves to entries/look.c and store/submit.c. */
#include "entries/place.h"
#include "inodes/inode.h"

#include <stdlib.h>

/* More than clocks of different machines may differ by. */
#define FUTURE_NS (60 * 1000000000ll)

struct touched {
    struct fs *fs;
    struct blob *key;
    int64_t at_ns; /* 0: nothing is to be put */
    bool lowers;   /* the directory says that it was changed long after that */
    uint64_t timer;
    bool again;         /* where its record is may have changed */
    bool durable;       /* an fsync waits for the put */
    unsigned under_way; /* puts: one may take longer than the next is away */
    struct list waiters;
};

static struct touched *touched_at(struct fs *fs, struct slice directory)
{
    struct touched *touched = map_get(&fs->inodes->touched, directory);
    if (touched)
        return touched;
    touched = base_alloc(sizeof *touched);
    *touched = (struct touched){.fs = fs, .key = blob_copy(directory)};
    list_init(&touched->waiters);
    map_put(&fs->inodes->touched, directory, touched);
    return touched;
}

static void touched_free(struct touched *touched)
{
    blob_unref(&touched->key);
    free(touched);
}

/* The root may have no record whose times could be raised: what was seen here stays. */
static void forget_if_idle(struct touched *touched)
{
    if (touched->timer || touched->under_way || (touched->key->size == 0 && touched->at_ns))
        return;
    map_remove(&touched->fs->inodes->touched, blob_slice(touched->key));
    touched_free(touched);
}

static int64_t time_after(const struct touched *touched, int64_t known_ns)
{
    bool future = touched->lowers && known_ns - touched->at_ns > FUTURE_NS;
    return touched->at_ns && (future || touched->at_ns > known_ns) ? touched->at_ns : known_ns;
}

int64_t directory_time(struct fs *fs, struct slice directory, int64_t known_ns)
{
    const struct touched *touched = map_get(&fs->inodes->touched, directory);
    return touched ? time_after(touched, known_ns) : known_ns;
}

static struct slice record_key(const struct touched *touched)
{
    const struct inode *inode = directory_at(touched->fs, blob_slice(touched->key));
    return inode ? inode_key(inode) : blob_slice(touched->key);
}

static void touch(struct touched *touched);
static void touch_put(void *arg, const struct toystore_result *result);

static void touch_found(void *arg, int error, const struct seen *seen)
{
    struct touched *touched = arg;
    (void)seen;
    touched->again = false;
    if (error == 0)
        touch(touched);
    else
        touch_put(touched, NULL);
}

/* A directory that is gone has no times; no quorum now, the next change tells. */
static void touch_put(void *arg, const struct toystore_result *result)
{
    struct touched *touched = arg;
    struct inode *inode = directory_at(touched->fs, blob_slice(touched->key));
    bool elsewhere = result && result->status == TOYSTORE_NOT_FOUND && places_move(touched->fs);
    if (elsewhere && touched->again && inode && inode != touched->fs->root) {
        inode_glance(inode, 0, touch_found, touched); /* another mount has renamed it */
        return;
    }
    if (--touched->under_way > 0)
        return;
    touched->lowers = touched->durable = false;
    struct list waiting, *link;
    list_init(&waiting);
    while ((link = list_pop_front(&touched->waiters)) != NULL)
        list_push_back(&waiting, link);
    forget_if_idle(touched);
    while ((link = list_pop_front(&waiting)) != NULL) {
        struct waiter *waiter = container_of(link, struct waiter, link);
        waiter->done(waiter->arg, 0);
        free(waiter);
    }
}

static void touch_looked(void *arg, int error, const struct seen *seen)
{
    struct touched *touched = arg;
    if (error < 0) {
        touch_put(touched, NULL);
        return;
    }
    struct match match;
    match_of(&match, &seen->op, seen->equal);
    struct toystore_request request = {.type = TOYSTORE_PUT,
                                       .key = bytes_of(record_key(touched)),
                                       .condition = TOYSTORE_IF_MATCH,
                                       .exclusive = places_move(touched->fs),
                                       .durable = touched->durable,
                                       .match = match.ops,
                                       .match_count = match.count,
                                       .change = TOYSTORE_SET,
                                       .kind = seen->kind,
                                       .attributes = seen->attributes,
                                       .extra = bytes_of(blob_slice(seen->extra))};
    request.attributes.flags = place_left(seen->attributes.flags);
    request.attributes.mtime_ns = time_after(touched, seen->attributes.mtime_ns);
    request.attributes.ctime_ns = time_after(touched, seen->attributes.ctime_ns);
    fs_submit(touched->fs, &request, touch_put, touched);
}

/* Once directories are renamed, a sloppy put could bring an old name back. */
static void touch(struct touched *touched)
{
    struct fs *fs = touched->fs;
    const struct inode *inode = directory_at(fs, blob_slice(touched->key));
    struct toystore_request request = {.type = TOYSTORE_PUT,
                                       .key = bytes_of(record_key(touched)),
                                       .change = TOYSTORE_TOUCH,
                                       .exclusive = places_move(fs),
                                       .durable = touched->durable,
                                       .kind = TOYSTORE_DIRECTORY};
    if (places_move(fs) && inode && inode != fs->root)
        request.attributes.file = inode->seen.file;
    request.attributes.atime_ns = INT64_MIN; /* which raises none */
    request.attributes.mtime_ns = request.attributes.ctime_ns = touched->at_ns;
    fs_submit(fs, &request, touch_put, touched);
}

static void touch_due(void *arg)
{
    struct touched *touched = arg;
    touched->timer = 0;
    touched->under_way++;
    touched->again = true;
    if (touched->lowers)
        look(touched->fs, record_key(touched), touch_looked, touched);
    else
        touch(touched);
}

void touch_directory(struct fs *fs, struct slice directory, int64_t at_ns, int64_t known_ns)
{
    struct touched *touched = touched_at(fs, directory);
    touched->lowers = touched->lowers || known_ns - at_ns > FUTURE_NS;
    if (at_ns > touched->at_ns)
        touched->at_ns = at_ns;
    if (touched->timer == 0)
        touched->timer = fs->face.after(fs->face.arg, TOUCH_DELAY_MS, touch_due, touched);
}

/* `done` when no put of its times is under way any more, maybe from inside. */
static void wait_for_puts(struct touched *touched, void (*done)(void *arg, int error), void *arg)
{
    if (touched == NULL || touched->under_way == 0) {
        if (touched)
            forget_if_idle(touched);
        done(arg, 0);
        return;
    }
    struct waiter *waiter = base_alloc(sizeof *waiter);
    *waiter = (struct waiter){.done = done, .arg = arg};
    list_push_back(&touched->waiters, &waiter->link);
}

void untouch_directory(struct fs *fs, struct slice directory, void (*done)(void *arg, int error),
                       void *arg)
{
    struct touched *touched = map_get(&fs->inodes->touched, directory);
    if (touched) {
        touched->at_ns = 0;
        touched->lowers = false;
        if (touched->timer)
            fs->face.cancel(fs->face.arg, touched->timer);
        touched->timer = 0;
    }
    wait_for_puts(touched, done, arg);
}

/* The put is answered later: the map does not change here. */
static void touch_early(struct touched *touched)
{
    touched->fs->face.cancel(touched->fs->face.arg, touched->timer);
    touch_due(touched);
}

void touch_put_off(struct fs *fs, struct slice directory, void (*done)(void *arg, int error),
                   void *arg)
{
    struct touched *touched = map_get(&fs->inodes->touched, directory);
    if (touched && touched->timer) {
        fs->face.cancel(fs->face.arg, touched->timer);
        touched->timer = fs->face.after(fs->face.arg, TOUCH_DELAY_MS, touch_due, touched);
    }
    wait_for_puts(touched, done, arg);
}

void touch_now(struct fs *fs, struct slice directory)
{
    struct touched *touched = map_get(&fs->inodes->touched, directory);
    if (touched && touched->timer)
        touch_early(touched);
}

void touch_sync(struct fs *fs, struct slice directory, void (*done)(void *arg, int error),
                void *arg)
{
    struct touched *touched = map_get(&fs->inodes->touched, directory);
    if (touched && touched->timer) {
        touched->durable = true;
        touch_early(touched);
    }
    wait_for_puts(touched, done, arg);
}

void touches_flush(struct fs *fs)
{
    MAP_EACH(entry, &fs->inodes->touched)
    {
        struct touched *touched = entry->value;
        if (touched->timer)
            touch_early(touched);
    }
}

void touches_free(struct fs *fs)
{
    MAP_EACH(entry, &fs->inodes->touched)
    {
        struct touched *touched = entry->value;
        if (touched->timer)
            fs->face.cancel(fs->face.arg, touched->timer);
        touched_free(touched);
    }
    map_free(&fs->inodes->touched);
}
