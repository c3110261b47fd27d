/* coord_list: one listing of a directory (protocol/listings.md#the-listing-index), shared by
 * coord_list.c (asking a covering set), coord_list_merge.c (what their entries say together) and
 * listing_conflict_resolution.c (gets for the names in doubt). */
#ifndef TOYSTORE_CORE_COORD_LIST_H
#define TOYSTORE_CORE_COORD_LIST_H

#include "core/coord/coord.h"
#include "core/coord/coord_priv.h"
#include "core/replica/listing_index.h"

enum list_purpose {
    LIST_CURRENT,  /* the live names, in cookie order */
    LIST_SORTED,   /* the live names, in the order of positions; one page only */
    LIST_SNAPSHOT, /* also the names of what is gone */
    LIST_PREFETCH  /* for the directory cache, which also keeps tombstones; one page only */
};

/* Why a listed name must be read with a get. */
enum list_doubt {
    DOUBT_NOTHING,
    DOUBT_SIBLINGS,
    DOUBT_DELETION /* a replica that omits its tombstones does not show the name */
};

struct list_member {
    node_id id;
    bool asked, failed;
    struct blob *frame; /* its answer; NULL: none yet */
    struct list_reply reply;
    bool omits_deleted;
    uint64_t last_cookie; /* with a `last_name`, where its page has stopped early */
    struct slice last_name;
    uint64_t serial; /* of the lease that it granted; 0: none, or it is of an older version */
};

struct coord_list {
    struct operation op;
    ask_done_fn *done;
    uint64_t done_handle;
    struct arena arena;
    struct slice directory;
    unsigned limit, r;
    enum list_purpose purpose;
    struct slice prefix; /* of the positions */
    int strict;
    bool lacks_index;    /* a member cannot list in the order of positions */
    bool sloppy;         /* a name was told without a quorum */
    uint64_t names;      /* what lease/dir_cache.h knows it by; 0: it does not */
    uint64_t renewal_us; /* when it began, if it only renews a directory lease; else 0 */

    unsigned page_limit; /* entries that a member is asked for */
    uint64_t after;      /* this page begins after (after, after_name) */
    struct slice after_name;
    uint64_t first_page; /* page_of_cookie() of the request's first cookie */
    bool is_in_steps;    /* the caller takes a page that only says where to go on (LIST_IN_STEPS) */
    uint32_t attempt;
    const struct layout *layouts[2]; /* oldest and newest; their numbers stay known */
    uint32_t numbers[2];
    unsigned layout_count;
    struct list_member *members;
    size_t member_count;
    unsigned open;
    bool covered; /* by those that were asked, if all answer for what they own */

    struct toystore_entry *entries; /* as found so far */
    size_t entry_count, entry_capacity;
    bool more;
    bool is_short;     /* the page ends early, because a member has stopped among removed rows */
    uint8_t *doubts;   /* per entry: enum list_doubt */
    size_t resolve_at; /* entries before it are known, or being read */
    unsigned lookups;  /* gets in progress */
    bool is_starting_lookups, lookup_failed;
    unsigned deadline_ms;
    struct timer timer, deadline;
    uint64_t begun_us, deadline_us;
    struct causes causes;
};

enum {
    LIST_NEW,
    LIST_ASK,
    LIST_COVER,
    LIST_MERGE,
    LIST_RESOLVE,
    LIST_PAUSE,
    LIST_STALE,
    LIST_DONE
};

struct coord_list *list_find(struct core *core, uint64_t handle);
void list_move(struct core *core, struct coord_list *list, unsigned state);
static inline struct coord_list *list_of(struct operation *operation)
{
    return container_of(operation, struct coord_list, op);
}
static inline bool list_says(const struct list_reply *reply, uint32_t partition)
{
    size_t byte = partition / 8;
    return byte < reply->partitions.size && (reply->partitions.data[byte] >> (partition % 8) & 1);
}

/* The answers cover every partition: entries, then the next page or the end. */
void list_merge(struct core *core, struct operation *operation);
void list_resolve(struct core *core, struct operation *operation);
void list_finish(struct core *core, struct coord_list *list, enum toystore_status status);
void list_forget_answers(struct coord_list *list);
/* Gives the listing its full time again, because it has made progress. */
void list_restart_deadline(struct core *core, struct coord_list *list);
/* Appends the key of an entry that a member has listed under a name or position. */
void list_append_key(struct buf *out, const struct coord_list *list, struct slice listed);
void list_lookups_init(struct coord *coord);

#endif
