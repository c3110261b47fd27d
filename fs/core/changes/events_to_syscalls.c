/* events_to_syscalls: turns the queued changes of entries into an ordered sequence of steps to
 * replay. A rename arrives as two changes, of its old and its new name; the first waits for the
 * second. */
#include "fs/core/changes/change_feed_priv.h"

#include <stdlib.h>

#define MS 1000000ull

enum { OTHER_HALF_SCAN_MAX = 256 /* events searched for a rename's other half */ };

struct change_feed *change_feed_new(const struct change_feed_config *config)
{
    struct change_feed *feed = base_alloc(sizeof *feed);
    *feed = (struct change_feed){.config = *config, .fs = config->fs, .top = FS_ROOT};
    list_init(&feed->events);
    list_init(&feed->reported);
    list_init(&feed->unchecked);
    return feed;
}

void change_feed_set_top(struct change_feed *feed, uint64_t node)
{
    feed->top = node;
}

void change_feed_free(struct change_feed *feed)
{
    fs_cancel_timer(feed->fs, &feed->rename_timer);
    classify_free(feed);
    subscribe_free(feed);
    baselines_free(&feed->baselines);
    baselines_free(&feed->gap);
    free(feed);
}

/* ---- paths ---- */

/* Appends to `out` the path, relative to the mount point, of the directory with this key prefix.
 * Returns false if the path is unknown or outside the mount. */
static bool add_path(const struct change_feed *feed, struct slice prefix, struct buf *out,
                     unsigned depth)
{
    const struct inode *inode = directory_at(feed->fs, prefix);
    if (prefix.size == 0 || (inode && inode->id == feed->top))
        return feed->top == (inode ? inode->id : FS_ROOT);
    struct slice key = inode ? inode_key(inode) : prefix;
    if (depth == 0 || key.size == 0 ||
        (inode == NULL &&
         slice_equal(slice_of(prefix.data, min_size(prefix.size, 9)), slice_str(NAMES_RESERVED))) ||
        !add_path(feed, key_parent_of(key), out, depth - 1))
        return false;
    if (out->size > 0)
        buf_append(out, "/", 1);
    struct slice name = key_last_of(key);
    buf_append(out, name.data, name.size);
    return true;
}

static struct feed_place place_of(const struct change_feed *feed, struct slice key)
{
    struct buf path = {0};
    struct slice name = key_last_of(key);
    struct feed_place place = {.name = base_string(name),
                               .key = slice_of(base_string(key), key.size)};
    if (add_path(feed, key_parent_of(key), &path, 1000))
        place.directory = base_string(buf_slice(&path));
    buf_free(&path);
    return place;
}

static void place_free(struct feed_place *place)
{
    free(place->directory);
    free(place->name);
    slice_free(place->key);
}

void feed_step_free(struct feed_step *step)
{
    place_free(&step->from);
    place_free(&step->to);
    *step = (struct feed_step){0};
}

/* ---- renames ---- */

static struct event *find_other_half(struct event *event, bool arrives)
{
    struct change_feed *feed = event->feed;
    const struct toystore_op *file = arrives ? &event->is.file : &event->was.file;
    size_t seen = 0;
    LIST_ITEMS (struct event, other, &feed->events, link) {
        const struct entry_state *there = arrives ? &other->was : &other->is;
        if (other->state == EVENT_KNOWN && !other->check && !slice_equal(other->key, event->key) &&
            (arrives ? other->left : other->arrived) && op_equal(&there->file, file))
            return other;
        if (++seen == OTHER_HALF_SCAN_MAX)
            break;
    }
    return NULL;
}

static void wait_on_timer(void *arg)
{
    struct change_feed *feed = arg;
    feed->rename_timer = 0;
    feed->config.ready(feed->config.arg);
}

/* Returns true if the arrived file had another name in a followed directory. */
static bool had_followed_name(const struct event *event)
{
    const struct toystore_op *file = &event->is.file;
    const struct inode *inode =
        map_get(&event->feed->fs->inodes->by_file, slice_of(file, sizeof *file));
    if (inode == NULL || !event->arrived || event->linked)
        return false;
    LIST_ITEMS (struct name, name, &inode->names, link) {
        struct slice key = name->key;
        if (!slice_equal(key, event->key) && followed_of(event->feed, key))
            return true;
    }
    return false;
}

/* Returns true, and sets a timer, while the rename's other half may still arrive. The wait is short
 * if a recent one timed out: the other half is then probably in a directory that is not followed,
 * or the file has several names. */
static bool wait_for_other_half(struct event *event)
{
    struct change_feed *feed = event->feed;
    struct fs *fs = feed->fs;
    uint64_t now_ns = fs_now_ns(fs);
    bool here = had_followed_name(event), alone = feed->unpaired_ns + MS * 1000 > now_ns;
    uint64_t until_ns = event->notified_ns + MS * (here    ? RENAME_WAIT_FOLLOWED_MS
                                                   : alone ? RENAME_WAIT_SHORT_MS
                                                           : RENAME_WAIT_MS);
    if (now_ns >= until_ns) {
        if (!here)
            feed->unpaired_ns = now_ns;
        return false;
    }
    if (feed->rename_timer == 0)
        feed->rename_timer = fs->face.after(fs->face.arg, (unsigned)((until_ns - now_ns) / MS) + 1,
                                            wait_on_timer, feed);
    return true;
}

