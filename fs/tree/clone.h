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
    CLONE_LEFT_OUT, /* not copied, because of a failure or because its parent was not copied */
    CLONE_CREATED,  /* created, or an unfinished directory that this clone has taken over */
    CLONE_UNLINKED, /* copied as a separate file, because the hard link failed with -EXDEV */
    /* The name exists in the target and is kept; a directory gets its missing entries. */
    CLONE_KEPT,
    CLONE_OTHER_KIND, /* the name exists in the target with another file type, and is kept */
    CLONE_UNLISTED /* the source's walk failed here, so some entries at or below it go unreported */
};

struct clone_entry {
    enum clone_outcome outcome;
    const char *path;
    mode_t kind;                /* file type of the source (the S_IFMT bits) */
    struct vfs_node *directory; /* parent directory in the target; NULL if unknown */
    struct vfs_node *node;      /* the entry in the target, if it is a directory; else NULL */
    /* True if the target already has a different directory of this name: its inode differs from the
     * source's, and so does its owner, group or mode. */
    bool is_substitute;
};

enum clone_stage { CLONE_BEFORE_ENTRIES, CLONE_BEFORE_ATTRIBUTES };

/* A directory that the clone has created or taken over. */
struct clone_directory {
    enum clone_stage stage;
    const char *path;
    const struct reply *source; /* attributes of the source directory, from vfs_inspect() */
    struct vfs_node *target;
    struct list link; /* list link that the caller may use */
};

/* Callbacks for a clone that merges into an existing tree. It keeps every existing name, and
 * descends into existing directories, which keep their attributes. A directory that it creates is
 * *unfinished* until it gets the source's attributes. That state is stored in its mode, so a later
 * merging clone completes it after any interruption. */
struct clone_merging {
    /* Reports the outcome of each source entry, once, unless the clone ends early. */
    void (*on_entry)(void *arg, const struct clone_entry *entry);
    /* Called before a new directory gets its entries, and again before it gets its attributes. If
     * it returns true, the directory waits for clone_directory_continue(), which the callback
     * itself must not call. */
    bool (*holds_directory)(void *arg, struct clone_directory *directory);
};

void clone_directory_continue(struct clone_directory *directory);

/* Attributes for vfs_make() of a directory that is private to root and marked as unfinished. */
extern const struct vfs_attributes clone_unfinished_directory;
bool clone_is_unfinished(const struct stat *attr);
/* Gives the directory `target` the attributes in the vfs_inspect() reply `source`, which must stay
 * valid until `done`. The mode that marks the directory as an unfinished copy is replaced last. */
void clone_finish_directory(struct vfs_node *target, const struct reply *source, vfs_done_fn *done,
                            void *arg);

/* Records in the hard link table `links` that `target` is the copy of the file `source`. Clones
 * that share the table then create the file's other names as links to `target`. */
void clone_links_add(struct scratch_map *links, const struct stat *source,
                     const struct vfs_node *target);
bool clone_links_have(struct scratch_map *links, const struct stat *source);

/* ---- the clone ---- */

/* The arguments of clone_start(). Paths in the callbacks are relative to `from`. */
struct clone_options {
    struct vfs *source; /* vfs to read from; usually a snapshot */
    struct vfs_path from;
    struct vfs_path to; /* target path; `at` must be set, and `text` is borrowed */
    /* Callbacks for a merge; if NULL, a name that exists in the target is a failure. */
    const struct clone_merging *merging;
    /* Hard link table: maps the st_ino of each source file with several names to its copy. Clones
     * that run one after the other may share it. */
    struct scratch_map *links;
    /* Id of the cleanup journal (cleanup_journal.h) that logs each FILEID before its file record is
     * stored, so that a crash leaves no orphan. 0 for no journal. */
    uint64_t journal_id;
    struct clone_totals *totals; /* counters of copied names and bytes, updated as the clone runs */
    /* Called for each entry that could not be copied completely; `kind` is its file type (S_IFMT).
     * Returns false to abort the clone. */
    bool (*on_failure)(void *arg, const char *path, mode_t kind, const struct reply *failure);
    /* Runs for each entry that was created, with the st_ino of its source. May be NULL. */
    void (*on_copied)(void *arg, uint64_t inode);
    /* Runs for each topmost directory whose files automatic snapshots may omit. Returns false to
     * end the clone. May be NULL. */
    bool (*on_transient)(void *arg, const char *path);
    /* Called whenever the clone has made progress. Returns false to abort the clone. */
    bool (*on_progress)(void *arg);
    /* Called once, when the clone has ended and no vfs call is in flight. `is_whole` is false if a
     * callback has aborted the clone. */
    void (*done)(void *arg, bool is_whole);
    void *arg;
};

/* Returns true if a clone leaves out the step's directory, because it is unfinished work: a
 * mirror's staging directory, or a copy that an older release has built beside its target. */
bool clone_leaves_out(const struct walk_step *step);

void clone_start(const struct clone_options *options);

#endif
