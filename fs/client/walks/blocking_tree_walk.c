/* Blocking walks over a tree; see blocking_tree_walk.h. */
#include "client/walks/blocking_tree_walk.h"

#include "client/overlay/mirror_overlay.h"
#include "vfs/vfs_snapshot_exclusion.h"

static void walk_wake(void *arg)
{
    struct walk *walk = arg;
    walk->is_woken = true;
}

static bool walk_wants(void *arg, const char *path, const struct vfs_entry *entry)
{
    const struct walk *walk = arg;
    return walk->options.wants(walk->options.arg, path, entry);
}

static void walk_edit_page(void *arg, struct vfs_node *directory, const char *path,
                           struct reply *page)
{
    const struct walk *walk = arg;
    overlay_edit_page(walk->io, directory, path, page);
}

void walk_begin(struct walk *walk, struct store_io *io, struct vfs_path top,
                struct walk_options options)
{
    assert(options.wake == NULL && options.edit_page == NULL);
    *walk = (struct walk){.io = io, .options = options};
    options.wants = options.wants != NULL ? walk_wants : NULL;
    options.edit_page = io->overlay != NULL ? walk_edit_page : NULL;
    options.wake = walk_wake;
    options.arg = walk;
    walk->walker = walker_new(top.at != NULL ? vfs_of(top.at) : io->vfs, top, &options);
}

const struct walk_step *walk_next(struct walk *walk)
{
    const struct walk_step *step = NULL;
    uint64_t began_ms = store_io_now_ms(walk->io);
    while (step == NULL && !store_io_failed(walk->io)) {
        walk->is_woken = false; /* first, because a call may end while the overlay blocks */
        step = walker_next(walk->walker);
        if (step == NULL)
            store_io_run(walk->io, &walk->is_woken);
    }
    if (step == NULL || step->event == WALK_END)
        return NULL;
    if (step->failure != NULL)
        store_io_note_reply(walk->io, step->failure, began_ms);
    else if (step->begins_page)
        store_io_note_progress(walk->io);
    return step;
}

void walk_end(struct walk *walk)
{
    while (walker_is_busy(walk->walker) && walk->io->state != STORE_IO_DISCONNECTED) {
        walk->is_woken = false;
        store_io_run(walk->io, &walk->is_woken);
    }
    walker_free(walk->walker);
    walk->walker = NULL;
}
