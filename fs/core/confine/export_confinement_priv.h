/* export_confinement_priv: the state of a confinement, and the steps that its checks share. */
#ifndef TOYSTORE_FS_CORE_CONFINE_EXPORT_CONFINEMENT_PRIV_H
#define TOYSTORE_FS_CORE_CONFINE_EXPORT_CONFINEMENT_PRIV_H

#include "fs/core/confine/export_confinement.h"
#include "fs/core/requests/requests.h"

enum {
    CONFINE_KEPT_MAX = 2 * DIRECTORY_DEPTH_MAX,
    CONFINE_MOVES_MAX = 50 /* concurrent renames that one check follows */
};

struct confinement {
    struct fs *fs;
    struct inode *top; /* the exported directory, to which requests are confined; a reference */
    /* ring of references to directory inodes that confine_keep() has pinned */
    struct inode *kept[CONFINE_KEPT_MAX];
    size_t kept_next;
};

/* ---- confine/ancestor_walk.c ---- */

/* Pins a directory's inode in memory for export and quota checks, evicting the oldest if full. */
void confine_keep(struct confinement *confinement, struct inode *directory);

/* Reads the entry at `key` with a strict quorum, for confine_match_entry(). */
void confine_read_entry(struct fs *fs, struct slice key, toystore_done_fn *done, void *arg);
/* Checks the directory entry that confine_read_entry() has read. Returns 0 if it refers to `inode`,
 * -ENOENT if it does not or is being renamed, or -EIO if the read has failed. */
int confine_match_entry(const struct toystore_result *result, const struct inode *inode);

/* Checks that the directory with key prefix `prefix` is inside the export, by visiting its
 * ancestors. `done`, which may run before this returns, gets a result of confine_check(), or
 * -ENOENT if a directory's name is unknown. */
void confine_ascend(struct confinement *confinement, struct slice prefix, confine_done_fn *done,
                    void *arg);

/* ---- confine/subdirectory_search.c ---- */

/* Lists the directories below the export's root, breadth first and up to a limit, so that
 * confine_ascend() can find those whose names no record gives. `done` gets 0 or -EIO. */
void confine_discover(struct confinement *confinement, confine_done_fn *done, void *arg);

#endif
