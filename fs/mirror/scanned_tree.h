/* A *scanned tree* is the mirrored directory in one snapshot, or as it is now (*live*): access to
 * its files, and the tree in memory that scanned_tree_scan() fills. */
#ifndef TOYSTORE_FS_MIRROR_SCANNED_TREE_H
#define TOYSTORE_FS_MIRROR_SCANNED_TREE_H

#include "client/lost_files.h"
#include "mirror/format/tree.h"
#include "client/overlay/overlay.h"
#include "mirror/run.h"
#include "vfs/vfs_snapshots.h"

/* What happens to a file that cannot be read although the cluster answers. */
enum scanned_tree_damage {
    DAMAGE_STOPS,
    DAMAGE_STOPS_COMPARISON, /* stops even where the file could count as different (ranges.h) */
    DAMAGE_RELEASES, /* stops, and releases the snapshot, or every later run would fail on it too */
    DAMAGE_HIDES     /* the scan leaves the file out; for a base, in which --forget leaves holes */
};

struct scanned_tree {
    const struct run *run;
    struct store_io io;
    enum scanned_tree_damage damage;
    const char *path; /* of the top; borrowed */
    struct tree tree; /* only the top until scanned_tree_scan() */
    /* Runs before a failed call stops the run while the cluster still answers. May be NULL. */
    void (*on_failure)(struct scanned_tree *scanned);
    const struct lost_files *lost; /* or NULL; the scan hides these files like corrupt ones */
    struct map
        corrupt; /* a set: the paths below the top of corrupt files that the scan has hidden */
};

/* Both open `scanned`, which must not be moved afterwards. Changes to a live tree are durable. */
void scanned_tree_open_snapshot(struct scanned_tree *scanned, const struct run *run,
                                uint64_t time_us, enum scanned_tree_damage damage);
void scanned_tree_open_live(struct scanned_tree *scanned, const struct run *run,
                            enum vfs_quotas quotas);
/* Makes an open scanned tree of the source show receivers' directories as in `cuts` (overlay.h).
 * NULL stands for the cuts that are confirmed now. */
void scanned_tree_overlay(struct scanned_tree *scanned, const struct received_cuts *cuts);
/* Waits for background work, and frees `scanned`, which may be zeroed or closed. */
void scanned_tree_close(struct scanned_tree *scanned);

/* Makes the directory `path` the top. Returns false if nothing has that name. With an overlay,
 * `path` must be the mirrored directory. */
bool scanned_tree_find(struct scanned_tree *scanned, const char *path);
/* Like scanned_tree_find() without an overlay, but accepts a top of any kind, and follows symbolic
 * links as the `flags` of a vfs_path say. Returns 0, -ENOENT, -ENOTDIR, or for a link that cannot
 * be followed -EXDEV or -ELOOP. */
int scanned_tree_find_any(struct scanned_tree *scanned, const char *path, unsigned flags);
/* Reads the tree below the top. `skipped` (or NULL) is a name in the top that is left out. Returns
 * true if that name exists. */
bool scanned_tree_scan(struct scanned_tree *scanned, const char *skipped);

/* Returns the path of an entry for the functions of the vfs. */
struct vfs_path scanned_tree_path(const struct scanned_tree *scanned, uint32_t entry);
static inline struct vfs_path scanned_tree_child(const struct scanned_tree *scanned, uint32_t entry,
                                                 const char *name)
{
    return (struct vfs_path){.at = scanned->tree.entries[entry].node, .text = name};
}

/* Returns the vfs for scanned_tree_path() of an entry. */
static inline struct vfs *scanned_tree_vfs(const struct scanned_tree *scanned, uint32_t entry)
{
    const struct vfs_node *at = scanned_tree_path(scanned, entry).at;
    return at ? vfs_of(at) : scanned->io.vfs;
}

/* Waits for a call, and returns its error. Stops the run if the cluster does not answer. */
int scanned_tree_try(struct scanned_tree *scanned, struct reply *reply);
/* Waits for a call, and stops the run if it has failed. The message names `entry` of `tree`. */
void scanned_tree_wait(struct scanned_tree *scanned, struct reply *reply, const struct tree *tree,
                       uint32_t entry);
/* Like scanned_tree_wait(), and then clears the reply. */
void scanned_tree_finish(struct scanned_tree *scanned, struct reply *reply, const struct tree *tree,
                         uint32_t entry);

#endif
