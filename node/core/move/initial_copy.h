/* initial_copy: fills the partitions that are new to this replica in large batches, before their
 * catch-ups begin (protocol/rebalancing.md#the-initial-copy). */
#ifndef TOYSTORE_CORE_INITIAL_COPY_H
#define TOYSTORE_CORE_INITIAL_COPY_H

#include "base/pool.h"
#include "core/rpc/rpc.h"

#define META_INITIAL_COPY "initial-copy"

enum { PARTITION_SET_SIZE = 2 * PARTITIONS_MAX / 8 };

struct partition_set {
    uint8_t bits[PARTITION_SET_SIZE];
};

static inline bool partition_set_has(const struct partition_set *set, uint32_t partition)
{
    return (set->bits[partition / 8] >> partition % 8 & 1) != 0;
}

static inline void partition_set_put(struct partition_set *set, uint32_t partition, bool has)
{
    unsigned bit = 1U << partition % 8, others = set->bits[partition / 8] & ~bit;
    set->bits[partition / 8] = (uint8_t)(has ? others | bit : others);
}

/* Returns the set's bitmap, cut to the bytes that `count` partitions need. */
static inline struct slice partition_set_bytes(const struct partition_set *set, uint32_t count)
{
    return slice_of(set->bits, (count + 7) / 8);
}

static inline bool partition_set_decode(struct slice bytes, struct partition_set *ret_set)
{
    *ret_set = (struct partition_set){{0}};
    if (bytes.size == 0 || bytes.size > sizeof ret_set->bits)
        return false;
    memcpy(ret_set->bits, bytes.data, bytes.size);
    return true;
}

/* initial_copy.c: the receiver. Allocates the state of the bulk copy of this node's new
 * partitions. */
struct initial_copy *initial_copy_new(void);
void initial_copy_free(struct initial_copy *copy);
/* Loads the position (META_INITIAL_COPY) of an interrupted bulk copy of new partitions. */
void initial_copy_restore(struct core *core, struct slice value);
/* Starts or resumes the bulk copy of the partitions that are new to this node, if one is due. */
void initial_copy_step(struct core *core);
/* Returns true if the partition's bulk copy is unfinished, so that its catch-up should wait. */
bool initial_copy_is_pending(struct core *core, uint32_t partition);

/* initial_copy_serve.c: the source. Initializes the pool of bulk copy requests that it serves. */
void copy_serves_init(struct pool *serves);
void copy_serves_free(struct pool *serves);
void initial_copy_handle(struct core *core, const struct rpc_request *request);

#endif
