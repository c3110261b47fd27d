/* token_range: the levels of a hash tree below its buckets
 * (protocol/anti-entropy.md#comparing-trees).
 *
 * They are not stored. A range of tokens is cut into RANGE_PARTS equal parts, whose digests both
 * replicas compute from one scan of TOYSTORE_TOKENS. */
#ifndef TOYSTORE_CORE_TOKEN_RANGE_H
#define TOYSTORE_CORE_TOKEN_RANGE_H

#include "core/state/state.h"

enum {
    RANGE_PARTS = 32,
    RANGE_DIGEST_SIZE = 8,
    RANGE_ROWS_MAX = 8192, /* most rows that one scan for digests reads */
    RANGE_LIST_KEYS = 16   /* listing this many keys is cheaper than splitting the range again */
};

/* A range of tokens (key hashes). A token's *position* is the 64 bits that decide its partition. */
struct token_range {
    uint32_t partition, bucket;
    uint64_t first, last; /* positions of the first and last token of the range */
    bool is_split;        /* true if compared by the digests of its subranges, not key by key */
};

struct token_range range_of_bucket(const struct core *core, uint32_t partition, uint32_t bucket);
/* Scans up to `limit` tokens (key hashes) of the range that follow `after`, initially zero. */
void range_scan(struct core *core, const struct token_range *range, const struct hash128 *after,
                size_t limit, struct resume resume);

struct range_digests {
    unsigned count; /* number of leading subranges that the scan has covered */
    uint8_t of_part[RANGE_PARTS][RANGE_DIGEST_SIZE];
    uint32_t keys[RANGE_PARTS];
};

/* Computes a digest for each part of `range`, from a range_scan() that began at its start. */
void range_digest(const struct token_range *range, const struct core_event *scan,
                  struct range_digests *ret);

/* The token ranges that a Merkle tree comparison has yet to compare. */
struct range_stack {
    struct token_range *ranges;
    size_t count, capacity;
};

void range_push(struct range_stack *stack, struct token_range range);
/* Compares two replicas' Merkle digests for the subranges of `range`, and pushes those that may
 * differ, the lowest last. `theirs` may cover only the first subranges. */
void range_push_differences(struct range_stack *stack, const struct token_range *range,
                            const struct range_digests *ours, struct slice theirs);

#endif
