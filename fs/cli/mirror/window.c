/* Several calls in progress; see window.h. */
#include "cli/mirror/window.h"

#include "cli/mirror/lease.h"

static void finish_oldest(struct window *window)
{
    size_t at = window->finished++ % WINDOW_SIZE;
    view_finish(window->view, &window->calls[at].reply, window->calls[at].tree,
                window->calls[at].entry);
}

struct reply *window_add(struct window *window, const struct tree *tree, uint32_t entry)
{
    if (window->started == window->finished + WINDOW_SIZE)
        finish_oldest(window);
    lease_require(window->view->run->lease);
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
        store_io_wait(&window->view->io, &window->calls[window->finished++ % WINDOW_SIZE].reply);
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
    struct tree_view *view = inspector->view;
    const struct entry_list *entries = inspector->entries;
    drop_last(inspector);
    assert(inspector->taken < entries->count);
    for (; inspector->started < min_size(entries->count, inspector->taken + WINDOW_SIZE);
         inspector->started++)
        vfs_inspect_open(view_vfs(view, entries->items[inspector->started]),
                         view_path(view, entries->items[inspector->started]), reply_store,
                         &inspector->replies[inspector->started % WINDOW_SIZE]);
    struct reply *reply = &inspector->replies[inspector->taken % WINDOW_SIZE];
    if (view->damage == DAMAGE_HIDES)
        view_try(view, reply);
    else
        view_wait(view, reply, &view->tree, entries->items[inspector->taken]);
    inspector->taken++;
    return reply;
}

void inspector_end(struct inspector *inspector)
{
    assert(inspector->taken == inspector->entries->count);
    drop_last(inspector);
}
