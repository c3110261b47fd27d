/* hear: from a word that something was changed to what stands there now, and what stood there
 * before.
 *
 * Several owners tell of each change, maybe before it is chosen, and another one may have come
 * since: so the name is looked at, as anybody would. Changes between two looks become one.
 *
 * Enters from mount/notify.c and news/follow.c; leaves to entries/look.c, and to news/tell.c with
 * what is known. */
#include "news/news_priv.h"
#include "chunks/links.h"
#include "entries/marks.h"

#include <stdlib.h>

enum {
    HOPS_MAX = 16, /* the renames that names remember may lead in a circle */
    LOOKS_MAX = 9,
    LOOKS_NOTHING_MAX = 4,
    LOOK_AGAIN_MS = 4 /* doubles */,
    LOOK_AGAIN_MS_MAX = 500
};

/* ---- what was told of a name last ---- */

struct told_name *told_of(const struct news *news, struct slice key)
{
    return map_get(&news->told_by_key, key);
}

static void told_free(struct news *news, struct told_name *told)
{
    map_remove(&news->told_by_key, told->key);
    list_remove(&told->link);
    slice_free(told->key);
    free(told);
}

void tell(struct news *news, const struct event *event)
{
    struct told_name *told = told_of(news, event->key);
    if (told == NULL) {
        told = base_alloc(sizeof *told);
        told->key = slice_of(base_string(event->key), event->key.size);
        map_put(&news->told_by_key, told->key, told);
    }
    list_remove(&told->link);
    list_push_back(&news->told, &told->link);
    told->is = event->is;
    told->at_ns = fs_now_ns(news->fs);
    for (struct list *link; (link = news->told.next) != &news->told;) {
        struct told_name *oldest = container_of(link, struct told_name, link);
        if (told->at_ns - oldest->at_ns < TOLD_MS * 1000000ull)
            break;
        told_free(news, oldest);
    }
}

/* ---- one change ---- */

void event_free(struct event *event)
{
    struct news *news = event->news;
    if (event->timer != 0)
        news->fs->face.cancel(news->fs->face.arg, event->timer);
    if (map_get(&news->by_key, event->key) == event)
        map_remove(&news->by_key, event->key);
    if (event->before)
        event->before->behind = event->behind;
    if (event->behind)
        event->behind->before = event->before;
    list_remove(&event->link);
    news->event_count--;
    slice_free(event->key);
    slice_free(event->went);
    slice_free(event->other_name);
    free(event);
}

static void event_known(struct event *event)
{
    struct news *news = event->news;
    if (event->left || event->arrived || event->written || event->changed) {
        event->state = EVENT_KNOWN;
    } else {
        if (!event->check)
            tell(news, event);
        event_free(event);
    }
    news->config.ready(news->config.arg);
}

static struct stood standing_seen(int error, const struct seen *seen)
{
    struct stood is = {.kind = TOYSTORE_TOMBSTONE, .op = seen->op};
    if (error == 0)
        is = (struct stood){seen->kind, seen->op, seen->record_op, seen->file, seen->attributes};
    return is;
}

static bool is_op(const struct stood *standing, const struct toystore_op *op)
{
    return !op_none(op) && (op_equal(&standing->op, op) || op_equal(&standing->record_op, op));
}

static bool same(const struct stood *a, const struct stood *b)
{
    return a->kind == b->kind && op_equal(&a->op, &b->op) && op_equal(&a->record_op, &b->record_op);
}

/* A program of this machine did it, and the kernel has told of that. What another mount has begun
 * to do to a directory may be finished by this one (entries/marks.c). */
static bool is_own(const struct news *news, const struct stood *is)
{
    return is->kind != TOYSTORE_DIRECTORY && session_equal(&is->op, &news->session) &&
           (op_none(&is->record_op) || session_equal(&is->record_op, &news->session));
}

static void compare(struct event *event)
{
    const struct stood *was = &event->was, *is = &event->is;
    bool one = stands(was) && stands(is) && op_equal(&was->file, &is->file);
    event->left = stands(was) && !one;
    event->arrived = stands(is) && !one && !event->check;
    if (!one)
        return;
    const struct toystore_attributes *a = &was->attributes, *b = &is->attributes;
    bool directory = is->kind == TOYSTORE_DIRECTORY; /* its times are those of its entries */
    bool set = a->atime_ns != b->atime_ns;           /* no write does that */
    /* Other explicit times may hide a write, as those of `cp -p` do. */
    bool touched = set && b->atime_ns == b->mtime_ns && b->mtime_ns == b->ctime_ns;
    event->written = !directory && (a->size != b->size || (a->mtime_ns != b->mtime_ns && !touched));
    event->changed = (set && !directory) || (a->mode & 07777) != (b->mode & 07777) ||
                     a->uid != b->uid || a->gid != b->gid;
}

