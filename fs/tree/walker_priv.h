/* The state of a walker. walker_pages.c reads directories, and walker.c chooses which. */
#ifndef TOYSTORE_FS_TREE_WALKER_PRIV_H
#define TOYSTORE_FS_TREE_WALKER_PRIV_H

#include "base/external_sorter.h"
#include "tree/walker.h"

enum visit_state {
    VISIT_UNRESOLVED, /* the listing gave no node, so the entry must be looked up */
    VISIT_RESOLVING,
    VISIT_NO_DIRECTORY, /* the lookup failed, or the entry is not a directory */
    VISIT_IDLE,         /* more pages remain, and none has been requested */
    VISIT_LISTING,
    VISIT_ARRIVED, /* `reply` holds a listing page that has yet to be processed */
    VISIT_SORTED,  /* the remaining entries are in `sorter` */
    VISIT_LISTED   /* the listing is complete: `page` is its last page */
};

/* An entry of a listing page that needs further vfs calls: a directory, or an entry that the
 * listing could not read. */
struct branch {
    size_t index;
    struct visit *visit; /* state of the entry; NULL until the walk or read-ahead reaches it */
};

/* The state of looking up and listing one entry: the walk's root, or a struct branch. */
struct visit {
    struct list link; /* link in walker->dropped */
    struct walker *walker;
    struct visit *parent;
    enum visit_state state;
    bool is_dropped;        /* true if abandoned; the visit is freed when its vfs call ends */
    struct vfs_entry entry; /* the visited entry; the visit owns its name and node reference */
    struct reply reply;     /* result of the last lookup or listing; a failure is kept here */
    uint64_t cookie;        /* vfs_list() cookie of the next page */
    bool has_entries;
    bool is_skipped; /* true if walker_skip() has skipped the remaining entries */

    struct reply page; /* the listing page whose entries are being visited */
    struct branch *branches;
    size_t branch_count, next_entry, next_branch;
    struct sorter *sorter; /* external sort by name for a directory of several pages; else NULL */

    size_t parent_path_size;
    void *data;
};

struct walker {
    struct walk_options options;
    struct visit *top;     /* visit of the walk's root; NULL after the root's last step */
    struct visit *current; /* the directory that was entered last, or NULL */
    struct visit *ended; /* finished visit that the last step points into; freed at the next step */
    struct list dropped;
    unsigned calls;      /* number of vfs calls in flight */
    size_t held_entries; /* number of listed entries that all visits hold in memory */
    bool may_read_ahead; /* true if the walk has progressed since the last read-ahead */
    bool is_stopped;
    struct buf path; /* path of the last step, followed by a NUL that `size` omits */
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
/* Advances a directory's listing: replaces `page`, whose entries have all been visited, by the next
 * one. Returns false if that has not arrived, or if none follows. Only the current directory is
 * sorted across pages. */
bool visit_turn_page(struct visit *visit);
void visit_drop_page(struct visit *visit);

#endif
