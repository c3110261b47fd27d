/* Files that have a watch of their own.
 *
 * Replicas report changes by name, and only in directories that are followed. A file can therefore
 * change unreported: between the program's adding the watch and our following the directory, and
 * after a rename into a directory that is not followed yet. In both cases the file is checked once,
 * as soon as its directory is followed, against the state that the watcher knows. */
#include "changes/news_priv.h"

#include <stdlib.h>

struct watched_file *watched_get(const struct news *news, const struct toystore_op *file)
{
    return map_get(&news->files, slice_of(file, sizeof *file));
}

static void take_state(struct news *news, struct watched_file *watched, const struct inode *inode)
{
    const struct seen *seen = &inode->seen;
    watched->reported = (struct entry_state){
        .kind = seen->kind, .file = seen->file, .attributes = seen->attributes};
    watched->reported_ns = fs_now_ns(news->fs);
}

void watched_move(struct news *news, struct watched_file *watched, struct slice key)
{
    struct slice old = watched->key;
    watched->key = key.data ? slice_of(base_string(key), key.size) : key;
    watched->moved_ns = fs_now_ns(news->fs);
    slice_free(old);
    if (list_linked(&watched->link))
        list_remove(&watched->link);
    if (watched->key.data)
        list_push_back(&news->unchecked, &watched->link);
}

struct watched_file *watched_add(struct news *news, struct inode *inode, uint32_t events)
{
    struct watched_file *watched = watched_get(news, &inode->seen.file);
    if (watched == NULL) {
        watched = base_alloc(sizeof *watched);
        map_put(&news->files, slice_of(&inode->seen.file, sizeof inode->seen.file), watched);
        take_state(news, watched, inode);
    }
    bool renamed = watched->inode != inode || inode->named_ns > watched->moved_ns;
    if (renamed && inode->seen.kind != TOYSTORE_DIRECTORY && !list_empty(&inode->names)) {
        struct slice newest = container_of(inode->names.prev, struct name, link)->key;
        if (!slice_equal(newest, watched->key))
            watched_move(news, watched, newest);
    }
    watched->events = (watched->still ? watched->events : 0) | events;
    inode_hold(inode);
    if (watched->inode)
        inode_release(watched->inode);
    watched->inode = inode;
    watched->named_ns = inode->named_ns;
    watched->still = inode->watched = true;
    return watched;
}

void watched_sweep(struct news *news)
{
    struct map still = {0};
    MAP_EACH(entry, &news->files)
    {
        struct watched_file *watched = entry->value;
        if (watched->still) {
            map_put(&still, map_key(entry), watched);
            continue;
        }
        watched_move(news, watched, slice_of(NULL, 0));
        inode_release(watched->inode);
        free(watched);
    }
    map_free(&news->files);
    news->files = still;
}

void watched_check(struct news *news)
{
    LIST_EACH(link, &news->unchecked)
    {
        struct watched_file *watched = container_of(link, struct watched_file, link);
        const struct followed *followed = followed_of(news, watched->key);
        if (news->event_count >= EVENTS_WAIT_MAX / 2)
            return;
        /* A change that has been reported for the name comes first. */
        if (followed == NULL || followed->since_ns != 0 || map_get(&news->by_key, watched->key))
            continue;
        list_remove(link);
        const struct inode *inode = watched->inode;
        if (inode->lookups == 0 || inode_has_local_state(inode) || inode_is_pinned(inode))
            continue; /* the store does not show yet what this mount has done */
        if (inode->put_ns > watched->reported_ns) /* the kernel reports local changes itself */
            take_state(news, watched, inode);
        event_check(news, watched->key, &watched->reported);
    }
}
