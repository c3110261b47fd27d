/* A *scanned tree* is a directory in one snapshot, or as it is now (*live*): blocking access to its
 * files, and the table (tree/directory_tree_table.h) that scanned_tree_scan() fills in
 * spill_space().
 *
 * The functions of this directory return only if they have succeeded, unless they say otherwise;
 * see client/fatal_exit.h. The caller calls run_watch_spill() first. */
#ifndef TOYSTORE_FS_CLIENT_SCAN_SCANNED_TREE_H
#define TOYSTORE_FS_CLIENT_SCAN_SCANNED_TREE_H

#include "base/scratch_map.h"
#include "client/losses/lost_files.h"
#include "client/overlay/mirror_overlay.h"
#include "client/fatal_exit.h"
#include "client/scan/directory_node_cache.h"
#include "client/spill_file.h"
#include "client/walks/blocking_tree_walk.h"
#include "tree/scratch_file_buffer.h"
#include "vfs/vfs_snapshot_exclusion.h"

/* How to handle a file that cannot be read although the cluster answers. */
enum scanned_tree_damage {
    DAMAGE_STOPS,
    /* Exit, even if a comparison could count the file as different (file_content_comparison.h). */
    DAMAGE_STOPS_COMPARISON,
    /* Exit, and have the owner release the snapshot, or later runs would fail too. */
    DAMAGE_RELEASES,
    /* Omit the file from the scan; for a mirror's previous snapshot, from which `history --forget`
     * may have erased files. */
    DAMAGE_HIDES
};

struct scanned_tree {
    struct store_client *client; /* the command's connection; NULL unless the tree is open */
    struct store_io io;
    enum scanned_tree_damage damage;
    const char *directory; /* path of the directory that the command works on; borrowed */
    const char *path;     /* path of the tree's root, which may differ from `directory`; borrowed */
    struct vfs_node *top; /* the tree's root; NULL until it has been looked up */
    struct tree tree;     /* table of all entries; has only the root until scanned_tree_scan() */
    /* The set of corrupt files that the scan has omitted, by path below the tree's root.
     * `corrupt_paths` has them as a list of strings in which directories precede their entries. */
    struct scratch_map corrupt;
    struct scratch_buf corrupt_paths;

    /* The caller sets the next four fields. Each may be NULL. */
    /* Files acknowledged as lost, which the scan omits like corrupt ones. */
    const struct lost_files *lost;
    /* Called for each scanned entry that has siblings (conflicting versions). */
    void (*on_siblings)(const char *path);
    /* Called before a failed call ends the process, unless the cluster is unreachable. It may exit
     * with a message of its own. */
    void (*on_failure)(struct scanned_tree *scanned, const char *path, const struct reply *reply);
    const void *owner;

    /* Cache of the directories' vfs nodes. Private, as are the fields below. */
    struct node_cache nodes;
    struct scratch_map moves; /* a renamed directory's index in `tree` -> new parent and name */
    struct tree_name names[NODE_CACHE_RESULTS];
    size_t name_count;
};

/* Opens `directory` in the snapshot at `time_us`. `scanned` must not move. */
void scanned_tree_open_snapshot(struct scanned_tree *scanned, struct store_client *client,
                                const char *directory, uint64_t time_us,
                                enum scanned_tree_damage damage);
/* Opens `directory` in the current data, with durable changes. `scanned` must not move. */
void scanned_tree_open_live(struct scanned_tree *scanned, struct store_client *client,
                            const char *directory, enum vfs_quotas quotas);
/* Waits for background work, and frees `scanned`, which may be zeroed or closed. */
void scanned_tree_close(struct scanned_tree *scanned);

/* Waits for the lookup `reply`, and makes its node the tree's root. The caller clears the reply. */
void scanned_tree_take_top(struct scanned_tree *scanned, struct reply *reply);
/* Looks up `path`, of any file type, with the `flags` of a vfs_path, and makes it the tree's root.
 * Returns 0, -ENOENT, -ENOTDIR, or for a symbolic link that cannot be followed -EXDEV or -ELOOP. */
int scanned_tree_find(struct scanned_tree *scanned, const char *path, unsigned flags);
/* Lists the whole tree into scanned->tree, except for the name `skipped` (or NULL) in its root.
 * Returns true if that name exists. */
bool scanned_tree_scan(struct scanned_tree *scanned, const char *skipped);
/* Replaces scanned->tree by `tree`, which has the same directories under other entry indexes. Takes
 * ownership of `tree`. */
void scanned_tree_renumber(struct scanned_tree *scanned, const struct tree *tree);
/* Builds a tree entry from a file's attributes. `directory` is its node; NULL for other types. */
struct tree_entry scanned_entry_of(const struct stat *attr, struct vfs_identity identity,
                                   const struct vfs_node *directory);

/* ---- paths for the vfs ----
 *
 * These may block to look directories up again (directory_node_cache.h). They follow no symbolic
 * link, and stop the run if another file has replaced a directory. The last NODE_CACHE_RESULTS
 * results are valid. */

/* Returns the vfs node of `entry`, which is a directory or the tree's root. */
struct vfs_node *scanned_tree_node(struct scanned_tree *scanned, uint32_t entry);
struct vfs_path scanned_tree_path(struct scanned_tree *scanned, uint32_t entry);
/* Returns the vfs path of `name` in the directory with entry index `directory`. Borrows `name`. */
struct vfs_path scanned_tree_child(struct scanned_tree *scanned, uint32_t directory,
                                   const char *name);
/* Records that the caller has renamed the directory `entry` to `name` in `parent`, so that later
 * lookups still find it. scanned->tree keeps the old name. */
void scanned_tree_note_move(struct scanned_tree *scanned, uint32_t entry, uint32_t parent,
                            const char *name);

/* Returns the vfs to use with a result of scanned_tree_path() or scanned_tree_child(). */
static inline struct vfs *scanned_tree_vfs(const struct scanned_tree *scanned, struct vfs_path path)
{
    return path.at != NULL ? vfs_of(path.at) : scanned->io.vfs;
}

/* ---- calls ---- */

/* Waits for a vfs call, and returns its error. Exits the process if the cluster is unreachable. */
int scanned_tree_try(struct scanned_tree *scanned, struct reply *reply);
/* Waits for a vfs call, and exits the process if it has failed. The message names `entry` of
 * `tree`, which is scanned->tree or another tree of scanned->directory. */
void scanned_tree_wait(struct scanned_tree *scanned, struct reply *reply, const struct tree *tree,
                       uint32_t entry);
/* Waits for a vfs call and clears its reply. A failure ends the process, as in
 * scanned_tree_wait(). */
void scanned_tree_finish(struct scanned_tree *scanned, struct reply *reply, const struct tree *tree,
                         uint32_t entry);
/* If a call on `path` has failed because the cluster does not answer, prints that and exits. */
void scanned_tree_stop_at_outage(const struct scanned_tree *scanned, const char *path,
                                 const struct reply *reply);
/* Prints why a call on `path` has failed, and exits the process. */
[[noreturn]] void scanned_tree_stop(struct scanned_tree *scanned, const char *path,
                                    const struct reply *reply);
/* Ends a walk on scanned->io, and exits the process if a failure has cut the walk short. */
void scanned_tree_end_walk(struct scanned_tree *scanned, struct walk *walk);
/* Returns the target of the symbolic link `entry`, whose node is in the reply `inspected`. The
 * caller frees the result. */
char *scanned_tree_read_link(struct scanned_tree *scanned, uint32_t entry,
                             const struct reply *inspected);

#endif
