/* subscribe: subscribes at the replicas to the changes of directories that are watched, or that
 * contain a watched entry.
 *
 * A program's watch is active some milliseconds before this mount finds it and subscribes. So a
 * newly followed directory is listed once, to catch the changes in between. */
#include "changes/news_priv.h"

#include <stdlib.h>
#include <sys/inotify.h>

#define RENEW_NS (20000 * 1000000ull)

enum { RENEW_CHECK_MS = 2000, KEYS_MAX = 4096, BYTES_MAX = 1 << 20, ENTRIES_MAX = 16384 };

/* One request to subscribe to some directories. */
struct subscription {
    struct news *news;
    bool all;         /* the last request of a renewal of all subscriptions */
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

/* ---- catching up on changes before the subscription ---- */

struct catch_up {
    struct news *news;
    struct slice directory; /* owned */
    int64_t since_ns;
    size_t entries;
};

static void catch_up_list(struct catch_up *catch_up, uint64_t after);

static void catch_up_entry(struct catch_up *catch_up, const struct toystore_entry *entry)
{
    struct news *news = catch_up->news;
    const struct toystore_attributes *attributes = &entry->attributes;
    struct slice key;
    if (attributes->ctime_ns < catch_up->since_ns || session_equal(&entry->op, &news->session) ||
        name_join(catch_up->directory, slice_from(entry->name), &key) < 0)
        return;
    struct entry_state was = {.kind = TOYSTORE_TOMBSTONE};
    const struct reported_name *reported = reported_get(news, key);
    if (reported) {
        was = reported->is;
    } else if (attributes->atime_ns < catch_up->since_ns) { /* an older file was changed */
        was = (struct entry_state){.kind = entry->kind, .attributes = *attributes};
        was.file = op_none(&attributes->file) ? entry->op : attributes->file;
        was.attributes.ctime_ns = 0;
        if (attributes->mtime_ns >= catch_up->since_ns)
            was.attributes.mtime_ns = 0;
    }
    event_enqueue(news, key, (uint64_t)attributes->ctime_ns / 1000, &entry->op, &was);
    slice_free(key);
}

static void catch_up_on_list(void *arg, const struct toystore_result *result)
{
    struct catch_up *catch_up = arg;
    for (size_t i = 0; i < result->entry_count; i++)
        catch_up_entry(catch_up, &result->entries[i]);
    catch_up->entries += result->entry_count;
    if (result->more && result->entry_count > 0 && catch_up->entries < ENTRIES_MAX) {
        catch_up_list(catch_up, result->entries[result->entry_count - 1].cookie);
        return;
    }
    slice_free(catch_up->directory);
    free(catch_up);
}

static void catch_up_list(struct catch_up *catch_up, uint64_t after)
{
    struct toystore_request request = {
        .type = TOYSTORE_LIST, .key = bytes_of(catch_up->directory), .after = after};
    fs_submit(catch_up->news->fs, &request, catch_up_on_list, catch_up);
}

/* Lists a directory for missed changes, if it is newly followed or notifications since `missed_ns`
 * may have been lost (0: none were). */
static void catch_up_start(struct news *news, struct slice directory, int64_t missed_ns)
{
    struct followed *followed = map_get(&news->followed, directory);
    if (followed && followed->since_ns == 0)
        followed->since_ns = missed_ns;
    if (followed == NULL || followed->since_ns == 0)
        return;
    struct catch_up *catch_up = base_alloc(sizeof *catch_up);
    *catch_up = (struct catch_up){.news = news,
                                  .directory = slice_of(base_string(directory), directory.size),
                                  .since_ns = followed->since_ns};
    followed->since_ns = 0;
    catch_up_list(catch_up, 0);
}

/* ---- subscribing ---- */

static void subscription_free(struct subscription *subscription)
{
    for (size_t i = 0; i < subscription->count; i++)
        slice_free(slice_from(subscription->keys[i]));
    free(subscription);
}

static void subscribe_on_reply(void *arg, const struct toystore_result *result)
{
    struct subscription *subscription = arg;
    struct news *news = subscription->news;
    bool followed = result->status == TOYSTORE_OK;
    for (size_t i = 0; i < subscription->count && followed; i++)
        catch_up_start(news, slice_from(subscription->keys[i]),
                       result->more ? news->told_until_ns : 0);
    if (subscription->all && followed)
        news->told_until_ns = subscription->asked_ns;
    else if (!followed)
        news->asked_ns = 0;
    subscription_free(subscription);
    watched_check(news);
}

static void subscription_send(struct subscription *subscription)
{
    struct toystore_request request = {
        .type = TOYSTORE_FOLLOW, .keys = subscription->keys, .key_count = subscription->count};
    if (subscription->count > 0)
        fs_submit(subscription->news->fs, &request, subscribe_on_reply, subscription);
    else
        free(subscription);
}

static struct subscription *subscription_new(struct news *news)
{
    struct subscription *subscription = base_alloc(sizeof *subscription);
    subscription->news = news;
    subscription->asked_ns = fs_wall_ns(news->fs);
    return subscription;
}

static void subscribe(struct news *news, bool all)
{
    struct subscription *subscription = subscription_new(news);
    MAP_EACH(entry, &news->followed)
    {
        const struct followed *followed = entry->value;
        if (!all && followed->since_ns == 0)
            continue;
        struct slice key = map_key(entry);
        if (subscription->count == KEYS_MAX || subscription->bytes + key.size > BYTES_MAX) {
            subscription_send(subscription);
            subscription = subscription_new(news);
        }
        subscription->bytes += key.size;
        subscription->keys[subscription->count++] =
            (struct toystore_bytes){base_string(key), key.size};
    }
    subscription->all = all;
    subscription_send(subscription);
}

static void follow_renamed(struct news *news);

static void renew_on_timer(void *arg)
{
    struct news *news = arg;
    const struct store_face *face = &news->fs->face;
    news->ask_timer = 0;
    if (news->followed.count == 0)
        return;
    follow_renamed(news);
    if (news->asked_ns == 0 || fs_now_ns(news->fs) - news->asked_ns >= RENEW_NS) {
        news->asked_ns = fs_now_ns(news->fs);
        news->session = face->op_new(face->arg);
        subscribe(news, true);
    }
    news->ask_timer = face->after(face->arg, RENEW_CHECK_MS, renew_on_timer, news);
}

/* ---- watches ---- */

static bool follow_directory(struct news *news, struct slice directory, uint32_t events,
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

/* Follows the directories of the inode's names and all their ancestors, because renaming any of
 * them moves the watched file. Returns true if a directory is newly followed. */
static bool watch_names(struct news *news, struct inode *inode, uint32_t events, int64_t since_ns)
{
    struct slice above = slice_of(NULL, 0);
    bool any_new = false;
    const struct watched_file *watched = watched_add(news, inode, events);
    if (watched->key.data)
        any_new = follow_directory(news, key_parent_of(watched->key), 0, since_ns);
    LIST_EACH(link, &inode->names)
    {
        above = key_parent_of(container_of(link, struct name, link)->key);
        any_new = follow_directory(news, above, 0, since_ns) || any_new;
    }
    struct inode *parent = directory_at(news->fs, above);
    watched = parent ? watched_get(news, &parent->seen.file) : NULL;
    bool known = parent == NULL || parent == news->fs->root || (watched && watched->still);
    return (!known && watch_names(news, parent, IN_MOVE_SELF, since_ns)) || any_new;
}

void follow_name(struct news *news, struct slice key)
{
    if (follow_directory(news, key_parent_of(key), 0, fs_wall_ns(news->fs)))
        subscribe(news, false);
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
        subscribe(news, false);
    watched_check(news);
}

static bool watch(struct news *news, const struct news_watch *watch, int64_t since_ns)
{
    struct inode *inode = inode_get(news->fs, watch->node);
    bool any_new = false;
    if (inode == NULL || inode->control != CONTROL_NONE)
        return false;
    if (inode->seen.kind == TOYSTORE_DIRECTORY)
        any_new = follow_directory(news, inode_prefix(inode), watch->events, since_ns);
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

void news_set_watches(struct news *news, const struct news_watch *watches, size_t count,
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
        renew_on_timer(news);
    else if (any_new)
        subscribe(news, false);
    watched_check(news);
}

void subscribe_free(struct news *news)
{
    if (news->ask_timer != 0)
        news->fs->face.cancel(news->fs->face.arg, news->ask_timer);
    unmark_files(news);
    watched_sweep(news);
    MAP_EACH(entry, &news->followed)
    free(entry->value);
    map_free(&news->followed);
}
