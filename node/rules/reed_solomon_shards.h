/* reed_solomon_shards: Reed-Solomon coding of a chunk's value over GF(2^8), with ISA-L
 * (protocol/erasure-coding.md#shards).
 *
 * The value is cut into *rows* of k KiB, and each row into k parts of equal size, which are the
 * coefficients of a polynomial. A member's shard has, for each row, the polynomial's value at the
 * member's *point*. Any k shards with different points give the value back, and a range of the
 * value needs only the same rows of each. A shard is its point in one byte, a checksum in eight,
 * and the data. */
#ifndef TOYSTORE_RULES_REED_SOLOMON_SHARDS_H
#define TOYSTORE_RULES_REED_SOLOMON_SHARDS_H

#include "base/buf.h"
#include "wire/types.h"

/* Returns the size in bytes of each shard of a value of `value_size` bytes, with `k` data
 * shards. */
size_t shard_size(uint64_t value_size, unsigned k);
/* Appends the shard of `value` for the Reed-Solomon evaluation point `point`. */
void shard_encode(struct buf *out, struct slice value, unsigned k, uint8_t point);
/* Returns true if `shard` has the size that the chunk's metadata, `head`, implies, and its checksum
 * fits. */
bool shard_is_intact(const struct record *head, struct slice shard);

/* The whole rows that contain a range of the value. Their part of a shard, passed through
 * shard_wrap(), is the shard of these rows. */
struct shard_rows {
    uint64_t value_offset, value_size;
    uint64_t shard_offset, shard_size;
};

/* Returns the coding rows (k KiB of the value each) that contain `size` bytes from `offset` on,
 * which lie within the value. */
struct shard_rows shard_rows_of(const struct record *head, uint64_t offset, uint64_t size);
/* Appends a shard with the given Reed-Solomon evaluation point and data. */
void shard_wrap(struct buf *out, uint8_t point, struct slice data);

/* Shards of one chunk, with different points. Zeroed, it is empty. */
struct shard_set {
    struct slice shards[STRIPE_MAX];
    struct blob *in[STRIPE_MAX]; /* reference to the blob that contains each shard */
    unsigned count;
};

/* Adds `shard`, unless it is corrupt, the set has one with its evaluation point, or the set has the
 * k shards that decoding needs. Returns true if the set has k shards afterwards. */
bool shard_set_add(struct shard_set *set, const struct record *head, struct slice shard,
                   struct blob *in);
/* Decodes a chunk's value from a set of k shards. Returns NULL unless the value has the checksum in
 * the chunk's metadata, `head`. */
struct blob *shard_set_decode(const struct shard_set *set, const struct record *head);
/* Like shard_set_decode(), but verifies nothing. */
struct blob *shard_set_combine(const struct shard_set *set, const struct record *head);
void shard_set_clear(struct shard_set *set);

#endif
