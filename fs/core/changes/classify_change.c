/* classify_change: turns a change notification into the old and the new state of a directory entry.
 *
 * Several replicas notify each change, possibly before it is chosen, and a later change may have
 * followed. So the entry is read with an ordinary get. Changes between two reads merge into one. */
#include "fs/core/changes/change_feed_priv.h"
#include "fs/core/chunks/hard_links.h"
#include "fs/core/entries/rename_intent.h"
#include "rules/content_version.h"

#include <stdlib.h>

enum {
    HOPS_MAX = 16, /* forwarding pointers may form a cycle */
    READS_MAX = 9,
    READS_ABSENT_MAX = 4,
    REREAD_MS = 4 /* doubles at each retry */,
    REREAD_MS_MAX = 500
};

/* ---- the last reported state of each name ---- */

struct reported_name *reported_get(const struct change_feed *feed, struct slice key)
{
    return map_get(&feed->reported_by_key, key);
}

static void reported_free(struct change_feed *feed, struct reported_name *reported)
{
    map_remove(&feed->reported_by_key, reported->key);
    list_remove(&reported->link);
    slice_free(reported->key);
    free(reported);
}

void reported_remember(struct change_feed *feed, const struct event *event)
{
    struct reported_name *reported = reported_get(feed, event->key);
    if (reported == NULL) {
        reported = base_alloc(sizeof *reported);
        reported->key = slice_of(base_string(event->key), event->key.size);
        map_put(&feed->reported_by_key, reported->key, reported);
    }
    list_remove(&reported->link);
    list_push_back(&feed->reported, &reported->link);
    reported->is = event->is;
    reported->at_ns = fs_now_ns(feed->fs);
    for (struct list *link; (link = feed->reported.next) != &feed->reported;) {
        struct reported_name *oldest = container_of(link, struct reported_name, link);
        if (reported->at_ns - oldest->at_ns < REPORTED_KEEP_MS * 1000000ull)
            break;
        reported_free(feed, oldest);
    }
}

/* ---- one change ---- */

void event_free(struct event *event)
{
    struct change_feed *feed = event->feed;
    fs_cancel_timer(feed->fs, &event->timer);
    if (map_get(&feed->by_key, event->key) == event)
        map_remove(&feed->by_key, event->key);
    if (event->previous)
        event->previous->next = event->next;
    if (event->next)
        event->next->previous = event->previous;
    list_remove(&event->link);
    feed->event_count--;
    slice_free(event->key);
    slice_free(event->new_key);
    slice_free(event->other_name);
    free(event);
}

static void event_classified(struct event *event)
{
    struct change_feed *feed = event->feed;
    if (event->left || event->arrived || event->written || event->changed) {
        event->state = EVENT_KNOWN;
    } else {
        if (!event->check)
            reported_remember(feed, event);
        event_free(event);
    }
    feed->config.ready(feed->config.arg);
}

static struct entry_state state_from_read(int error, const struct seen *seen)
{
    struct entry_state is = {.kind = TOYSTORE_TOMBSTONE, .op = seen->op};
    if (error == 0)
        is = (struct entry_state){.kind = seen->kind,
                                  .op = seen->op,
                                  .record_op = seen->record_op,
                                  .file = seen->file,
                                  .attributes = seen->attributes};
    return is;
}

static bool is_op(const struct entry_state *state, const struct toystore_op *op)
{
    return !op_none(op) && (op_equal(&state->op, op) || op_equal(&state->record_op, op));
}

static bool same_version(const struct entry_state *a, const struct entry_state *b)
{
    return a->kind == b->kind && op_equal(&a->op, &b->op) && op_equal(&a->record_op, &b->record_op);
}

/* Returns true if this mount made the change, which the kernel has then reported itself. Never true
 * for a directory: this mount may finish another mount's rename (entries/rename_intent.c). */