/* ---- of a directory its home says where it is, if it was ever renamed ---- */

static void came_known(void *arg, int error, struct slice key, const struct toystore_op *said)
{
    struct event *event = arg;
    (void)said;
    event->came = error == 0 && key.size > 0;
    event_known(event);
}

static void ask_came(struct event *event)
{
    if (event->arrived && event->is.kind == TOYSTORE_DIRECTORY)
        home_of(event->news->fs, &event->is.file, came_known, event);
    else
        event_known(event);
}

static void went_known(void *arg, int error, struct slice key, const struct toystore_op *said);

/* It may be on its way from there: nobody is told of a rename that begins on the mark of another.
 */
static void went_seen(void *arg, int error, const struct seen *seen)
{
    struct event *event = arg;
    event->heard_ns = fs_now_ns(event->news->fs); /* the other end is about to be known, too */
    if (error == 0 && op_equal(&seen->file, &event->was.file))
        ask_came(event);
    else
        home_of(event->news->fs, &event->was.file, went_known, event);
}

static void went_known(void *arg, int error, struct slice key, const struct toystore_op *said)
{
    struct event *event = arg;
    if (error < 0 || key.size == 0 || slice_equal(key, event->key) ||
        op_equal(said, &event->home)) {
        ask_came(event);
        return;
    }
    event->home = *said;
    slice_free(event->went);
    event->went = slice_of(base_string(key), key.size);
    glance(event->news->fs, event->went, 0, went_seen, event);
}

/* ---- the watch on a file ends only with its last name ---- */

/* A new file at the old name has erased the memory of a rename, but the new name still shows it. */
static void other_name_on_seen(void *arg, int error, const struct seen *seen)
{
    struct event *event = arg;
    struct came came;
    if (error == 0 && op_equal(&seen->file, &event->was.file) &&
        moves_came(blob_slice(seen->extra), &came) && !op_none(&came.copy_of))
        event->went = slice_of(base_string(event->other_name), event->other_name.size);
    ask_came(event);
}

static void other_names_on_record(void *arg, const struct toystore_result *result)
{
    struct event *event = arg;
    struct links_version version = {.file = event->was.file};
    int error = links_take(&version, result);
    event->survives = error < 0 && error != -ENOENT;
    for (size_t i = 0; error == 0 && i < version.names.count && !event->other_name.data; i++) {
        struct slice name = version.names.items[i].key;
        if (slice_equal(name, event->key))
            continue;
        event->survives = true;
        if (!file_name_is_bucket(name))
            event->other_name = slice_of(base_string(name), name.size);
    }
    links_version_free(&version);
    struct fs *fs = event->news->fs;
    const struct inode *inode = inode_of_file(fs, &event->was.file);
    if (event->other_name.data && inode && inode->seen.links <= 1)
        glance(fs, event->other_name, 0, other_name_on_seen, event);
    else
        ask_came(event);
}

/* ---- the look ---- */

static void look_now(void *arg);

static void look_later(struct event *event, unsigned ms)
{
    struct fs *fs = event->news->fs;
    event->state = EVENT_WAITS;
    event->timer = fs->face.after(fs->face.arg, ms, look_now, event);
}

static void looked(void *arg, int error, const struct seen *seen)
{
    struct event *event = arg;
    struct news *news = event->news;
    struct came came = {0};
    struct slice to;
    bool asked = error == 0 || error == -ENOENT;
    if (event->outdated) {
        look_now(event);
        return;
    }
    event->is = standing_seen(error, seen);
    /* Nothing stood there, and nothing stands: it has gone already, or comes in a moment. */
    bool nothing = asked && !stands(&event->was) && !stands(&event->is);
    bool still = nothing || (asked && is_op(&event->is, &event->was.op));
    unsigned most = !nothing ? LOOKS_MAX : event->several ? 0 : LOOKS_NOTHING_MAX;
    if ((!asked || still) && ++event->looks < most) { /* not chosen yet */
        look_later(event,
                   (unsigned)min_u64((uint64_t)LOOK_AGAIN_MS << event->looks, LOOK_AGAIN_MS_MAX));
        return;
    }
    const struct told_name *told = told_of(news, event->key);
    const struct stood *last = event->before ? &event->before->is : told ? &told->is : NULL;
    if (event->check)
        last = NULL;
    if (last && is_op(last, &event->was.op))
        event->was = *last;
    if (asked && !still && !(last && same(last, &event->is)) && !is_own(news, &event->is))
        compare(event);
    struct watched_file *watched = watched_get(news, &event->was.file);
    if (event->check && watched)
        watched->hops = event->left ? watched->hops + 1 : 0;
    bool circles = event->check && watched && watched->hops > HOPS_MAX;
    /* An unlink keeps the mark of the last arrival; a rename leaves none. */
    bool unlinked = !stands(&event->is) && moves_came(blob_slice(seen->extra), &came);
    if (event->left && !circles && !unlinked &&
        moves_find(blob_slice(seen->extra), &event->was.file, &to))
        event->went = slice_of(base_string(to), to.size);
    if (event->arrived && event->is.kind != TOYSTORE_DIRECTORY)
        event->came = moves_came(blob_slice(seen->extra), &came);
    /* In the middle of a rename the file has two names too, but a link marks its name differently.
     */
    bool renamed = event->came && (came.replaces || !op_none(&came.copy_of));
    event->linked = seen->links > 1 && !renamed;
    if (event->left && event->was.kind == TOYSTORE_DIRECTORY)
        home_of(news->fs, &event->was.file, went_known, event);
    else if (event->left && watched && !event->went.data && !circles)
        links_get(news->fs, &event->was.file, 0, other_names_on_record, event);
    else
        ask_came(event);
}

