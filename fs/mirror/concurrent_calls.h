/* Keeps several calls on a scanned tree in progress, to hide round trips and to let the nodes sync
 * many changes at once. */
#ifndef TOYSTORE_FS_MIRROR_CONCURRENT_CALLS_H
#define TOYSTORE_FS_MIRROR_CONCURRENT_CALLS_H

#include "mirror/open_scanned_trees.h"

enum { WINDOW_SIZE = 32 };

/* Concurrent calls whose results are only checked for errors. Zeroed, except for `scanned`. */
struct window {
    struct scanned_tree *scanned;
    struct {
        struct reply reply;
        const struct tree *tree;
        /* Entries of `tree`: the one that the call's error message names, and the file whose names
         * the call changes (or TREE_NONE). */
        uint32_t entry, object;
    } calls[WINDOW_SIZE];
    size_t started, finished;
};

/* Reserves one of WINDOW_SIZE slots for a concurrent vfs call, and returns the struct for its
 * result. Start the call at once; resolve its paths beforehand, because that may block. If the call
 * fails, the process exits with a message that names `entry` of `tree`. */
struct reply *window_add(struct window *window, const struct tree *tree, uint32_t entry);
/* Like window_add(), for a link, rename or unlink of `entry`. First waits for such calls on the
 * same file of `tree`, with which it would conflict. */
struct reply *window_add_name_change(struct window *window, const struct tree *tree,
                                     uint32_t entry);
void window_drain(struct window *window);
/* Waits for the pending vfs calls from window_add(), ignoring errors. Their replies stay valid. */
void window_abandon(struct window *window);

#endif