/* ---- steps ---- */

static uint32_t type_of(const struct entry_state *state)
{
    uint32_t type = state->attributes.mode & (uint32_t)S_IFMT;
    return type ? type : state->kind == TOYSTORE_DIRECTORY ? S_IFDIR : S_IFREG;
}

static void describe(struct feed_step *step, const struct entry_state *state)
{
    step->file = state->file;
    step->mode = type_of(state);
    step->has_data = state->attributes.size > 0;
    step->mtime_ns = state->attributes.mtime_ns;
}

/* Records that `file`, if it has a watch of its own, has left the event's name: it moved to `to`,
 * or else lost that name. Returns the file's node and whether it still has a name; zeroes for a
 * directory or an unwatched file. */
static struct feed_watched note_left(const struct event *event, const struct toystore_op *file,
                                     struct slice to)
{
    struct change_feed *feed = event->feed;
    struct watched_file *watched = watched_get(feed, file);
    if (watched == NULL || watched->reported.kind == TOYSTORE_DIRECTORY)
        return (struct feed_watched){0};
    /* The kernel reports IN_DELETE_SELF only once it has no dentry of the file left. */
    const struct inode *inode = watched->inode;
    bool deleted = !to.data && !event->survives;
    if (deleted && (event->check || !slice_equal(inode_key(inode), event->key)))
        inode_forget_names(inode);
    if (event->check)
        inode_forget_name(inode, event->key);
    watched_move(feed, watched, to.data ? to : event->other_name);
    if (watched->key.data)
        follow_name(feed, watched->key);
    return (struct feed_watched){inode->id, !deleted};
}

/* Adds to the step the file that the rename replaces, unless that file was renamed itself. */
static void step_add_replaced(struct feed_step *step, struct event *to)
{
    if (!to->left || to->new_key.data)
        return;
    to->left = false;
    step->replaces = true;
    step->replaced = to->was.file;
    step->replaced_mode = type_of(&to->was);
    step->replaced_watched = note_left(to, &to->was.file, slice_of(NULL, 0));
    step->events |= events_wanted(to->feed, to->key, &to->was.file);
}

/* Fills `step` with a rename, from the events of its old name (`from`) and its new name (`to`).
 * Either may be NULL, if its directory is not followed. Without `to`, the destination is `new_key`,
 * if that is known. */
static void step_move(struct feed_step *step, struct event *from, struct event *to,
                      struct slice new_key)
{
    struct change_feed *feed = from ? from->feed : to->feed;
    step->type = FEED_RENAMED;
    describe(step, from ? &from->was : &to->is);
    if (from) {
        step->from = place_of(feed, from->key);
        step->events |= events_wanted(feed, from->key, &step->file);
        from->left = false;
        step->watched = note_left(from, &step->file, to ? to->key : from->new_key);
    }
    if (to) {
        step->to = place_of(feed, to->key);
        step->events |= events_wanted(feed, to->key, &step->file);
        to->arrived = false;
        step_add_replaced(step, to);
    } else if (new_key.data) {
        step->to = place_of(feed, new_key);
    }
}

/* Fills `step` with the rename or removal of the file that has left the event's name. Returns false
 * if it must wait for a rename's other half. */
static bool take_left(struct event *event, struct feed_step *step)
{
    struct event *to = event->check ? NULL : find_other_half(event, false);
    const struct reported_name *reported =
        event->new_key.data ? reported_get(event->feed, event->new_key) : NULL;
    bool known =
        reported && op_equal(&reported->is.file, &event->was.file); /* arrival already reported */
    bool followed = event->new_key.data && followed_of(event->feed, event->new_key);
    if (!to && followed && !known && !event->check && wait_for_other_half(event))
        return false;
    if (to || event->new_key.data) {
        step_move(step, event, to, known ? slice_of(NULL, 0) : event->new_key);
        return true;
    }
    event->left = false;
    step->type = FEED_REMOVED;
    step->from = place_of(event->feed, event->key);
    describe(step, &event->was);
    step->events = events_wanted(event->feed, event->key, &event->was.file);
    step->watched = note_left(event, &step->file, slice_of(NULL, 0));
    return true;
}

static bool take_arrived(struct event *event, struct feed_step *step)
{
    struct event *from = find_other_half(event, true);
    if (!from && event->had_other_name && wait_for_other_half(event))
        return false;
    if (from || (event->had_other_name && !event->linked)) {
        step_move(step, from, event, slice_of(NULL, 0));
        return true;
    }
    event->arrived = false;
    step->type = FEED_CREATED;
    step->to = place_of(event->feed, event->key);
    describe(step, &event->is);
    step->linked = event->linked;
    /* Only a watch on the directory gets an event of this. */
    const struct followed *followed = followed_of(event->feed, event->key);
    step->events = followed ? followed->events : 0;
    return true;
}