static void look_now(void *arg)
{
    struct event *event = arg;
    event->timer = 0;
    event->outdated = false;
    event->state = EVENT_LOOKS;
    glance(event->news->fs, event->key, 0, looked, event);
}

/* Owners are heard of in another order than that in which somebody has changed several names. */
static void put_in_order(struct news *news, struct event *event)
{
    struct list *before = news->events.prev;
    while (before != &news->events &&
           container_of(before, struct event, link)->time_us > event->time_us)
        before = before->prev;
    list_push_back(before->next, &event->link);
}

static bool has_room(struct news *news)
{
    bool room = news->event_count < EVENTS_WAIT_MAX;
    if (!room && !news->full)
        fs_log(news->fs, 1,
               "other machines change watched files faster than the changes can be reported, so "
               "inotify events are being dropped; rescan the watched directories");
    news->full = !room;
    return room;
}

void event_heard(struct news *news, struct slice key, uint64_t time_us,
                 const struct toystore_op *op, const struct stood *was)
{
    const struct told_name *told = told_of(news, key);
    struct event *known = map_get(&news->by_key, key);
    if ((told && is_op(&told->is, op)) || followed_of(news, key) == NULL)
        return;
    if (known && (known->state != EVENT_KNOWN || is_op(&known->is, op))) {
        bool another = !op_equal(&known->op, op);
        /* A file record may list a name before the file is there; the name's own report knows
         * better. */
        if (known->state != EVENT_KNOWN && known->was.kind == TOYSTORE_INTERNAL &&
            was->kind != TOYSTORE_INTERNAL && !op_equal(&known->was.file, &was->file))
            known->was = *was;
        known->several = known->several || another;
        known->outdated = known->outdated || (another && known->state == EVENT_LOOKS);
        return; /* the look shows it, or the next one */
    }
    if (!has_room(news))
        return;
    struct event *event = base_alloc(sizeof *event);
    *event = (struct event){.news = news,
                            .key = slice_of(base_string(key), key.size),
                            .time_us = time_us,
                            .heard_ns = fs_now_ns(news->fs),
                            .op = *op,
                            .was = *was};
    if (known) {
        event->before = known;
        known->behind = event;
    }
    put_in_order(news, event);
    map_put(&news->by_key, event->key, event);
    news->event_count++;
    look_later(event, HEAR_MS);
}

void event_check(struct news *news, struct slice key, const struct stood *was)
{
    struct event *event = base_alloc(sizeof *event);
    *event = (struct event){
        .news = news,
        .key = slice_of(base_string(key), key.size),
        .check = true,
        .was = {.kind = was->kind, .file = was->file, .attributes = was->attributes}};
    list_push_back(&news->events, &event->link);
    news->event_count++;
    look_later(event, 0);
}

void news_heard(struct news *news, const struct toystore_changed *changed)
{
    struct stood was = {.kind = changed->kind, .op = changed->was};
    if (changed->attributes.flags & TOYSTORE_FLAG_MOVING)
        return; /* a step of a rename that was told of at its beginning */
    was.attributes = changed->attributes;
    was.file = op_none(&changed->attributes.file) ? changed->was : changed->attributes.file;
    event_heard(news, slice_from(changed->key), changed->time_us, &changed->op, &was);
}

void hear_free(struct news *news)
{
    LIST_EACH(link, &news->events)
    event_free(container_of(link, struct event, link));
    LIST_EACH(link, &news->told)
    told_free(news, container_of(link, struct told_name, link));
    map_free(&news->by_key);
    map_free(&news->told_by_key);
}
