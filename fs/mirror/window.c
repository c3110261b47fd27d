/* Several calls in progress; see window.h. */
#include "mirror/window.h"

#include "mirror/receive/receiver_lock.h"

static void finish_oldest(struct window *window)
{
    size_t at = window->finished++ % WINDOW_SIZE;
    scanned_tree_finish(window->scanned, &window->calls[at].reply, window->calls[at].tree,
                        window->calls[at].entry);
}

struct reply *window_add(struct window *window, const struct tree *tree, uint32_t entry)
{
    if (window->started == window->finished + WINDOW_SIZE)
        finish_oldest(window);
    receiver_lock_require(window->scanned->run->lock);
    size_t at = window->started++ % WINDOW_SIZE;
    window->calls[at].tree = tree;
    window->calls[at].entry = entry;
    return &window->calls[at].reply;
}

void window_drain(struct window *window)
{
    while (window->finished < window->started)
        finish_oldest(window);
}

void window_abandon(struct window *window)
{
    while (window->finished < window->started)
        store_io_wait(&window->scanned->io, &window->calls[window->finished++ % WINDOW_SIZE].reply);
}

static void drop_last(struct inspector *inspector)
{
    if (inspector->taken == 0)
        return;
    struct reply *reply = &inspector->replies[(inspector->taken - 1) % WINDOW_SIZE];
    vfs_close(reply->file);
    reply_clear(reply);
}

struct reply *inspector_next(struct inspector *inspector)
{
    struct scanned_tree *scanned = inspector->scanned;
    const struct entry_list *entries = inspector->entries;
    drop_last(inspector);
    assert(inspector->taken < entries->count);
    for (; inspector->started < min_size(entries->count, inspector->taken + WINDOW_SIZE);
         inspector->started++)
        vfs_inspect_open(scanned_tree_vfs(scanned, entries->items[inspector->started]),
                         scanned_tree_path(scanned, entries->items[inspector->started]),
                         reply_store, &inspector->replies[inspector->started % WINDOW_SIZE]);
    struct reply *reply = &inspector->replies[inspector->taken % WINDOW_SIZE];
    if (scanned->damage == DAMAGE_HIDES)
        scanned_tree_try(scanned, reply);
    else
        scanned_tree_wait(scanned, reply, &scanned->tree, entries->items[inspector->taken]);
    inspector->taken++;
    return reply;
}

void inspector_end(struct inspector *inspector)
{
    assert(inspector->taken == inspector->entries->count);
    drop_last(inspector);
}
