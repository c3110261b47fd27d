/* Several calls in progress; see concurrent_calls.h. */
#include "mirror/concurrent_calls.h"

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
    receiver_lock_require(run_of(window->scanned)->lock);
    size_t at = window->started++ % WINDOW_SIZE;
    window->calls[at].tree = tree;
    window->calls[at].entry = entry;
    window->calls[at].object = TREE_NONE;
    return &window->calls[at].reply;
}

struct reply *window_add_name_change(struct window *window, const struct tree *tree, uint32_t entry)
{
    uint32_t object = tree_get(tree, entry).primary;
    for (size_t call = window->finished; call < window->started; call++)
        while (window->finished <= call && window->calls[call % WINDOW_SIZE].object == object)
            finish_oldest(window);
    struct reply *reply = window_add(window, tree, entry);
    window->calls[(window->started - 1) % WINDOW_SIZE].object = object;
    return reply;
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
