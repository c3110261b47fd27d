/* events: turns the queued changes of entries into an ordered sequence of steps to replay. A rename
 * arrives as two changes, of its old and its new name; the first waits for the second. */
#include "changes/news_priv.h"

#include <stdlib.h>

#define MS 1000000ull

enum { OTHER_HALF_SCAN_MAX = 256 /* events searched for a rename's other half */ };

struct news *news_new(const struct news_config *config)
{
    struct news *news = base_alloc(sizeof *news);
    *news = (struct news){.config = *config, .fs = config->fs, .top = FS_ROOT};
    list_init(&news->events);
    list_init(&news->told);
    list_init(&news->unchecked);
    return news;
}

void news_set_top(struct news *news, uint64_t node)
{
    news->top = node;
}

void news_free(struct news *news)
{
    if (news->pump_timer != 0)
        news->fs->face.cancel(news->fs->face.arg, news->pump_timer);
    classify_free(news);
    subscribe_free(news);
    free(news);
}

/* ---- paths ---- */

/* Appends the path of the directory with this key prefix. Returns false if the path is unknown or
 * outside the mount. */
static bool add_path(const struct news *news, struct slice prefix, struct buf *out, unsigned depth)
{
    const struct inode *inode = directory_at(news->fs, prefix);
    if (prefix.size == 0 || (inode && inode->id == news->top))
        return news->top == (inode ? inode->id : FS_ROOT);
    struct slice key = inode ? inode_key(inode) : prefix;
    if (depth == 0 || key.size == 0 ||
        (inode == NULL &&
         slice_equal(slice_of(prefix.data, min_size(prefix.size, 9)), slice_str(NAMES_RESERVED))) ||
        !add_path(news, key_parent_of(key), out, depth - 1))
        return false;
    if (out->size > 0)
        buf_append(out, "/", 1);
    struct slice name = key_last_of(key);
    buf_append(out, name.data, name.size);
    return true;
}

static struct news_place place_of(const struct news *news, struct slice key)
{
    struct buf path = {0};
    struct slice name = key_last_of(key);
    struct news_place place = {.name = base_string(name),
                               .key = slice_of(base_string(key), key.size)};
    if (add_path(news, key_parent_of(key), &path, 1000))
        place.directory = base_string(buf_slice(&path));
    buf_free(&path);
    return place;
}

static void place_free(struct news_place *place)
{
    free(place->directory);
    free(place->name);
    slice_free(place->key);
}

void news_step_free(struct news_step *step)
{
    place_free(&step->from);
    place_free(&step->to);
    *step = (struct news_step){0};
}

/* ---- renames ---- */

