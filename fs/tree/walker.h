/* walker: visits a directory tree depth first, as a series of steps that the caller pulls.
 *
 * The walker lists the next directories ahead of the caller, so a tree of small directories does
 * not cost a round trip for each. It holds at most two pages for each directory on the current
 * path, and a bounded number of pages that were read ahead, whatever the size of the tree.
 *
 * It follows directories and not their paths: one that is renamed during the walk is visited to its
 * end, under its old path. Among current files, a walk shows no single point in time. The rules of
 * vfs/vfs.h apply. For a blocking walk, see client/walks/walk.h. */
#ifndef TOYSTORE_FS_TREE_WALKER_H
#define TOYSTORE_FS_TREE_WALKER_H

#include "base/scratch.h"
#include "vfs/reply.h"

struct walker;

struct walk_options {
    /* Directories have their attributes and a node at any detail. */
    enum vfs_list_detail detail;
    /* NULL: entries come in the order of the listing. Otherwise they come in name order, so that
     * paths ascend by path_compare(). A large directory is then sorted in this space, and
     * walker_next() blocks for its I/O. */
    struct scratch *sort_space;
    /* Returns false to leave out an entry of the directory at `path`, with everything below it. It
     * runs ahead of the steps. May be NULL. */
    bool (*wants)(void *arg, const char *path, const struct vfs_entry *entry);
    /* May change each page of vfs_list(), or turn it into a failure. It runs within walker_next(),
     * and may block. A directory that it adds to the last page may be of another vfs. May be NULL.
     */
    void (*edit_page)(void *arg, struct vfs_node *directory, const char *path, struct reply *page);
    /* Runs whenever a call of the walker has ended. It may use or free the walker. */
    void (*wake)(void *arg);
    void *arg;
};

enum walk_event {
    WALK_FILE,       /* an entry of any kind but a directory */
    WALK_ENTER,      /* a directory, before its entries */
    WALK_LEAVE,      /* the same directory, after them. With a `failure`, entries are missing */
    WALK_UNREADABLE, /* an entry of which only name and kind are known; see `failure` */
    WALK_END
};

/* One event of a walk. Valid until the next walker_next(). */
struct walk_step {
    enum walk_event event;
    const char *path;              /* below the top, which is "" */
    unsigned depth;                /* 0: the top */
    struct vfs_node *parent;       /* NULL for the top */
    const struct vfs_entry *entry; /* only a directory has a `node`; the top's name is "" */
    const struct reply *failure;   /* or NULL. -ENOENT: it was removed during the walk */
    bool begins_page;              /* it is the first entry of a page of its parent */
    bool is_empty;                 /* WALK_LEAVE: the listing had no entry, wanted or not */
    /* For the caller, who may store a pointer in *data at WALK_ENTER, and finds it again at
     * WALK_LEAVE and, as `parent_data`, with each entry of that directory. */
    void **data, *parent_data;
};

/* Starts a walk whose first step is for `top`, which may be of any kind. */
struct walker *walker_new(struct vfs *vfs, struct vfs_path top, const struct walk_options *options);
/* Returns the next step, or NULL if the caller must wait for `wake` and then call again. */
const struct walk_step *walker_next(struct walker *walker);
/* Leaves out the remaining entries of the directory that was entered last and has not been left.
 * The next step is its WALK_LEAVE. */
void walker_skip(struct walker *walker);
/* Ends the walk early: the remaining steps are the WALK_LEAVE of each entered directory, and
 * WALK_END. Like every WALK_END, that one comes only when no call is in progress. */
void walker_stop(struct walker *walker);
/* Returns true if a lookup or listing is pending, so the walk's `wake` callback will run. */
bool walker_is_busy(const struct walker *walker);
/* Frees a walker that is not busy, or whose store has stopped. Accepts NULL. */
void walker_free(struct walker *walker);

/* Returns the path of a step's entry for the functions of the vfs. Its vfs is vfs_of(path.at). If
 * the step is for the walk's root, that must be a directory. */
static inline struct vfs_path walk_path_of(const struct walk_step *step)
{
    return step->entry->node != NULL
               ? (struct vfs_path){.at = step->entry->node}
               : (struct vfs_path){.at = step->parent, .text = step->entry->name};
}

#endif
