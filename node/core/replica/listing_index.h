/* listing_index: a replica's index of the names in each directory
 * (protocol/listings.md#the-listing-index). rules/listing_index_rows.h has its rows.
 * listing_write.c writes them with the record, listing_read.c reads a page, and listing_build.c
 * completes the index for the records of earlier releases. */
#ifndef TOYSTORE_CORE_LISTING_INDEX_H
#define TOYSTORE_CORE_LISTING_INDEX_H

#include "core/state/state.h"
#include "rules/listing_index_rows.h"

/* The order and contents of a directory listing. These values are sent in requests. */
enum listing_view {
    LISTING_WITH_DELETED,     /* in cookie order, with all tombstones */
    LISTING_MAY_OMIT_DELETED, /* in cookie order; omits tombstones if the page would have many */
    LISTING_BY_POSITION /* sorted by position (rules/listing_index_rows.h), without tombstones */
};

struct listing_query {
    enum listing_view view;
    struct slice directory;
    /* The page begins after this readdir cookie and `name` or, without a name, at the cookie. In
     * LISTING_BY_POSITION, it begins at the sort key (position) `name`. */
    uint64_t cookie;
    struct slice name;
    /* LISTING_BY_POSITION lists only the entries whose sort key (position) has this prefix. */
    struct slice prefix;
    size_t limit;
    bool may_stop; /* true if the page may end early, after skipping many removed rows */
};

struct listing_page {
    enum toystore_status
        status; /* OK, IO, BUSY, or NO_METHOD while the index's sorted range is incomplete */
    const struct listing *entries;
    size_t count;
    /* True if more entries may follow this page. The page then has a `stop`, or at least one
     * entry. */
    bool has_more;
    /* If the page has ended early, the cookie and name up to which it is complete; otherwise
     * NULL. */
    const struct listing *stop;
    /* True if tombstones were left out, so an unlisted name may have one. */
    bool omits_deleted;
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
    /* Next key for the background build to index; NULL: start at the first key. */
    struct blob *next;
    struct blob *page_next;
    uint64_t generation; /* counts the restarts of the build */
    unsigned open;       /* unfinished operations of the build's current page of keys */
    int error;           /* negative errno of the build's current page, or 0 */
    /* Whether the log has reported that the build runs, and that it is failing. */
    bool is_announced, is_stalled;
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
