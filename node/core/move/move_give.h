/* move_give: the state for handing over the partitions of which this node is no longer a replica.
 * move_give.c compares them with their replicas, and partition_deletion.c deletes them. */
#ifndef TOYSTORE_CORE_MOVE_GIVE_H
#define TOYSTORE_CORE_MOVE_GIVE_H

#include "core/move/move_priv.h"

/* Limits of partition handovers. More than GIVES_MIN run at once only while the partitions are
 * small. */
enum { GIVES_MIN = 8, GIVES_MAX = 256, GIVES_KEYS_MAX = 4096, GIVE_PAGE_MAX = KEEPS_KEYS_MAX };

struct give_item {
    struct blob *key;
    struct hash128 digest;
    size_t confirmations; /* number of replicas that have confirmed a durable copy of the chunk */
    node_id lacking; /* a replica that has not confirmed a durable copy of the chunk; 0: none */
    bool is_safe; /* true if other nodes have all of this key's data, so that it may be dropped */
};

/* One attempt to hand over a partition. */
struct give {
    pool_handle self;
    uint32_t partition;
    uint64_t key_count; /* keys in the partition when its handover to its new replicas began */
    node_id owners[REPLICAS_MAX];
    size_t owner_count, owner; /* number of replicas in `owners`, and how many have been compared */
    uint64_t sync;
    bool keeps; /* true if dead replicas are being waited for, so that nothing is deleted */
    /* Merkle root of the keys that were compared, less those already deleted. */
    struct hash128 root;
    /* True if a key has changed since the Merkle tree comparison with the replicas, or could not be
     * stored. */
    bool changed;
    /* Key whose local copy is corrupt -> number (size_t) of replicas that lack it. */
    struct map corrupt;
    /* partition_deletion.c */
    struct pace_step step; /* pacer step that throttles the deletion of a page of keys */
    struct give_item page[GIVE_PAGE_MAX];
    size_t page_count, page_limit;
    struct blob *after; /* last token (key hash) of the previous page */
    /* Era (layout and epoch) in which the replicas were asked about the current page of keys. */
    struct era era;
    unsigned open; /* number of the page's keys whose check or deletion is running */
};

/* A key that has made a partition handover fail, and the replica that lacked it, or 0. */
struct give_obstacle {
    struct blob *key;
    node_id replica;
};

/* All partition handovers of this node. A *round* tries each partition once, several at a time. */
struct gives {
    struct pool attempts, keys;
    uint32_t next, left; /* next partition to try, and how many this round has not yet tried */
    uint64_t key_count;  /* total keys in the partitions that are being handed over */
    bool progress;       /* true if a partition was handed over to its replicas in this round */
    uint64_t round_began_us, next_round_us;
    /* First key that kept a partition from being handed over to its replicas in this round, and in
     * the previous one. */
    struct give_obstacle obstacle, last_obstacle;
};

/* Returns true if this node may drop its copy of the partition: it is a replica of it in no layout
 * that is live or that it knows of, and every replica has caught up. */
bool give_is_allowed(struct core *core, uint32_t partition);
void give_end(struct core *core, struct give *give, bool succeeded);
/* Fails the handover of a partition to its replicas because of `key`, and records the key and the
 * `replica` that lacks it for the status report. */
void give_fail_at(struct core *core, struct give *give, struct blob *key, node_id replica);

/* Finishes handing a partition over, after the Merkle tree comparisons with its replicas: deletes
 * the partition's keys page by page or, if give->keeps is set, only checks that the replicas have
 * the chunk data. Ends by calling give_end(). */
void give_drop(struct core *core, struct give *give);
void give_clear(struct give *give);

#endif
