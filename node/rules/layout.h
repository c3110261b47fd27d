/* layout: who owns what (protocol/terms.md#layouts-and-quorums). Pure: a layout is a numbered list
 * of storing members; the ring follows from it alone, in integers, equal on every machine.
 *
 * Source: Dynamo 4.2-4.3 (partitioning, preference lists), with weighted rendezvous hashing in
 * place of tokens: each partition ranks all members, zones first; the first N own it. */
#ifndef TOYSTORE_RULES_LAYOUT_H
#define TOYSTORE_RULES_LAYOUT_H

#include "base/buf.h"
#include "base/byte_order.h"
#include "wire/types.h"

enum {
    CLUSTER_ID_SIZE = 16,
    ZONE_SIZE_MAX = 64,
    WEIGHT_MAX = 10000,
    MEMBERS_MAX = 1024,   /* members of any kind that a node remembers */
    PARTITIONS_MAX = 4096, /* Q at most */
    CODED_TOKEN_PREFIX = 6 /* bytes of 0xff, with which the tokens of coded chunks begin */
};

struct layout_member {
    node_id id;
    uint32_t weight;
    bool gone; /* removed by force: counts as away for ever */
    char zone[ZONE_SIZE_MAX + 1];
    uint8_t point; /* in a layout with a stripe: which shard of a chunk it stores
                      (reed_solomon_shards.h) */
    /* Stores no bodies of file chunks (protocol/witnesses.md#roles); else it is a data node. */
    bool witness;
};

struct layout {
    uint32_t number; /* from 1 */
    uint8_t cluster[CLUSTER_ID_SIZE];
    uint32_t partitions, n, w, r; /* Q, N, R, W of the cluster */
    size_t member_count;
    struct layout_member *members; /* sorted by id */
    uint16_t *owners;              /* the ring: partitions x layout_owner_count, members by index */
    size_t data_count;             /* members that are no witnesses */
    bool witnessed;                /* a witness has the last place of each partition */
    /* Erasure-coded chunks have partitions of their own, Q to 2Q - 1, with k + N - 1 owners. */
    uint32_t stripe;        /* k; 0: there is no erasure coding */
    uint8_t next_point;     /* where the search for a newcomer's point begins */
    uint16_t *coded_owners; /* like `owners` */
};

struct layout *layout_new(uint32_t number, const uint8_t cluster[CLUSTER_ID_SIZE],
                          uint32_t partitions, uint32_t n, uint32_t w, uint32_t r,
                          const struct layout_member *members, size_t member_count);
void layout_set_stripe(struct layout *layout, uint32_t k, uint8_t next_point);
void layout_free(struct layout *layout);
void layout_encode(struct buf *out, const struct layout *layout);
struct layout *layout_decode(struct slice bytes); /* NULL: malformed */

const struct layout_member *layout_find(const struct layout *layout, node_id id); /* or NULL */
node_id *layout_ids(const struct layout *layout, size_t *ret_count); /* all members; to be freed */
size_t layout_owner_count(const struct layout *layout); /* n: at most N, witness included */
size_t layout_data_owner_count(const struct layout *layout); /* n without the witness */
bool layout_has_witnesses(const struct layout *layout);      /* even if all are on standby */
/* Returns true if `member`, which is one of the layout's, is a witness that owns nothing. */
bool layout_is_standby(const struct layout *layout, const struct layout_member *member);
/* Returns n for a layout that would have these members, and `copies` as N. */
size_t layout_places(const struct layout_member *members, size_t count, uint32_t copies);
/* Q, or 2Q with a stripe. Without one, partition Q + p is empty and has the owners of p. */
uint32_t layout_partition_count(const struct layout *layout);
bool layout_is_coded(const struct layout *layout, uint32_t partition);
/* The shards that acknowledge a coded chunk: k, plus as many spares as replicated chunks have. */
unsigned layout_shard_quorum(const struct layout *layout);
/* W and R where the number of copies was not left to the founder: majorities. W is one of the
 * owners that there are, so that fewer members than copies can do without one, as three can. */
void layout_majorities(uint32_t copies, size_t member_count, uint32_t *ret_w, uint32_t *ret_r);
/* The owners of a partition in rank order; returns n. */
size_t layout_owners(const struct layout *layout, uint32_t partition,
                     node_id ret_owners[REPLICAS_MAX]);
bool layout_owns(const struct layout *layout, uint32_t partition, node_id id);
/* All members in rank order, `max` at most; returns how many. The owners come first, then the
 * fallback nodes, then the other witnesses. */
size_t layout_rank(const struct layout *layout, uint32_t partition, node_id *ret_ranked,
                   size_t max);
/* Like layout_rank(), but ends after the fallback nodes. */
size_t layout_rank_storing(const struct layout *layout, uint32_t partition, node_id *ret_ranked,
                           size_t max);

/* The seed's FindN: for each of the first n owners its target: itself when it is not in `failed`,
 * else the next fallback in rank that is neither failed nor taken, with the owner as hint; 0 when
 * there is none. Ends for every subset of failures. */
struct layout_target {
    node_id owner, target; /* target == owner: no hint needed; 0: nobody left */
};
size_t layout_targets(const struct layout *layout, uint32_t partition,
                      bool (*failed)(void *arg, node_id id), void *arg,
                      struct layout_target ret_targets[REPLICAS_MAX]);

/* Partitions that a member owns in `to` and not in `from` (NULL: owns nothing); a count, and a
 * bitmap of partitions when `ret_bitmap` is not NULL. */
size_t layout_gains(const struct layout *from, const struct layout *to, node_id id,
                    uint8_t *ret_bitmap);

static inline bool token_is_coded(const struct hash128 *token)
{
    return memcmp(token->bytes, "\xff\xff\xff\xff\xff\xff", CODED_TOKEN_PREFIX) == 0;
}

/* Below `partitions`; for the token of a coded chunk, below twice that. */
static inline uint32_t partition_of(const struct hash128 *token, uint32_t partitions)
{
    bool coded = token_is_coded(token);
    uint64_t high = load_be(token->bytes + (coded ? CODED_TOKEN_PREFIX : 0), 8);
    __extension__ unsigned __int128 product = (unsigned __int128)high * partitions;
    return (uint32_t)(product >> 64) + (coded ? partitions : 0);
}

/* The first token of a partition. Returns false from partition 2 * `partitions` on. */
bool partition_first_token(uint32_t partition, uint32_t partitions, struct hash128 *ret_token);

#endif
