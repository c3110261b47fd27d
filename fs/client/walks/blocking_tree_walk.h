/* Blocking walks over a tree (tree/walker.h), for commands.
 *
 *     struct walk walk;
 *     const struct walk_step *step;
 *     walk_begin(&walk, io, top, (struct walk_options){.detail = VFS_LIST_BRIEF});
 *     while ((step = walk_next(&walk)) != NULL)
 *         ...
 *     walk_end(&walk);
 *
 * The caller may make other calls between the steps. If `io` has an overlay, the walk applies it,
 * and must start at the overlay's top. Its nodes may then belong to several vfs; see vfs_of(). */
#ifndef TOYSTORE_FS_CLIENT_WALKS_BLOCKING_TREE_WALK_H
#define TOYSTORE_FS_CLIENT_WALKS_BLOCKING_TREE_WALK_H

#include "client/files/blocking_store_io.h"
#include "tree/walker.h"

/* A blocking walk over a directory tree. It must not be moved. */
struct walk {
    struct store_io *io;
    struct walker *walker; /* the underlying asynchronous walker, for walker_skip() */
    struct walk_options options;
    bool is_woken;
};

/* Starts a walk at `top`. options.wake and options.edit_page must be NULL. For name order, set
 * options.sort_space to spill_space(). */
void walk_begin(struct walk *walk, struct store_io *io, struct vfs_path top,
                struct walk_options options);
/* Returns the next step, or NULL at the end. Also returns NULL once `io` has failed, so the walk is
 * complete only if !store_io_failed(). */
const struct walk_step *walk_next(struct walk *walk);
/* Frees a walk at any point. Waits for its calls, unless the connection is lost. */
void walk_end(struct walk *walk);

#endif