static bool is_own(const struct change_feed *feed, const struct entry_state *is)
{
    return is->kind != TOYSTORE_DIRECTORY && session_equal(&is->op, &feed->session) &&
           (op_none(&is->record_op) || session_equal(&is->record_op, &feed->session));
}

static void classify(struct event *event)
{
    const struct entry_state *was = &event->was, *is = &event->is;
    bool same_file = entry_exists(was) && entry_exists(is) && op_equal(&was->file, &is->file);
    event->left = entry_exists(was) && !same_file;
    event->arrived = entry_exists(is) && !same_file && !event->check;
    if (!same_file)
        return;
    const struct toystore_attributes *a = &was->attributes, *b = &is->attributes;
    bool directory = is->kind == TOYSTORE_DIRECTORY; /* its times only reflect its entries */
    if (was->unknown_since_ns != 0) {
        event->written = !directory && b->ctime_ns >= was->unknown_since_ns;
        return;
    }
    bool atime_set = a->atime_ns != b->atime_ns; /* no write changes atime */
    /* An older mount does not advance the content version. Explicit times other than those of
     * `touch` may then hide its write. */
    bool touched = atime_set && b->atime_ns == b->mtime_ns && b->mtime_ns == b->ctime_ns;
    event->written = !directory && (content_version_of(a) != content_version_of(b) ||
                                    a->size != b->size || (a->mtime_ns != b->mtime_ns && !touched));
    event->changed = (atime_set && !directory) || (a->mode & 07777) != (b->mode & 07777) ||
                     a->uid != b->uid || a->gid != b->gid;
}

/* ---- directories: the location record shows whether and where one was renamed ---- */

static void arrival_on_location(void *arg, int error, struct slice key,
                                const struct toystore_op *version)
{
    struct event *event = arg;
    (void)version;
    event->had_other_name = error == 0 && key.size > 0;
    event_classified(event);
}

static void check_arrival(struct event *event)
{
    if (event->arrived && event->is.kind == TOYSTORE_DIRECTORY)
        dir_location_read(event->feed->fs, &event->is.file, arrival_on_location, event);
    else
        event_classified(event);
}

static void departure_on_location(void *arg, int error, struct slice key,
                                  const struct toystore_op *version);

/* Handles the read of a renamed directory's new name. If the directory is there, continues to
 * classify the event; otherwise reads its location record again. The directory may have been
 * renamed again, and a rename that takes over another's intent record is not notified. */
static void departure_on_entry(void *arg, int error, const struct seen *seen)
{
    struct event *event = arg;
    event->notified_ns = fs_now_ns(event->feed->fs); /* restart the wait for the other half */
    if (error == 0 && op_equal(&seen->file, &event->was.file))
        check_arrival(event);
    else
        dir_location_read(event->feed->fs, &event->was.file, departure_on_location, event);
}

static void departure_on_location(void *arg, int error, struct slice key,
                                  const struct toystore_op *version)
{
    struct event *event = arg;
    if (error < 0 || key.size == 0 || slice_equal(key, event->key) ||
        op_equal(version, &event->location_version)) {
        check_arrival(event);
        return;
    }
    event->location_version = *version;
    slice_replace(&event->new_key, key);
    dentry_stat(event->feed->fs, event->new_key, 0, departure_on_entry, event);
}

/* ---- the watch on a file ends only with its last name ---- */

/* Handles the read of another name of a watched file that has left its name. If that entry was
 * created by a rename, takes it as the file's new key; then continues to classify the event. This
 * finds the rename even if a new file at the old name has erased the forwarding pointer. */
static void other_name_on_seen(void *arg, int error, const struct seen *seen)
{
    struct event *event = arg;
    struct came came;
    if (error == 0 && op_equal(&seen->file, &event->was.file) &&
        moves_came(blob_slice(seen->extra), &came) && !op_none(&came.copy_of))
        event->new_key = slice_of(base_string(event->other_name), event->other_name.size);
    check_arrival(event);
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
    struct fs *fs = event->feed->fs;
    const struct inode *inode = inode_of_file(fs, &event->was.file);
    if (event->other_name.data && inode && inode->seen.links <= 1)
        dentry_stat(fs, event->other_name, 0, other_name_on_seen, event);
    else
        check_arrival(event);
}

