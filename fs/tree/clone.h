/* clone: copies a tree within the store, with owners, modes, extended attributes, times and hard
 * links. Large files share their chunks. Many entries are copied at once, in bounded memory.
 *
 * Every name is created exclusively. A directory is private to root until all its entries are done,
 * and only then gets its attributes. The clone follows directories and files, not their paths, so a
 * rename on either side does not redirect it. The rules of vfs/vfs.h apply. */
#ifndef TOYSTORE_FS_TREE_CLONE_H
#define TOYSTORE_FS_TREE_CLONE_H

#include "base/list.h"
#include "base/scratch_map.h"
#include "tree/walker.h"

struct clone_totals {
    uint64_t names, bytes;
};

/* ---- merging into an existing tree ---- */

enum clone_outcome {
    CLONE_LEFT_OUT,   /* after a failure, or because its directory has no copy */
    CLONE_CREATED,    /* or it is an unfinished directory, which this clone takes over */
    CLONE_UNLINKED,   /* created, but as a separate file: its directory refuses the hard link */
    CLONE_KEPT,       /* the name exists. A directory gets the entries that it lacks */
    CLONE_OTHER_KIND, /* the name exists as another kind of file, and is kept */
    CLONE_UNLISTED    /* an unknown number of entries at or below this path has no outcome */
};

struct clone_entry {
    enum clone_outcome outcome;
    const char *path;
    mode_t kind;                /* S_IFMT, in the source */
    struct vfs_node *directory; /* that has or lacks the name in the target; NULL if unknown */
    struct vfs_node *node;      /* of a directory in the target; else NULL */
    bool is_substitute; /* a kept directory is not the source's, and has another owner or mode */
};

enum clone_stage { CLONE_BEFORE_ENTRIES, CLONE_BEFORE_ATTRIBUTES };

/* A directory that the clone has created or taken over. */
struct clone_directory {
    enum clone_stage stage;
    const char *path;
    const struct reply *source; /* of vfs_inspect() */
    struct vfs_node *target;
    struct list link; /* for the caller */
};

/* A merging clone keeps every name that exists, and goes on inside existing directories, which keep
 * their attributes. The directories that it creates are *unfinished* until they get theirs. That
 * state is stored in their mode, so a later merging clone completes them after any interruption. */
struct clone_merging {
    /* Runs once for each entry of the source, unless the clone ends early. */
    void (*on_entry)(void *arg, const struct clone_entry *entry);
    /* Runs at each stage of a directory. After true, the directory waits for
     * clone_directory_continue(), which the callback itself must not call. */
    bool (*holds_directory)(void *arg, struct clone_directory *directory);
};

void clone_directory_continue(struct clone_directory *directory);

/* For vfs_make(): a directory that is unfinished, and private to root. */
extern const struct vfs_attributes clone_unfinished_directory;
bool clone_is_unfinished(const struct stat *attr);
/* Gives a directory the attributes from the vfs_inspect() reply `source`, which must last until
 * `done`. An unfinished directory stays so until it has all of them. */
void clone_finish_directory(struct vfs_node *target, const struct reply *source, vfs_done_fn *done,
                            void *arg);

/* Makes the clones that share `links` link the other names of `source` to the file `target`. */
void clone_links_add(struct scratch_map *links, const struct stat *source,
                     const struct vfs_node *target);
bool clone_links_have(struct scratch_map *links, const struct stat *source);

/* ---- the clone ---- */

/* The arguments of clone_start(). Paths in the callbacks are relative to `from`. */
struct clone_options {
    struct vfs *source; /* usually shows a snapshot */
    struct vfs_path from;
    struct vfs_path to;                  /* `at` is set; the text is borrowed */
    const struct clone_merging *merging; /* NULL: a name that exists is a failure */
    /* The copies of the files with several names. Several clones may share it, one after the other.
     */
    struct scratch_map *links;
    /* If not 0, each file that gets a file record is first noted in this journal (journal.h). */
    uint64_t journal_id;
    struct clone_totals *totals; /* grow during the clone */
    /* Runs for each entry that was not copied, or not all of it; `kind` is its S_IFMT. Returns
     * false to end the clone. */
    bool (*on_failure)(void *arg, const char *path, mode_t kind, const struct reply *failure);
    /* Runs for each entry that was created, with the st_ino of its source. May be NULL. */
    void (*on_copied)(void *arg, uint64_t inode);
    /* Runs for each topmost directory whose files automatic snapshots may omit. Returns false to
     * end the clone. May be NULL. */
    bool (*on_transient)(void *arg, const char *path);
    /* Runs after each step. Returns false to end the clone. */
    bool (*on_progress)(void *arg);
    /* Runs when no call is in progress any more. `is_whole`: no callback has ended the clone. */
    void (*done)(void *arg, bool is_whole);
    void *arg;
};

/* Returns true if a clone leaves out the step's directory, because it is unfinished work: a
 * mirror's staging directory, or a copy that an older release has built beside its target. */
bool clone_leaves_out(const struct walk_step *step);

void clone_start(const struct clone_options *options);

#endif
