/* Files that have a watch of their own.
 *
 * Replicas report changes by name, and only in directories that are followed. A file can therefore
 * change unreported: between the program's adding the watch and our following the directory, and
 * after a rename into a directory that is not followed yet. In both cases the file is checked once,
 * as soon as its directory is followed, against the state that the watcher knows. */
#include "fs/core/changes/change_feed_priv.h"

#include <stdlib.h>

struct watched_file *watched_get(const struct change_feed *feed, const struct toystore_op *file)
{
    return map_get(&feed->files, slice_of(file, sizeof *file));
}

static void take_state(struct change_feed *feed, struct watched_file *watched,
                       const struct inode *inode)
{
    const struct seen *seen = &inode->seen;
    watched->reported = (struct entry_state){
        .kind = seen->kind, .file = seen->file, .attributes = seen->attributes};
    watched->reported_ns = fs_now_ns(feed->fs);
}

void watched_move(struct change_feed *feed, struct watched_file *watched, struct slice key)
{
    struct slice old = watched->key;
    watched->key = key.data ? slice_of(base_string(key), key.size) : key;
    watched->moved_ns = fs_now_ns(feed->fs);
    slice_free(old);
    list_remove(&watched->link);
    if (watched->key.data)
        list_push_back(&feed->unchecked, &watched->link);
}

struct watched_file *watched_add(struct change_feed *feed, struct inode *inode, uint32_t events)
{
    struct watched_file *watched = watched_get(feed, &inode->seen.file);
    if (watched == NULL) {
        watched = base_alloc(sizeof *watched);
        map_put(&feed->files, slice_of(&inode->seen.file, sizeof inode->seen.file), watched);
        take_state(feed, watched, inode);
    }
    bool renamed = watched->inode != inode || inode->named_ns > watched->moved_ns;
    if (renamed && inode->seen.kind != TOYSTORE_DIRECTORY && !list_empty(&inode->names)) {
        struct slice newest = container_of(inode->names.prev, struct name, link)->key;
        if (!slice_equal(newest, watched->key))
            watched_move(feed, watched, newest);
    }
    watched->events = (watched->present ? watched->events : 0) | events;
    inode_hold(inode);
    if (watched->inode)
        inode_release(watched->inode);
    watched->inode = inode;
    watched->named_ns = inode->named_ns;
    watched->present = inode->watched = true;
    return watched;
}

void watched_sweep(struct change_feed *feed)
{
    struct map present = {0};
    MAP_EACH(entry, &feed->files)
    {
        struct watched_file *watched = entry->value;
        if (watched->present) {
            map_put(&present, map_key(entry), watched);
            continue;
        }
        watched_move(feed, watched, slice_of(NULL, 0));
        inode_release(watched->inode);
        free(watched);
    }
    map_free(&feed->files);
    feed->files = present;
}

void watched_check(struct change_feed *feed)
{
    LIST_ITEMS (struct watched_file, watched, &feed->unchecked, link) {
        const struct followed *followed = followed_of(feed, watched->key);
        if (feed->event_count >= EVENTS_WAIT_MAX / 2)
            return;
        /* A change that has been reported for the name comes first. */
        if (followed == NULL || followed->since_ns != 0 || map_get(&feed->by_key, watched->key))
            continue;
        list_remove(&watched->link);
        const struct inode *inode = watched->inode;
        if (inode->lookups == 0 || inode_has_local_state(inode) || inode_is_pinned(inode))
            continue; /* the store does not show yet what this mount has done */
        if (inode->put_ns > watched->reported_ns) /* the kernel reports local changes itself */
            take_state(feed, watched, inode);
        event_check(feed, watched->key, &watched->reported);
    }
}