/* ---- reading the entry ---- */

static void event_read(void *arg);

static void event_read_after(struct event *event, unsigned ms)
{
    struct fs *fs = event->feed->fs;
    event->state = EVENT_WAITING;
    event->timer = fs->face.after(fs->face.arg, ms, event_read, event);
}

static void event_on_read(void *arg, int error, const struct seen *seen)
{
    struct event *event = arg;
    struct change_feed *feed = event->feed;
    struct came came = {0};
    struct slice to;
    bool answered = error == 0 || error == -ENOENT;
    if (event->outdated) {
        event_read(event);
        return;
    }
    event->is = state_from_read(error, seen);
    /* No entry before or now: it has been removed already, or is not visible yet. */
    bool absent = answered && !entry_exists(&event->was) && !entry_exists(&event->is);
    bool unchanged = absent || (answered && is_op(&event->is, &event->was.op));
    unsigned reads_max = !absent ? READS_MAX : event->several ? 0 : READS_ABSENT_MAX;
    if ((!answered || unchanged) && ++event->reads < reads_max) { /* not chosen yet */
        event_read_after(event,
                         (unsigned)min_u64((uint64_t)REREAD_MS << event->reads, REREAD_MS_MAX));
        return;
    }
    event->state = EVENT_RESOLVING;
    const struct reported_name *reported = reported_get(feed, event->key);
    const struct entry_state *last = event->previous ? &event->previous->is
                                     : reported      ? &reported->is
                                                     : NULL;
    if (event->check)
        last = NULL;
    if (last && is_op(last, &event->was.op))
        event->was = *last;
    if (answered && !unchanged && !(last && same_version(last, &event->is)) &&
        !is_own(feed, &event->is))
        classify(event);
    struct watched_file *watched = watched_get(feed, &event->was.file);
    if (event->check && watched)
        watched->hops = event->left ? watched->hops + 1 : 0;
    bool circles = event->check && watched && watched->hops > HOPS_MAX;
    /* An unlink keeps the mark of the last arrival; a rename leaves none. */
    bool unlinked = !entry_exists(&event->is) && moves_came(blob_slice(seen->extra), &came);
    if (event->left && !circles && !unlinked &&
        moves_find(blob_slice(seen->extra), &event->was.file, &to))
        event->new_key = slice_of(base_string(to), to.size);
    if (event->arrived && event->is.kind != TOYSTORE_DIRECTORY)
        event->had_other_name = moves_came(blob_slice(seen->extra), &came);
    /* In the middle of a rename the file has two names too, but a link marks its name differently.
     */
    bool renamed = event->had_other_name && (came.replaces || !op_none(&came.copy_of));
    event->linked = seen->links > 1 && !renamed;
    if (event->left && event->was.kind == TOYSTORE_DIRECTORY)
        dir_location_read(feed->fs, &event->was.file, departure_on_location, event);
    else if (event->left && watched && !event->new_key.data && !circles)
        links_get(feed->fs, &event->was.file, 0, other_names_on_record, event);
    else
        check_arrival(event);
}

static void event_read(void *arg)
{
    struct event *event = arg;
    event->timer = 0;
    event->outdated = false;
    event->state = event->feed->paused_ns != 0 ? EVENT_WAITING : EVENT_READING;
    if (event->state == EVENT_READING)
        dentry_stat(event->feed->fs, event->key, 0, event_on_read, event);
}

void events_resume(struct change_feed *feed)
{
    LIST_ITEMS (struct event, event, &feed->events, link)
        if (event->state == EVENT_WAITING && event->timer == 0)
            event_read_after(event, 0);
}

/* Inserts the event into the feed's queue in timestamp order, because notifications from different
 * replicas arrive out of order. */
