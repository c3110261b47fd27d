/* The state of undelete_tree(), whose steps are in the files undelete*.c. */
#ifndef TOYSTORE_FS_CLIENT_TREES_UNDELETE_PRIV_H
#define TOYSTORE_FS_CLIENT_TREES_UNDELETE_PRIV_H

#include "base/sorter.h"
#include "client/settings/classes.h"
#include "client/interrupt.h"
#include "client/progress.h"
#include "client/settings/quotas.h"
#include "client/trees/undelete.h"
#include "client/trees/undelete_source.h"

struct name_counts {
    uint64_t files, directories; /* a file is a name of any kind but a directory */
};

/* A regular file that has failed. Its key in a sorter is its path below the tree. */
struct casualty {
    struct toystore_op directory;    /* the FILEID of the directory that lacks it */
    struct toystore_op lost_version; /* the last one that was found to be lost, or none */
};

/* A directory above the path. */
struct ancestor {
    char *path;
    struct vfs_node *node; /* in the present */
    struct reply source;   /* in the snapshot; read only if the directory is unfinished */
};

struct revival {
    struct store_client *client;
    const struct undeletion *wanted;
    struct store_io past, present;
    struct undelete_source source; /* in `past` */
    bool may_lack_files;
    struct scratch_map links;
    struct sorter casualties[2];

    /* The quotas and classes that the directories of the snapshot had last. */
    bool knows_settings;
    struct stored_quotas quotas, removed_quotas;
    struct stored_classes classes, removed_classes;
    struct map quota_of, class_of; /* FILEID -> item */

    struct ancestor *ancestors; /* the root first */
    size_t ancestor_count;
    struct vfs_node *top; /* the path in the present, if that is a directory */

    struct clone_totals totals;
    struct progress progress;
    struct name_counts restored, left_out;
    bool has_uncounted; /* an unknown number of further names may be left out */
    unsigned failures;  /* each was printed */
    unsigned outages;   /* in a row */

    /* The clone in progress. */
    const char *below; /* its top, below the tree */
    struct list held;  /* of struct clone_directory */
    bool is_retry, is_done, is_woken;
};

/* Returns true if the revival must stop, after an outage or a signal. */
static inline bool revival_has_failed(const struct revival *revival)
{
    return store_io_failed(&revival->past) || store_io_failed(&revival->present) ||
           interrupt_is_pending();
}

/* Returns the address of a path in `io`, which is revival->past or an earlier snapshot. */
static inline struct vfs_path revival_source(const struct revival *revival,
                                             const struct store_io *io, const char *path)
{
    return io == &revival->past ? undelete_source_path(&revival->source, path)
                                : (struct vfs_path){.text = path};
}

/* ---- undelete.c ---- */
/* Copies the entry `below` the tree from the snapshot `io` into `directory`. */
void revival_clone(struct revival *revival, struct store_io *io, const char *below,
                   struct vfs_node *directory);
/* Prints and counts a failure at `path`. If it shows an outage, the revival fails. */
void revival_fail(struct revival *revival, const char *path, const struct reply *failure);

/* ---- undelete_directories.c ---- */
/* Reads the quotas and classes. A failure counts only if a directory is restored. */
void revival_read_settings(struct revival *revival);
void revival_free_settings(struct revival *revival);
/* Returns true if the directory, whose path in the store is `path`, needs revival_settle(). */
bool revival_has_settings(const struct revival *revival, const char *path,
                          const struct clone_directory *directory);
/* Restores those settings of the directory that belong to its stage. Its path is the whole one. */
void revival_settle(struct revival *revival, const struct clone_directory *directory);
/* Finds the directories above the path, and creates the missing ones as unfinished. Returns the
 * last, or NULL after a failure. */
struct vfs_node *revival_open_ancestors(struct revival *revival);
/* Finishes the unfinished ancestors, unless the revival has failed, and frees all of them. */
void revival_close_ancestors(struct revival *revival);

/* ---- undelete_links.c ---- */
/* Adds to revival->links the files of the tree that still have one of their several names in it,
 * and are as the snapshot has them. `parent` is the last ancestor. */
void revival_find_survivors(struct revival *revival, struct vfs_node *parent);

/* ---- undelete_lost.c ---- */
/* Tries the casualties in earlier snapshots. */
void revival_retry_lost_files(struct revival *revival);

#endif
