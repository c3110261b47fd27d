/* walker: visits a directory tree depth first, as a series of steps that the caller pulls.
 *
 * The walker lists the next directories ahead of the caller, so a tree of small directories does
 * not cost a round trip for each. It holds at most two pages for each directory on the current
 * path, and a bounded number of pages that were read ahead, whatever the size of the tree.
 *
 * It follows directories and not their paths: one that is renamed during the walk is visited to its
 * end, under its old path. Among current files, a walk shows no single point in time. The rules of
 * vfs/vfs.h apply. For a blocking walk, see client/walks/blocking_tree_walk.h. */
#ifndef TOYSTORE_FS_TREE_WALKER_H
#define TOYSTORE_FS_TREE_WALKER_H

#include "base/scratch_file.h"
#include "vfs/call_result_copy.h"

struct walker;

struct walk_options {
    /* How much to read about each file. Directories always come with attributes and a vfs node. */
    enum vfs_list_detail detail;
    /* Scratch space for sorting large directories, or NULL to visit entries in listing order. If
     * set, entries come in name order, so paths ascend by path_compare(), and walker_next() may
     * block for the sort's I/O. */
    struct scratch *sort_space;
    /* Filter: returns false to skip `entry` of the directory at `path`, with everything below it.
     * It is called ahead of the walk's steps. May be NULL. */
    bool (*wants)(void *arg, const char *path, const struct vfs_entry *entry);
    /* Hook that may change each page from vfs_list(), or turn it into a failure. It runs within
     * walker_next(), and may block. A directory that it adds to the last page may belong to another
     * vfs. May be NULL. */
    void (*edit_page)(void *arg, struct vfs_node *directory, const char *path, struct reply *page);
    /* Called whenever a lookup or listing has ended, so that walker_next() can be retried. It may
     * use or free the walker. */
    void (*wake)(void *arg);
    void *arg;
};

enum walk_event {
    WALK_FILE,       /* an entry of any type but a directory */
    WALK_ENTER,      /* a directory, before its entries */
    WALK_LEAVE,      /* a directory, after its entries; if `failure` is set, some were missed */
    WALK_UNREADABLE, /* an entry that could not be read; only its name and type are known */
    WALK_END
};

/* One event of a walk. Valid until the next walker_next(). */
struct walk_step {
    enum walk_event event;
    const char *path;        /* path relative to the walk's root, which is "" */
    unsigned depth;          /* levels below the walk's root, which has depth 0 */
    struct vfs_node *parent; /* directory that contains the entry; NULL for the root */
    /* The visited entry; `node` is set only for a directory; the root's name is "". */
    const struct vfs_entry *entry;
    /* Error in reading the entry, or NULL; -ENOENT if it was removed during the walk. */
    const struct reply *failure;
    bool begins_page; /* true for the first entry of each page of the parent's listing */
    bool is_empty;    /* at WALK_LEAVE, true if the directory had no entries, even filtered ones */
    /* The caller's pointer for a directory. Store it in *data at WALK_ENTER. It comes back in *data
     * at WALK_LEAVE, and as `parent_data` with each entry of that directory. */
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