static void insert_by_time(struct change_feed *feed, struct event *event)
{
    struct list *before = feed->events.prev;
    while (before != &feed->events &&
           container_of(before, struct event, link)->time_us > event->time_us)
        before = before->prev;
    list_push_back(before->next, &event->link);
}

static bool queue_has_space(struct change_feed *feed)
{
    bool has_space = feed->event_count < EVENTS_WAIT_MAX;
    if (!has_space && !feed->full)
        fs_log(feed->fs, 1,
               "other machines change watched files faster than the changes can be reported, so "
               "inotify events are being dropped; rescan the watched directories");
    feed->full = !has_space;
    return has_space;
}

/* Adds a notification to an event whose entry is still to be read. The read, or its repeat, covers
 * that change too. */
static void event_merge(struct event *event, const struct toystore_op *op,
                        const struct entry_state *was)
{
    /* A file record may list a name before the entry exists, so the entry's first notification
     * decides what was at the name. Later ones describe intermediate states. */
    if (event->was.kind == TOYSTORE_INTERNAL && was->kind != TOYSTORE_INTERNAL) {
        if (op_equal(&event->was.file, &was->file))
            event->was.kind = was->kind; /* the record has the current attributes */
        else
            event->was = *was;
    }
    if (op_equal(&event->op, op))
        return;
    if (event->was.unknown_since_ns != 0 && !op_none(op))
        event->was.unknown_since_ns = 1; /* it has changed, whatever the writer's clock says */
    event->several = true;
    event->outdated = event->outdated || event->state == EVENT_READING;
}

void event_enqueue(struct change_feed *feed, struct slice key, uint64_t time_us,
                   const struct toystore_op *op, const struct entry_state *was)
{
    const struct reported_name *reported = reported_get(feed, key);
    struct event *known = map_get(&feed->by_key, key);
    if ((reported && is_op(&reported->is, op)) || followed_of(feed, key) == NULL)
        return;
    if (known && (known->state == EVENT_WAITING || known->state == EVENT_READING)) {
        event_merge(known, op, was);
        return;
    }
    if (known && is_op(&known->is, op))
        return;
    if (!queue_has_space(feed))
        return;
    struct event *event = base_alloc(sizeof *event);
    *event = (struct event){.feed = feed,
                            .key = slice_of(base_string(key), key.size),
                            .time_us = time_us,
                            .notified_ns = fs_now_ns(feed->fs),
                            .op = *op,
                            .was = *was};
    if (known) {
        event->previous = known;
        known->next = event;
    }
    insert_by_time(feed, event);
    map_put(&feed->by_key, event->key, event);
    feed->event_count++;
    event_read_after(event, READ_DELAY_MS);
}

void event_check(struct change_feed *feed, struct slice key, const struct entry_state *was)
{
    struct event *event = base_alloc(sizeof *event);
    *event = (struct event){
        .feed = feed,
        .key = slice_of(base_string(key), key.size),
        .check = true,
        .was = {.kind = was->kind, .file = was->file, .attributes = was->attributes}};
    list_push_back(&feed->events, &event->link);
    feed->event_count++;
    event_read_after(event, 0);
}

void change_feed_on_change(struct change_feed *feed, const struct toystore_changed *changed)
{
    struct entry_state was = {.kind = changed->kind, .op = changed->was};
    if (changed->attributes.flags & TOYSTORE_FLAG_MOVING)
        return; /* a later step of a rename that has already been notified */
    was.attributes = changed->attributes;
    was.file = op_none(&changed->attributes.file) ? changed->was : changed->attributes.file;
    event_enqueue(feed, slice_from(changed->key), changed->time_us, &changed->op, &was);
}

void classify_free(struct change_feed *feed)
{
    LIST_EACH(link, &feed->events)
    event_free(container_of(link, struct event, link));
    LIST_EACH(link, &feed->reported)
    reported_free(feed, container_of(link, struct reported_name, link));
    map_free(&feed->by_key);
    map_free(&feed->reported_by_key);
}
