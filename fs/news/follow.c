/* follow: from what is watched to the directories of which the store's owners are to tell changes:
 * those that are watched, and those in which something is.
 *
 * A program may be told of its watch some milliseconds before this mount finds that, and asks for
 * news: so a directory is listed once when it is new, for what was made or written meanwhile.
 *
 * Enters from mount/notify.c; leaves to store/submit.c, and to news/hear.c with what has changed.
 */
#include "news/news_priv.h"

#include <stdlib.h>
#include <sys/inotify.h>

#define ASK_AGAIN_NS (20000 * 1000000ull)

enum { LOOK_AROUND_MS = 2000, KEYS_MAX = 4096, BYTES_MAX = 1 << 20, ENTRIES_MAX = 16384 };

/* One request to follow some directories. */
struct follow {
    struct news *news;
    bool all;         /* that are followed: the last of these requests */
    int64_t asked_ns; /* by the wall clock */
    size_t count, bytes;
    struct toystore_bytes keys[KEYS_MAX];
};

const struct followed *followed_of(const struct news *news, struct slice key)
{
    return map_get(&news->followed, key_parent_of(key));
}

uint32_t events_wanted(const struct news *news, struct slice key, const struct toystore_op *file)
{
    const struct followed *followed = followed_of(news, key);
    const struct watched_file *itself = watched_get(news, file);
    return (followed ? followed->events : 0) | (itself ? itself->events : 0);
}

/* ---- what was changed before anybody told of it ---- */

struct since {
    struct news *news;
    struct slice directory; /* owned */
    int64_t since_ns;
    size_t entries;
};

static void since_ask(struct since *since, uint64_t after);

static void since_heard(struct since *since, const struct toystore_entry *entry)
{
    struct news *news = since->news;
    const struct toystore_attributes *attributes = &entry->attributes;
    struct slice key;
    if (attributes->ctime_ns < since->since_ns || session_equal(&entry->op, &news->session) ||
        name_join(since->directory, slice_from(entry->name), &key) < 0)
        return;
    struct stood was = {.kind = TOYSTORE_TOMBSTONE};
    const struct told_name *told = told_of(news, key);
    if (told) {
        was = told->is;
    } else if (attributes->atime_ns < since->since_ns) { /* it is older, and was changed */
        was = (struct stood){.kind = entry->kind, .attributes = *attributes};
        was.file = op_none(&attributes->file) ? entry->op : attributes->file;
        was.attributes.ctime_ns = 0;
        if (attributes->mtime_ns >= since->since_ns)
            was.attributes.mtime_ns = 0;
    }
    event_heard(news, key, (uint64_t)attributes->ctime_ns / 1000, &entry->op, &was);
    slice_free(key);
}

static void since_listed(void *arg, const struct toystore_result *result)
{
    struct since *since = arg;
    for (size_t i = 0; i < result->entry_count; i++)
        since_heard(since, &result->entries[i]);
    since->entries += result->entry_count;
    if (result->more && result->entry_count > 0 && since->entries < ENTRIES_MAX) {
        since_ask(since, result->entries[result->entry_count - 1].cookie);
        return;
    }
    slice_free(since->directory);
    free(since);
}

static void since_ask(struct since *since, uint64_t after)
{
    struct toystore_request request = {
        .type = TOYSTORE_LIST, .key = bytes_of(since->directory), .after = after};
    fs_submit(since->news->fs, &request, since_listed, since);
}

/* `missed_ns`: what was changed since may not have been told; 0: it was. */
static void list_new(struct news *news, struct slice directory, int64_t missed_ns)
{
    struct followed *followed = map_get(&news->followed, directory);
    if (followed && followed->since_ns == 0)
        followed->since_ns = missed_ns;
    if (followed == NULL || followed->since_ns == 0)
        return;
    struct since *since = base_alloc(sizeof *since);
    *since = (struct since){.news = news,
                            .directory = slice_of(base_string(directory), directory.size),
                            .since_ns = followed->since_ns};
    followed->since_ns = 0;
    since_ask(since, 0);
}

/* ---- asking to be told ---- */

static void follow_end(struct follow *follow)
{
    for (size_t i = 0; i < follow->count; i++)
        slice_free(slice_from(follow->keys[i]));
    free(follow);
}

static void follow_answered(void *arg, const struct toystore_result *result)
{
    struct follow *follow = arg;
    struct news *news = follow->news;
    bool followed = result->status == TOYSTORE_OK;
    for (size_t i = 0; i < follow->count && followed; i++)
        list_new(news, slice_from(follow->keys[i]), result->more ? news->told_until_ns : 0);
    if (follow->all && followed)
        news->told_until_ns = follow->asked_ns;
    else if (!followed)
        news->asked_ns = 0;
    follow_end(follow);
    watched_check(news);
}

static void follow_send(struct follow *follow)
{
    struct toystore_request request = {
        .type = TOYSTORE_FOLLOW, .keys = follow->keys, .key_count = follow->count};
    if (follow->count > 0)
        fs_submit(follow->news->fs, &request, follow_answered, follow);
    else
        free(follow);
}

static struct follow *follow_new(struct news *news)
{
    struct follow *follow = base_alloc(sizeof *follow);
    follow->news = news;
    follow->asked_ns = fs_wall_ns(news->fs);
    return follow;
}

static void ask(struct news *news, bool all)
{
    struct follow *follow = follow_new(news);
    MAP_EACH(entry, &news->followed)
    {
        const struct followed *followed = entry->value;
        if (!all && followed->since_ns == 0)
            continue;
        struct slice key = map_key(entry);
        if (follow->count == KEYS_MAX || follow->bytes + key.size > BYTES_MAX) {
            follow_send(follow);
            follow = follow_new(news);
        }
        follow->bytes += key.size;
        follow->keys[follow->count++] = (struct toystore_bytes){base_string(key), key.size};
    }
    follow->all = all;
    follow_send(follow);
}

