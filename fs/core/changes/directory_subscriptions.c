/* directory_subscriptions: subscribes at the replicas to the changes of directories that are
 * watched, or that contain a watched entry.
 *
 * A program's watch is active some milliseconds before this mount finds it and subscribes. So a
 * newly followed directory is listed once, to catch the changes in between. */
#include "fs/core/changes/change_feed_priv.h"

#include <stdlib.h>
#include <sys/inotify.h>

#define RENEW_NS (20000 * 1000000ull)

enum { RENEW_CHECK_MS = 2000, KEYS_MAX = 4096, BYTES_MAX = 1 << 20, ENTRIES_MAX = 16384 };

/* One request to subscribe to some directories. */
struct subscription {
    struct change_feed *feed;
    bool all;        /* true for the last request in a renewal of all subscriptions */
    int64_t sent_ns; /* wall time at which the request was sent */
    size_t count, bytes;
    struct toystore_bytes keys[KEYS_MAX];
};

const struct followed *followed_of(const struct change_feed *feed, struct slice key)
{
    return map_get(&feed->followed, key_parent_of(key));
}

uint32_t events_wanted(const struct change_feed *feed, struct slice key,
                       const struct toystore_op *file)
{
    const struct followed *followed = followed_of(feed, key);
    const struct watched_file *itself = watched_get(feed, file);
    return (followed ? followed->events : 0) | (itself ? itself->events : 0);
}

/* ---- catching up on changes before the subscription ---- */

struct catch_up {
    struct change_feed *feed;
    struct slice directory; /* key prefix of the directory to list for missed changes; owned */
    int64_t since_ns;
    bool after_gap; /* true if notifications were lost; false if the subscription is new */
    size_t entries;
};

static void catch_up_list(struct catch_up *catch_up, uint64_t after);

static void catch_up_entry(struct catch_up *catch_up, const struct toystore_entry *entry)
{
    static const struct toystore_op no_op;
    struct change_feed *feed = catch_up->feed;
    const struct toystore_attributes *attributes = &entry->attributes;
    bool is_recent =
        attributes->ctime_ns >= catch_up->since_ns && !session_equal(&entry->op, &feed->session);
    /* A write to a file record leaves no trace in the entry, so the record must be read. That is
     * too costly for every new watch, and must leave space in the queue for notifications. */
    bool reads_record = entry->kind == TOYSTORE_REFERENCE && catch_up->after_gap &&
                        feed->event_count < EVENTS_WAIT_MAX / 2;
    struct slice key;
    if ((!is_recent && !reads_record) ||
        name_join(catch_up->directory, slice_from(entry->name), &key) < 0)
        return;
    struct entry_state was = {.kind = TOYSTORE_TOMBSTONE};
    const struct reported_name *reported = reported_get(feed, key);
    bool is_known = reported && (!reads_record || !op_equal(&reported->is.op, &entry->op));
    if (is_known && is_recent) {
        was = reported->is;
    } else if (reported || !is_recent || attributes->atime_ns < catch_up->since_ns) {
        was =
            (struct entry_state){/* an older file, which may have been changed */
                                 .kind = entry->kind,
                                 .file = op_none(&attributes->file) ? entry->op : attributes->file,
                                 .attributes = *attributes,
                                 .unknown_since_ns = catch_up->since_ns};
    }
    event_enqueue(feed, key, (uint64_t)attributes->ctime_ns / 1000,
                  reads_record && was.unknown_since_ns != 0 ? &no_op : &entry->op, &was);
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
    fs_submit(catch_up->feed->fs, &request, catch_up_on_list, catch_up);
}

/* Lists a directory for missed changes, if it is newly followed or notifications since `missed_ns`
 * may have been lost (0: none were). */
