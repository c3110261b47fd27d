/* clone: copies a tree within the store, with owners, modes, extended attributes, times and hard
 * links. Large files share their chunks. Many entries are copied at once, in bounded memory.
 *
 * Every name is created exclusively. A directory is private to root until all its entries are done,
 * and only then gets its attributes. The rules of vfs/vfs.h apply. */
#ifndef TOYSTORE_FS_TREE_CLONE_H
#define TOYSTORE_FS_TREE_CLONE_H

#include "base/scratch_map.h"
#include "tree/walker.h"

struct clone_totals {
    uint64_t names, bytes;
};

/* The arguments of clone_start(). Paths in the callbacks are relative to `from`. */
struct clone_options {
    struct vfs *source; /* usually shows a snapshot */
    struct vfs_path from;
    struct vfs_path to; /* `at` is set; the text is borrowed */
    /* The files with several names that have been copied to a path below `to.at`. Several clones
     * may share it, one after the other. */
    struct scratch_map *links;
    /* If not 0, each file that gets a file record is first noted in this journal (journal.h). */
    uint64_t journal_id;
    struct clone_totals *totals; /* grow during the clone */
    /* Runs for each entry that was not copied, or not all of it; `kind` is its S_IFMT. Returns
     * false to end the clone. */
    bool (*on_failure)(void *arg, const char *path, mode_t kind, const struct reply *failure);
    /* Runs for each topmost directory whose files automatic snapshots may omit. Returns false to
     * end the clone. May be NULL. */
    bool (*on_transient)(void *arg, const char *path);
    /* Runs after each step. Returns false to end the clone. */
    bool (*on_progress)(void *arg);
    /* Runs when no call is in progress any more. `is_whole`: no callback has ended the clone. */
    void (*done)(void *arg, bool is_whole);
    void *arg;
};

void clone_start(const struct clone_options *options);

/* Returns the attributes for a copy of a file. They borrow from its vfs_inspect() reply. */
struct vfs_attributes clone_attributes(const struct reply *inspected);

#endif