static void follow_renamed(struct news *news);

static void look_around(void *arg)
{
    struct news *news = arg;
    const struct store_face *face = &news->fs->face;
    news->ask_timer = 0;
    if (news->followed.count == 0)
        return;
    follow_renamed(news);
    if (news->asked_ns == 0 || fs_now_ns(news->fs) - news->asked_ns >= ASK_AGAIN_NS) {
        news->asked_ns = fs_now_ns(news->fs);
        news->session = face->op_new(face->arg);
        ask(news, true);
    }
    news->ask_timer = face->after(face->arg, LOOK_AROUND_MS, look_around, news);
}

/* ---- what is watched ---- */

static bool follow_this(struct news *news, struct slice directory, uint32_t events,
                        int64_t since_ns)
{
    struct followed *followed = map_get(&news->followed, directory);
    bool is_new = followed == NULL;
    if (is_new) {
        followed = base_alloc(sizeof *followed);
        map_put(&news->followed, directory, followed);
    }
    if (!followed->still) {
        followed->was_watched = followed->events != 0;
        followed->events = 0;
    }
    is_new = is_new || (events != 0 && !followed->was_watched);
    followed->was_watched = followed->was_watched || events != 0;
    if (is_new)
        followed->since_ns = since_ns;
    followed->still = true;
    followed->events |= events;
    return is_new;
}

static void unmark_files(struct news *news)
{
    MAP_EACH(entry, &news->files)
    ((struct watched_file *)entry->value)->still = false;
}

/* Its names, and those of the directories above it: when one of them is renamed, what is watched
 * goes along. */
static bool watch_names(struct news *news, struct inode *inode, uint32_t events, int64_t since_ns)
{
    struct slice above = slice_of(NULL, 0);
    bool any_new = false;
    const struct watched_file *watched = watched_add(news, inode, events);
    if (watched->key.data)
        any_new = follow_this(news, key_parent_of(watched->key), 0, since_ns);
    LIST_EACH(link, &inode->names)
    {
        above = key_parent_of(container_of(link, struct name, link)->key);
        any_new = follow_this(news, above, 0, since_ns) || any_new;
    }
    struct inode *parent = directory_at(news->fs, above);
    watched = parent ? watched_get(news, &parent->seen.file) : NULL;
    bool known = parent == NULL || parent == news->fs->root || (watched && watched->still);
    return (!known && watch_names(news, parent, IN_MOVE_SELF, since_ns)) || any_new;
}

void follow_name(struct news *news, struct slice key)
{
    if (follow_this(news, key_parent_of(key), 0, fs_wall_ns(news->fs)))
        ask(news, false);
}

/* A watch stays with its file when a local program renames that into another directory. */
static void follow_renamed(struct news *news)
{
    struct buf renamed = {0}; /* watch_names() may add to the map */
    bool any_new = false;
    MAP_EACH(entry, &news->files)
    {
        const struct watched_file *watched = entry->value;
        const struct inode *inode = watched->inode;
        if (inode->named_ns != watched->named_ns)
            buf_append(&renamed, &(struct news_watch){inode->id, watched->events},
                       sizeof(struct news_watch));
    }
    for (size_t at = 0; at < renamed.size; at += sizeof(struct news_watch)) {
        struct news_watch watch;
        memcpy(&watch, buf_slice(&renamed).data + at, sizeof watch);
        struct inode *inode = inode_get(news->fs, watch.node);
        if (inode)
            any_new = watch_names(news, inode, watch.events, fs_wall_ns(news->fs)) || any_new;
    }
    buf_free(&renamed);
    if (any_new)
        ask(news, false);
    watched_check(news);
}

static bool watch(struct news *news, const struct news_watch *watch, int64_t since_ns)
{
    struct inode *inode = inode_get(news->fs, watch->node);
    bool any_new = false;
    if (inode == NULL || inode->control != CONTROL_NONE)
        return false;
    if (inode->seen.kind == TOYSTORE_DIRECTORY)
        any_new = follow_this(news, inode_prefix(inode), watch->events, since_ns);
    if (inode == news->fs->root)
        return any_new;
    return watch_names(news, inode, watch->events, since_ns) || any_new;
}

static void forget_unwatched(struct news *news)
{
    struct map still = {0};
    MAP_EACH(entry, &news->followed)
    {
        struct followed *followed = entry->value;
        if (followed->still)
            map_put(&still, map_key(entry), followed);
        else
            free(followed);
    }
    map_free(&news->followed);
    news->followed = still;
}

void news_watched(struct news *news, const struct news_watch *watches, size_t count,
                  int64_t since_ns)
{
    bool any_new = false;
    unmark_files(news);
    MAP_EACH(entry, &news->followed)
    ((struct followed *)entry->value)->still = false;
    for (size_t i = 0; i < count; i++)
        any_new = watch(news, &watches[i], since_ns) || any_new;
    watched_sweep(news);
    forget_unwatched(news);
    if (news->ask_timer == 0)
        news->asked_ns = 0;
    if (news->ask_timer == 0)
        look_around(news);
    else if (any_new)
        ask(news, false);
    watched_check(news);
}

void follow_free(struct news *news)
{
    if (news->ask_timer != 0)
        news->fs->face.cancel(news->fs->face.arg, news->ask_timer);
    unmark_files(news);
    watched_sweep(news);
    MAP_EACH(entry, &news->followed)
    free(entry->value);
    map_free(&news->followed);
}