static void catch_up_start(struct change_feed *feed, struct slice directory, int64_t missed_ns)
{
    struct followed *followed = map_get(&feed->followed, directory);
    bool after_gap = followed && followed->since_ns == 0;
    if (after_gap)
        followed->since_ns = missed_ns;
    if (followed == NULL || followed->since_ns == 0)
        return;
    if (gap_catch_up(feed, directory)) {
        followed->since_ns = 0;
        return;
    }
    struct catch_up *catch_up = base_alloc(sizeof *catch_up);
    *catch_up = (struct catch_up){.feed = feed,
                                  .directory = slice_of(base_string(directory), directory.size),
                                  .since_ns = followed->since_ns,
                                  .after_gap = after_gap};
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
    struct change_feed *feed = subscription->feed;
    bool followed = result->status == TOYSTORE_OK;
    for (size_t i = 0; i < subscription->count && followed; i++)
        catch_up_start(feed, slice_from(subscription->keys[i]),
                       result->more ? feed->notified_until_ns : 0);
    if (subscription->all && followed)
        feed->notified_until_ns = subscription->sent_ns;
    else if (!followed)
        feed->renewed_ns = 0;
    subscription_free(subscription);
    watched_check(feed);
}

static void subscription_send(struct subscription *subscription)
{
    struct toystore_request request = {
        .type = TOYSTORE_FOLLOW, .keys = subscription->keys, .key_count = subscription->count};
    if (subscription->count > 0)
        fs_submit(subscription->feed->fs, &request, subscribe_on_reply, subscription);
    else
        free(subscription);
}

static struct subscription *subscription_new(struct change_feed *feed)
{
    struct subscription *subscription = base_alloc(sizeof *subscription);
    subscription->feed = feed;
    subscription->sent_ns = fs_wall_ns(feed->fs);
    return subscription;
}

static void subscribe(struct change_feed *feed, bool all)
{
    struct subscription *subscription = subscription_new(feed);
    MAP_EACH(entry, &feed->followed)
    {
        const struct followed *followed = entry->value;
        if (!all && followed->since_ns == 0)
            continue;
        struct slice key = map_key(entry);
        if (subscription->count == KEYS_MAX || subscription->bytes + key.size > BYTES_MAX) {
            subscription_send(subscription);
            subscription = subscription_new(feed);
        }
        subscription->bytes += key.size;
        subscription->keys[subscription->count++] =
            (struct toystore_bytes){base_string(key), key.size};
    }
    subscription->all = all;
    subscription_send(subscription);
}

static void follow_renamed(struct change_feed *feed);

static void renew_on_timer(void *arg)
{
    struct change_feed *feed = arg;
    const struct store_face *face = &feed->fs->face;
    feed->renew_timer = 0;
    if (feed->followed.count == 0)
        return;
    follow_renamed(feed);
    if (feed->renewed_ns == 0 || fs_now_ns(feed->fs) - feed->renewed_ns >= RENEW_NS) {
        feed->renewed_ns = fs_now_ns(feed->fs);
        feed->session = face->op_new(face->arg);
        subscribe(feed, true);
    }
    feed->renew_timer = face->after(face->arg, RENEW_CHECK_MS, renew_on_timer, feed);
}

/* ---- watches ---- */

static bool follow_directory(struct change_feed *feed, struct slice directory, uint32_t events,
                             int64_t since_ns)
{
    struct followed *followed = map_get(&feed->followed, directory);
    bool is_new = followed == NULL;
    if (is_new) {
        followed = base_alloc(sizeof *followed);
        map_put(&feed->followed, directory, followed);
    }
    if (!followed->present) {
        followed->was_watched = followed->events != 0;
        followed->events = 0;
    }
    is_new = is_new || (events != 0 && !followed->was_watched);
    followed->was_watched = followed->was_watched || events != 0;
    if (is_new)
        followed->since_ns = since_ns;
    followed->present = true;
    followed->events |= events;
    return is_new;
}

static void unmark_files(struct change_feed *feed)
{
    MAP_EACH(entry, &feed->files)
    ((struct watched_file *)entry->value)->present = false;
}

/* Follows the directories of the inode's names and all their ancestors, because renaming any of
 * them moves the watched file. Returns true if a directory is newly followed. */
