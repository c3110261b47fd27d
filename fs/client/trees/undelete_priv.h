/* The state of undelete_tree(), whose steps are in the files undelete*.c. */
#ifndef TOYSTORE_FS_CLIENT_TREES_UNDELETE_PRIV_H
#define TOYSTORE_FS_CLIENT_TREES_UNDELETE_PRIV_H

#include "base/external_sorter.h"
#include "client/settings/storage_classes.h"
#include "client/interrupt.h"
#include "client/progress.h"
#include "client/settings/quotas.h"
#include "client/trees/undelete.h"
#include "client/trees/undelete_source.h"

struct name_counts {
    uint64_t files, directories; /* `files` counts every entry that is not a directory */
};

/* A regular file that could not be restored. Its key in a sorter is its path within the tree. */
struct casualty {
    struct toystore_op directory;    /* FILEID of the directory to restore the file into */
    struct toystore_op lost_version; /* the last version of the file found to be lost; zero: none */
};

/* A directory above the path that is being restored. */
struct ancestor {
    char *path;
    struct vfs_node *node; /* the directory in the current tree */
    struct reply source; /* the directory in the snapshot; read only if its restore is unfinished */
};

struct revival {
    struct store_client *client;
    const struct undeletion *wanted;
    struct store_io snapshot, present;
    struct undelete_source source; /* location of the tree in the snapshot */
    bool may_lack_files;
    struct scratch_map links;
    struct sorter casualties[2];

    /* True if the next fields were read: the last quotas and storage classes of the snapshot's
     * directories. */
    bool knows_settings;
    struct stored_quotas quotas, removed_quotas;
    struct stored_classes classes, removed_classes;
    struct map quota_of, class_of; /* a directory's FILEID -> its quota or storage class */

    struct ancestor *ancestors; /* the directories above the restored path, the root first */
    size_t ancestor_count;
    struct vfs_node *top; /* the restored path in the current tree, if it is a directory */

    struct clone_totals totals;
    struct progress progress;
    struct name_counts restored, left_out;
    /* True if more names may have failed to be restored than `left_out` counts. */
    bool has_uncounted;
    unsigned failures; /* number of failures, each already printed */
    unsigned outages;  /* consecutive failures that indicate a cluster outage */

    /* Path of the subtree that is being copied, relative to the restored tree. The fields below
     * describe this copy too. */
    const char *below;
    /* New directories (struct clone_directory) that await a class, quota or S3 settings. */
    struct list held;
    bool is_retry, is_done, is_woken;
};

/* Returns true if the undelete must stop, after an outage or a signal. */
static inline bool revival_has_failed(const struct revival *revival)
{
    return store_io_failed(&revival->snapshot) || store_io_failed(&revival->present) ||
           interrupt_is_pending();
}

/* Returns the vfs path for reading `path` through `io`, which is revival->snapshot or an earlier
 * snapshot. */
static inline struct vfs_path revival_source(const struct revival *revival,
                                             const struct store_io *io, const char *path)
{
    return io == &revival->snapshot ? undelete_source_path(&revival->source, path)
                                    : (struct vfs_path){.text = path};
}

/* ---- undelete.c ---- */
/* Copies the entry at `below`, a path within the restored tree, from snapshot `io` into
 * `directory`. */
void revival_clone(struct revival *revival, struct store_io *io, const char *below,
                   struct vfs_node *directory);
/* Prints and counts a failure at `path`. If it shows an outage, the undelete stops. */
void revival_fail(struct revival *revival, const char *path, const struct reply *failure);

/* ---- undelete_directories.c ---- */
/* Reads the cluster's quotas and storage classes. If that fails, the undelete fails only if it
 * restores a directory. */
void revival_read_settings(struct revival *revival);
void revival_free_settings(struct revival *revival);
/* Returns true if the directory at `path` in the store has a storage class, a quota or S3 settings
 * for revival_settle() to restore. */
bool revival_has_settings(const struct revival *revival, const char *path,
                          const struct clone_directory *directory);
/* Restores a new directory's storage class, or in the stage CLONE_BEFORE_ATTRIBUTES its quota and
 * S3 settings. directory->path must be the full path in the store. */
void revival_settle(struct revival *revival, const struct clone_directory *directory);
/* Looks up the directories above the restored path, and creates the missing ones, marked as
 * unfinished. Returns the path's parent, or NULL after a failure. */
struct vfs_node *revival_open_ancestors(struct revival *revival);
/* Gives the directories that were recreated above the restored path their settings and attributes,
 * unless the undelete has failed, and frees revival->ancestors. */
void revival_close_ancestors(struct revival *revival);

/* ---- undelete_hard_links.c ---- */
/* Adds to revival->links the hard-linked files that still have a name in the tree and are unchanged
 * since the snapshot, so that their missing names are linked, not copied. `parent` is the restored
 * path's parent. */
void revival_find_survivors(struct revival *revival, struct vfs_node *parent);

/* ---- undelete_lost_data_fallback.c ---- */
/* Tries to restore from earlier snapshots the regular files that could not be restored. */
void revival_retry_lost_files(struct revival *revival);

#endif
