/* The mirrored directory in one snapshot, or as it is now: access to its files, and its tree. */
#ifndef TOYSTORE_CLI_MIRROR_VIEW_H
#define TOYSTORE_CLI_MIRROR_VIEW_H

#include "cli/backup/store_io.h"
#include "cli/mirror/overlay.h"
#include "cli/mirror/run.h"
#include "cli/mirror/tree.h"
#include "vfs/vfs_snapshots.h"

/* What happens to a file that cannot be read although the cluster answers. */
enum view_damage {
    DAMAGE_STOPS,
    DAMAGE_RELEASES, /* stops, and releases the snapshot, or every later run would fail on it too */
    DAMAGE_HIDES     /* the scan leaves the file out; for a base, in which --forget leaves holes */
};

struct tree_view {
    const struct run *run;
    struct store_io io;
    enum view_damage damage;
    const char *path; /* of the top; borrowed */
    struct tree tree; /* only the top until view_scan() */
    /* Runs before a failed call stops the run while the cluster still answers. May be NULL. */
    void (*on_failure)(struct tree_view *view);
    struct map
        corrupt; /* a set: the paths below the top of corrupt files that the scan has hidden */
};

/* Both open a view, which must not be moved afterwards. Changes to a live view are durable. */
void view_open_snapshot(struct tree_view *view, const struct run *run, uint64_t time_us,
                        enum view_damage damage);
void view_open_live(struct tree_view *view, const struct run *run, enum vfs_quotas quotas);
/* Makes an open view of the source show receivers' directories as in `cuts` (overlay.h). NULL
 * stands for the cuts that are confirmed now. */
void view_overlay(struct tree_view *view, const struct received_cuts *cuts);
/* Waits for background work, and frees the view. Accepts a zeroed or closed view. */
void view_close(struct tree_view *view);

/* Makes the directory `path` the top. Returns false if nothing has that name. With an overlay,
 * `path` must be the mirrored directory. */
bool view_find(struct tree_view *view, const char *path);
/* Reads the tree below the top. `skipped` (or NULL) is a name in the top that is left out. Returns
 * true if that name exists. */
bool view_scan(struct tree_view *view, const char *skipped);

/* Returns the path of an entry for the functions of the vfs. */
struct vfs_path view_path(const struct tree_view *view, uint32_t entry);
static inline struct vfs_path view_child(const struct tree_view *view, uint32_t entry,
                                         const char *name)
{
    return (struct vfs_path){.at = view->tree.entries[entry].node, .text = name};
}

/* Returns the vfs for view_path() of an entry. */
static inline struct vfs *view_vfs(const struct tree_view *view, uint32_t entry)
{
    const struct vfs_node *at = view_path(view, entry).at;
    return at ? vfs_of(at) : view->io.vfs;
}

/* Waits for a call, and returns its error. Stops the run if the cluster does not answer. */
int view_try(struct tree_view *view, struct reply *reply);
/* Waits for a call, and stops the run if it has failed. The message names `entry` of `tree`. */
void view_wait(struct tree_view *view, struct reply *reply, const struct tree *tree,
               uint32_t entry);
/* Like view_wait(), and then clears the reply. */
void view_finish(struct tree_view *view, struct reply *reply, const struct tree *tree,
                 uint32_t entry);

#endif