static struct event *find_other_half(struct event *event, bool arrives)
{
    struct news *news = event->news;
    const struct toystore_op *file = arrives ? &event->is.file : &event->was.file;
    size_t seen = 0;
    LIST_EACH(link, &news->events)
    {
        struct event *other = container_of(link, struct event, link);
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
    struct news *news = arg;
    news->pump_timer = 0;
    news->config.ready(news->config.arg);
}

/* Returns true if the arrived file had another name in a followed directory. */
static bool had_followed_name(const struct event *event)
{
    const struct toystore_op *file = &event->is.file;
    const struct inode *inode =
        map_get(&event->news->fs->inodes->by_file, slice_of(file, sizeof *file));
    if (inode == NULL || !event->arrived || event->linked)
        return false;
    LIST_EACH(link, &inode->names)
    {
        struct slice key = container_of(link, struct name, link)->key;
        if (!slice_equal(key, event->key) && followed_of(event->news, key))
            return true;
    }
    return false;
}

/* Returns true, and sets a timer, while the rename's other half may still arrive. The wait is short
 * if a recent one timed out: the other half is then probably in a directory that is not followed,
 * or the file has several names. */
static bool wait_for_other_half(struct event *event)
{
    struct news *news = event->news;
    struct fs *fs = news->fs;
    uint64_t now_ns = fs_now_ns(fs);
    bool here = had_followed_name(event), alone = news->alone_ns + MS * 1000 > now_ns;
    uint64_t until_ns = event->heard_ns + MS * (here    ? RENAME_WAIT_FOLLOWED_MS
                                                : alone ? RENAME_WAIT_SHORT_MS
                                                        : RENAME_WAIT_MS);
    if (now_ns >= until_ns) {
        if (!here)
            news->alone_ns = now_ns;
        return false;
    }
    if (news->pump_timer == 0)
        news->pump_timer = fs->face.after(fs->face.arg, (unsigned)((until_ns - now_ns) / MS) + 1,
                                          wait_on_timer, news);
    return true;
}

/* ---- steps ---- */

static uint32_t type_of(const struct entry_state *state)
{
    uint32_t type = state->attributes.mode & (uint32_t)S_IFMT;
    return type ? type : state->kind == TOYSTORE_DIRECTORY ? S_IFDIR : S_IFREG;
}

static void describe(struct news_step *step, const struct entry_state *state)
{
    step->file = state->file;
    step->mode = type_of(state);
    step->filled = state->attributes.size > 0;
    step->mtime_ns = state->attributes.mtime_ns;
}

/* Updates a watched file that has left the event's name: it moved to `to`, or else lost that name.
 * Returns the step's `watched`. */
static struct news_watched note_left(const struct event *event, const struct toystore_op *file,
                                     struct slice to)
{
    struct news *news = event->news;
    struct watched_file *watched = watched_get(news, file);
    if (watched == NULL || watched->reported.kind == TOYSTORE_DIRECTORY)
        return (struct news_watched){0};
    /* The kernel reports IN_DELETE_SELF only once it has no dentry of the file left. */
    const struct inode *inode = watched->inode;
    bool deleted = !to.data && !event->survives;
    if (deleted && (event->check || !slice_equal(inode_key(inode), event->key)))
        inode_forget_names(inode);
    if (event->check)
        inode_forget_name(inode, event->key);
    watched_move(news, watched, to.data ? to : event->other_name);
    if (watched->key.data)
        follow_name(news, watched->key);
    return (struct news_watched){inode->id, !deleted};
}

/* Adds to the step the file that the rename replaces, unless that file was renamed itself. */
static void step_add_replaced(struct news_step *step, struct event *to)
{
    if (!to->left || to->went.data)
        return;
    to->left = false;
    step->replaces = true;
    step->replaced = to->was.file;
    step->replaced_mode = type_of(&to->was);
    step->replaced_watched = note_left(to, &to->was.file, slice_of(NULL, 0));
    step->events |= events_wanted(to->news, to->key, &to->was.file);
}

/* Builds a rename step. Either `from` or `to` may be NULL, if its directory is not followed. */
static void step_move(struct news_step *step, struct event *from, struct event *to,
                      struct slice went)
{
    struct news *news = from ? from->news : to->news;
    step->what = NEWS_RENAMED;
    describe(step, from ? &from->was : &to->is);
    if (from) {
        step->from = place_of(news, from->key);
        step->events |= events_wanted(news, from->key, &step->file);
        from->left = false;
        step->watched = note_left(from, &step->file, to ? to->key : from->went);
    }
    if (to) {
        step->to = place_of(news, to->key);
        step->events |= events_wanted(news, to->key, &step->file);
        to->arrived = false;
        step_add_replaced(step, to);
    } else if (went.data) {
        step->to = place_of(news, went);
    }
}

/* Builds the event's next step. Returns false if it must wait for a rename's other half. */
static bool take_left(struct event *event, struct news_step *step)
{
    struct event *to = event->check ? NULL : find_other_half(event, false);
    const struct reported_name *reported =
        event->went.data ? reported_get(event->news, event->went) : NULL;
    bool known =
        reported && op_equal(&reported->is.file, &event->was.file); /* arrival already reported */
    bool followed = event->went.data && followed_of(event->news, event->went);
    if (!to && followed && !known && !event->check && wait_for_other_half(event))
        return false;
    if (to || event->went.data) {
        step_move(step, event, to, known ? slice_of(NULL, 0) : event->went);
        return true;
    }
    event->left = false;
    step->what = NEWS_REMOVED;
    step->from = place_of(event->news, event->key);
    describe(step, &event->was);
    step->events = events_wanted(event->news, event->key, &event->was.file);
    step->watched = note_left(event, &step->file, slice_of(NULL, 0));
    return true;
}

static bool take_arrived(struct event *event, struct news_step *step)
{
    struct event *from = find_other_half(event, true);
    if (!from && event->came && wait_for_other_half(event))
        return false;
    if (from || (event->came && !event->linked)) {
        step_move(step, from, event, slice_of(NULL, 0));
        return true;
    }
    event->arrived = false;
    step->what = NEWS_CREATED;
    step->to = place_of(event->news, event->key);
    describe(step, &event->is);
    step->linked = event->linked;
    /* Only a watch on the directory gets an event of this. */
    const struct followed *followed = followed_of(event->news, event->key);
    step->events = followed ? followed->events : 0;
    return true;
}

static void take_content(struct event *event, struct news_step *step)
{
    step->what = event->written ? NEWS_WRITTEN : NEWS_ATTRIBUTES;
    *(event->written ? &event->written : &event->changed) = false;
    step->to = place_of(event->news, event->key);
    describe(step, &event->is);
    step->filled = true;
    step->events = events_wanted(event->news, event->key, &event->is.file);
    struct watched_file *watched = watched_get(event->news, &step->file);
    if (watched == NULL || S_ISDIR(step->mode))
        return;
    step->watched.node = watched->inode->id;
    watched->reported = event->is;
    watched->reported_ns = fs_now_ns(event->news->fs);
}

/* Restricts a check's step to the watch on the file itself. The directory's watchers get their
 * events from the replicas' notifications, and must not get them twice. */
static void restrict_to_file(struct news_step *step)
{
    free(step->from.directory);
    free(step->to.directory);
    step->from.directory = step->to.directory = NULL;
    if (step->watched.node == 0)
        step->events = 0;
}

/* Builds the event's next step. Returns false if it must wait for a rename's other half. */
static bool take_step(struct event *event, struct news_step *step)
{
    bool replaced =
        event->left && event->arrived && event->came && !event->linked && !event->went.data;
    if (event->left && !replaced)
        return take_left(event, step);
    if (event->arrived)
        return take_arrived(event, step);
    take_content(event, step);
    return true;
}

bool news_take(struct news *news, struct news_step *ret)
{
    while (!list_empty(&news->events)) {
        struct event *event = container_of(news->events.next, struct event, link);
        *ret = (struct news_step){0};
        if (event->state != EVENT_KNOWN)
            return false;
        if (!event->left && !event->arrived && !event->written && !event->changed) {
            if (!event->unwanted && !event->check)
                reported_remember(news, event);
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
        news_step_free(ret);
    }
    watched_check(news);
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

bool news_answer_old_entry(struct fs *fs, uint64_t parent, struct slice key,
                           const struct toystore_op *file, fs_done_fn *done, void *arg)
{
    struct inode *inode = old_inode(fs, parent, key, file);
    if (inode)
        answer_entry(inode, done, arg);
    return inode != NULL;
}

bool news_answer_node(struct fs *fs, uint64_t node, bool counted, fs_done_fn *done, void *arg)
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

bool news_answer_directory(struct fs *fs, uint64_t parent, const char *name, fs_done_fn *done,
                           void *arg)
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

void news_note_rmdir(struct fs *fs, uint64_t parent, struct slice key)
{
    struct inode *inode = dir_dentry_get(fs, parent, key);
    if (inode)
        dir_dentry_clear(inode);
}

void news_note_rename(struct fs *fs, uint64_t from_parent, struct slice from, uint64_t to_parent,
                      struct slice to)
{
    struct inode *inode = dir_dentry_get(fs, from_parent, from);
    if (inode == NULL)
        return;
    inode_add_name(inode, to);
    dir_dentry_set(inode, to_parent, to);
    inode_expire(inode);
    inode_remove_name(inode, from);
}
