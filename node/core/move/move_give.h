/* move_give: the state that move_give.c and move_drop.c share. */
#ifndef TOYSTORE_CORE_MOVE_GIVE_H
#define TOYSTORE_CORE_MOVE_GIVE_H

#include "core/move/move_priv.h"

/* More than GIVES_MIN attempts run at once only while their partitions are small. */
enum { GIVES_MIN = 8, GIVES_MAX = 256, GIVES_KEYS_MAX = 4096, GIVE_PAGE_MAX = KEEPS_KEYS_MAX };

struct give_item {
    struct blob *key;
    struct hash128 digest;
    size_t confirmations; /* replicas that durably keep the chunk */
    node_id lacking;      /* one that does not; 0: none */
    bool is_safe;         /* other nodes have everything that this node has of the key */
};

/* One attempt to hand over a partition. */
struct give {
    pool_handle self;
    uint32_t partition;
    uint64_t key_count; /* at the start */
    node_id owners[REPLICAS_MAX];
    size_t owner_count, owner; /* compared so far */
    uint64_t sync;
    bool keeps;          /* dead owners are waited for: nothing is dropped */
    struct hash128 root; /* of what was compared, less what was dropped */
    bool changed;        /* something differs from what was compared, or could not be stored */
    struct map corrupt;  /* a key whose copy here is corrupt -> size_t: the owners that lack it */
    /* move_drop.c */
    struct pace_step step; /* of a page's deletions */
    struct give_item page[GIVE_PAGE_MAX];
    size_t page_count, page_limit;
    struct blob *after; /* the last token of the previous page */
    struct era era;     /* in which the replicas were asked about this page */
    unsigned open;      /* keys of the page whose operation is running */
};

/* A key that has ended an attempt, and the replica that lacked it, or 0. */
struct give_obstacle {
    struct blob *key;
    node_id replica;
};

/* A round tries each partition once, several at a time. */
struct gives {
    struct pool attempts, keys;
    uint32_t next, left; /* the next partition, and how many the round has not yet tried */
    uint64_t key_count;  /* of the running attempts */
    bool progress;       /* an attempt of this round has succeeded */
    uint64_t round_began_us, next_round_us;
    struct give_obstacle obstacle, last_obstacle; /* the first of this round, and of the last one */
};

/* Whether this node may drop its copy of the partition: it is a replica of it in no layout that is
 * live or that it has heard of, and every replica has caught up. */
bool give_is_allowed(struct core *core, uint32_t partition);
void give_end(struct core *core, struct give *give, bool succeeded);
/* Makes the attempt fail because of this key, and remembers the key for the status. */
void give_fail_at(struct core *core, struct give *give, struct blob *key, node_id replica);

/* Runs the second half of a handover, after the comparisons with the replicas: deletes the
 * partition's keys page by page or, if give->keeps is set, only checks that the replicas have the
 * bodies. Ends by calling give_end(). */
void give_drop(struct core *core, struct give *give);
void give_clear(struct give *give);

#endif
