/* listing_index: a replica's index of the names in each directory (PROTOCOL 5, "Listings").
 * rules/listing_rows.h has its rows. listing_write.c writes them with the record, listing_read.c
 * reads a page, and listing_build.c completes the index for the records of earlier releases. */
#ifndef TOYSTORE_CORE_LISTING_INDEX_H
#define TOYSTORE_CORE_LISTING_INDEX_H

#include "core/state/state.h"
#include "rules/listing_rows.h"

/* The order and contents of a directory listing. These values are sent in requests. */
enum listing_view {
    LISTING_WITH_DELETED,     /* in cookie order, with all tombstones */
    LISTING_MAY_OMIT_DELETED, /* the same, but without tombstones if the page would have many */
    LISTING_BY_POSITION       /* in the order of positions, without tombstones */
};

struct listing_query {
    enum listing_view view;
    struct slice directory;
    /* The page begins behind this cookie and name or, without a name, at the cookie. In
     * LISTING_BY_POSITION, it begins at the position `name`. */
    uint64_t cookie;
    struct slice name;
    struct slice prefix; /* LISTING_BY_POSITION: of all positions in the page */
    size_t limit;
    bool may_stop; /* the page may end early, after many removed rows */
};

struct listing_page {
    enum toystore_status
        status; /* OK, IO, BUSY, or NO_METHOD while the sorted range is incomplete */
    const struct listing *entries;
    size_t count;
    bool has_more; /* behind `stop`, or else behind the last entry, which then exists */
    const struct listing *stop; /* the cookie and name up to which a page that has ended early is
                                   complete; else NULL */
    bool omits_deleted;         /* a name that the page lacks may have a tombstone here */
};

typedef void listing_page_fn(struct core *core, uint64_t handle, const struct listing_page *page);

/* Reads one page of a directory listing, which reflects all commits submitted before this call.
 * Calls `done` once, possibly before it returns. */
void listing_read(struct core *core, const struct listing_query *query, listing_page_fn *done,
                  uint64_t handle);

/* Restores the index build's position from META_LISTING_BUILD, before listing_build_start(). */
void listing_build_restore(struct core *core, struct slice value);
void listing_build_start(struct core *core);
/* Rebuilds the listing index from the first key, after the driver has dropped or refilled it. */
void listing_build_restart(struct core *core);
bool listing_is_built(const struct core *core);

/* ---- within the replica ---- */

struct listing_index {
    struct pool reads;
    struct blob *next; /* the first key that the build has yet to index; NULL: the first of all */
    struct blob *page_next;
    uint64_t generation;           /* counts the restarts of the build */
    unsigned open;                 /* unfinished parts of the current page */
    int error;                     /* of that page */
    bool is_announced, is_stalled; /* as the log has said */
    struct pace_step step;
    struct timer timer;
};

struct replica_op;
void listing_index_init(struct listing_index *index);
void listing_index_free(struct listing_index *index);
/* Adds a deleted key that is being recreated to the running listings, which could miss it. */
void listing_reads_on_revival(struct core *core, struct slice key);

/* Remembers which listing rows the key has, before the operation changes its record. */
void listing_before_work(struct replica_op *op);
/* Adds the changes of the key's listing rows to the operation's batch. */
void listing_on_write(struct core *core, struct replica_op *op);
/* Adds the missing listing rows of a key that an earlier release wrote, and removes stale ones. */
void listing_complete_key(struct replica_op *op);

#endif