static bool watch_names(struct change_feed *feed, struct inode *inode, uint32_t events,
                        int64_t since_ns)
{
    struct slice above = slice_of(NULL, 0);
    bool any_new = false;
    const struct watched_file *watched = watched_add(feed, inode, events);
    if (watched->key.data)
        any_new = follow_directory(feed, key_parent_of(watched->key), 0, since_ns);
    LIST_ITEMS (struct name, name, &inode->names, link) {
        above = key_parent_of(name->key);
        any_new = follow_directory(feed, above, 0, since_ns) || any_new;
    }
    struct inode *parent = directory_at(feed->fs, above);
    watched = parent ? watched_get(feed, &parent->seen.file) : NULL;
    bool known = parent == NULL || parent == feed->fs->root || (watched && watched->present);
    return (!known && watch_names(feed, parent, IN_MOVE_SELF, since_ns)) || any_new;
}

void follow_name(struct change_feed *feed, struct slice key)
{
    if (follow_directory(feed, key_parent_of(key), 0, fs_wall_ns(feed->fs)))
        subscribe(feed, false);
}

/* Subscribes to the new directories of the watched files whose names have changed. A watch stays
 * with its file when a local program renames the file into another directory. */
static void follow_renamed(struct change_feed *feed)
{
    struct buf renamed = {0}; /* watch_names() may add to the map */
    bool any_new = false;
    MAP_VALUES (const struct watched_file, watched, &feed->files) {
        const struct inode *inode = watched->inode;
        if (inode->named_ns != watched->named_ns)
            buf_append(&renamed, &(struct feed_watch){inode->id, watched->events},
                       sizeof(struct feed_watch));
    }
    for (size_t at = 0; at < renamed.size; at += sizeof(struct feed_watch)) {
        struct feed_watch watch;
        memcpy(&watch, buf_slice(&renamed).data + at, sizeof watch);
        struct inode *inode = inode_get(feed->fs, watch.node);
        if (inode)
            any_new = watch_names(feed, inode, watch.events, fs_wall_ns(feed->fs)) || any_new;
    }
    buf_free(&renamed);
    if (any_new)
        subscribe(feed, false);
    watched_check(feed);
}

static bool watch(struct change_feed *feed, const struct feed_watch *watch, int64_t since_ns)
{
    struct inode *inode = inode_get(feed->fs, watch->node);
    bool any_new = false;
    if (inode == NULL || inode->control != CONTROL_NONE)
        return false;
    if (inode->seen.kind == TOYSTORE_DIRECTORY)
        any_new = follow_directory(feed, inode_prefix(inode), watch->events, since_ns);
    if (inode == feed->fs->root)
        return any_new;
    return watch_names(feed, inode, watch->events, since_ns) || any_new;
}

static void forget_unwatched(struct change_feed *feed)
{
    struct map present = {0};
    MAP_EACH(entry, &feed->followed)
    {
        struct followed *followed = entry->value;
        if (followed->present)
            map_put(&present, map_key(entry), followed);
        else
            free(followed);
    }
    map_free(&feed->followed);
    feed->followed = present;
}

void change_feed_set_watches(struct change_feed *feed, const struct feed_watch *watches,
                             size_t count, int64_t since_ns)
{
    bool any_new = false;
    unmark_files(feed);
    MAP_EACH(entry, &feed->followed)
    ((struct followed *)entry->value)->present = false;
    for (size_t i = 0; i < count; i++)
        any_new = watch(feed, &watches[i], since_ns) || any_new;
    watched_sweep(feed);
    forget_unwatched(feed);
    if (feed->renew_timer == 0)
        feed->renewed_ns = 0;
    if (feed->renew_timer == 0)
        renew_on_timer(feed);
    else if (any_new)
        subscribe(feed, false);
    watched_check(feed);
}

void subscribe_free(struct change_feed *feed)
{
    fs_cancel_timer(feed->fs, &feed->renew_timer);
    unmark_files(feed);
    watched_sweep(feed);
    map_free_with_values(&feed->followed);
}