static void take_content(struct event *event, struct feed_step *step)
{
    step->type = event->written ? FEED_WRITTEN : FEED_ATTRIBUTES;
    *(event->written ? &event->written : &event->changed) = false;
    step->to = place_of(event->feed, event->key);
    describe(step, &event->is);
    step->has_data = true;
    step->events = events_wanted(event->feed, event->key, &event->is.file);
    struct watched_file *watched = watched_get(event->feed, &step->file);
    if (watched == NULL || S_ISDIR(step->mode))
        return;
    step->watched.node = watched->inode->id;
    watched->reported = event->is;
    watched->reported_ns = fs_now_ns(event->feed->fs);
}

/* Restricts a check's step to the watch on the file itself. The directory's watchers get their
 * events from the replicas' notifications, and must not get them twice. */
static void restrict_to_file(struct feed_step *step)
{
    free(step->from.directory);
    free(step->to.directory);
    step->from.directory = step->to.directory = NULL;
    if (step->watched.node == 0)
        step->events = 0;
}

/* Fills `step` with the event's next pending change: a departure, else an arrival, else a write or
 * an attribute change. Returns false if it must wait for a rename's other half. */
static bool take_step(struct event *event, struct feed_step *step)
{
    bool replaced = event->left && event->arrived && event->had_other_name && !event->linked &&
                    !event->new_key.data;
    if (event->left && !replaced)
        return take_left(event, step);
    if (event->arrived)
        return take_arrived(event, step);
    take_content(event, step);
    return true;
}

bool change_feed_take(struct change_feed *feed, struct feed_step *ret)
{
    while (!list_empty(&feed->events)) {
        struct event *event = container_of(feed->events.next, struct event, link);
        *ret = (struct feed_step){0};
        if (event->state != EVENT_KNOWN)
            return false;
        if (!event->left && !event->arrived && !event->written && !event->changed) {
            if (!event->unwanted && !event->check)
                reported_remember(feed, event);
            event_free(event);
            continue;
        }
        if (!take_step(event, ret))
            return false;
        if (event->check)
            restrict_to_file(ret);
        event->unwanted = ret->events == 0;
        if (!event->unwanted)
            return true;
        feed_step_free(ret);
    }
    watched_check(feed);
    return false;
}

/* ---- replies to the kernel while a step is replayed ---- */

static struct inode *old_inode(struct fs *fs, uint64_t parent, struct slice key,
                               const struct toystore_op *file)
{
    struct inode *found[] = {dir_dentry_get(fs, parent, key), inode_at(fs, key),
                             map_get(&fs->inodes->by_file, slice_of(file, sizeof *file))};
    for (size_t i = 0; i < ARRAY_COUNT(found); i++)
        if (found[i] && found[i]->lookups > 0 && op_equal(&found[i]->seen.file, file))
            return found[i];
    return NULL;
}

bool change_feed_answer_old_entry(struct fs *fs, uint64_t parent, struct slice key,
                                  const struct toystore_op *file, fs_done_fn *done, void *arg)
{
    struct inode *inode = old_inode(fs, parent, key, file);
    if (inode)
        answer_entry(inode, done, arg);
    return inode != NULL;
}

bool change_feed_answer_node(struct fs *fs, uint64_t node, bool counted, fs_done_fn *done,
                             void *arg)
{
    struct inode *inode = node ? inode_get(fs, node) : NULL;
    if (inode == NULL || inode->lookups == 0)
        return false;
    struct fs_answer answer = {.node = node};
    inode_reply_attr(inode, &answer.attr);
    if (counted)
        inode_count_lookup(inode);
    done(arg, &answer);
    return true;
}

bool change_feed_answer_directory(struct fs *fs, uint64_t parent, const char *name,
                                  fs_done_fn *done, void *arg)
{
    const struct inode *directory = inode_get(fs, parent);
    struct slice key;
    if (directory == NULL || name_join(inode_prefix(directory), slice_str(name), &key) < 0)
        return false;
    struct inode *inode = dir_dentry_get(fs, parent, key);
    slice_free(key);
    if (inode == NULL || inode->lookups == 0)
        return false;
    answer_entry(inode, done, arg);
    return true;
}

void change_feed_note_rmdir(struct fs *fs, uint64_t parent, struct slice key)
{
    struct inode *inode = dir_dentry_get(fs, parent, key);
    if (inode)
        dir_dentry_clear(inode);
}

void change_feed_note_rename(struct fs *fs, uint64_t from_parent, struct slice from,
                             uint64_t to_parent, struct slice to)
{
    struct inode *inode = dir_dentry_get(fs, from_parent, from);
    if (inode == NULL)
        return;
    inode_add_name(inode, to);
    dir_dentry_set(inode, to_parent, to);
    inode_expire(inode);
    inode_remove_name(inode, from);
}
