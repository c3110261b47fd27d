/* The state of a walker. walker_pages.c reads directories, and walker.c chooses which. */
#ifndef TOYSTORE_FS_TREE_WALKER_PRIV_H
#define TOYSTORE_FS_TREE_WALKER_PRIV_H

#include "base/sorter.h"
#include "tree/walker.h"

enum visit_state {
    VISIT_UNRESOLVED, /* the listing gave no node, so the entry must be looked up */
    VISIT_RESOLVING,
    VISIT_NO_DIRECTORY, /* the lookup has failed, or has found another kind */
    VISIT_IDLE,         /* more pages remain, and none has been requested */
    VISIT_LISTING,
    VISIT_ARRIVED, /* `reply` has a page that has not been taken */
    VISIT_SORTED,  /* the remaining entries are in `sorter` */
    VISIT_LISTED   /* no page follows `page` */
};

/* An entry of a page that needs calls: a directory, or one that the listing could not read. */
struct branch {
    size_t index;
    struct visit *visit; /* NULL until the walk or the read-ahead gets there */
};

/* The progress of the walk at the top or at a branch. */
struct visit {
    struct list link; /* in walker->dropped */
    struct walker *walker;
    struct visit *parent;
    enum visit_state state;
    bool is_dropped;        /* it waits only for the end of its call */
    struct vfs_entry entry; /* owns its name and its node */
    struct reply reply;     /* of the last call. A failure stays here */
    uint64_t cookie;        /* of the next page */
    bool has_entries;
    bool is_skipped; /* see walker_skip() */

    struct reply page; /* the entries that are being visited */
    struct branch *branches;
    size_t branch_count, next_entry, next_branch;
    struct sorter *sorter; /* only for a directory of several pages */

    size_t parent_path_size;
    void *data;
};

struct walker {
    struct walk_options options;
    struct visit *top;     /* NULL after its last step */
    struct visit *current; /* the directory that was entered last, or NULL */
    struct visit *ended;   /* that the last step borrows from */
    struct list dropped;
    unsigned calls;      /* in progress */
    size_t held_entries; /* in the `page` of all visits, and in pages that have arrived */
    bool may_read_ahead; /* something has changed since the last read-ahead */
    bool is_stopped;
    struct buf path; /* of the last step, with a NUL beyond its size */
    size_t current_path_size;
    struct walk_step step;
};

/* Allocates the state for looking up and listing `entry`, which it copies. */
struct visit *visit_new(struct walker *walker, struct visit *parent, const struct vfs_entry *entry);
/* Frees the walk's state for an entry and those below it, each once its call ends. Accepts NULL. */
void visit_drop(struct visit *visit);
void visit_free(struct visit *visit);
/* Starts a vfs_stat() of `path`, for a walked entry that its listing left without a vfs_node. */
void visit_resolve(struct visit *visit, struct vfs *vfs, struct vfs_path path);
/* Starts the entry's lookup, or the read of its next directory page, if it needs either. */
void visit_request(struct visit *visit);
/* Replaces `page`, whose entries have all been visited, by the next one. Returns false if that has
 * not arrived, or if none follows. Only the current directory is sorted across pages. */
bool visit_turn_page(struct visit *visit);
void visit_drop_page(struct visit *visit);

#endif
