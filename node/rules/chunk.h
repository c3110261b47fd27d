/* chunk: the forms of an immutable key's record (PROTOCOL 8). A *plain* record has its value. A
 * *head* has only the value's size and checksum. Either may be marked with the time of deletion. */
#ifndef TOYSTORE_RULES_CHUNK_H
#define TOYSTORE_RULES_CHUNK_H

#include "wire/record.h"

/* Decodes the record of an immutable key into `arena`. Returns NULL if `bytes` is empty, malformed,
 * or has a ballot or sloppy puts. */
const struct record *chunk_decode(struct arena *arena, struct slice bytes);

/* Returns the size of the chunk's body if `bytes` encodes a head (a record without its value), and
 * otherwise 0. */
uint64_t chunk_body_size(struct slice bytes);

/* Splits an encoded chunk record into its head, encoded in `arena`, and its body (the value), which
 * points into `bytes`. Returns false unless the record has a value of at least `body_min` bytes. */
bool chunk_split(struct arena *arena, struct slice bytes, size_t body_min, struct slice *ret_head,
                 struct slice *ret_body);

/* Returns the plain record made of the record `head` with `body` as its value. It borrows from
 * both. */
struct record chunk_join(const struct record *head, struct slice body);

/* Returns true if `body` has the size and checksum that `head` names. */
bool chunk_body_fits(const struct record *head, struct slice body);

/* Returns the record with its time of deletion set, encoded in `arena`. */
struct slice chunk_mark_deleted(struct arena *arena, struct slice bytes, uint64_t deleted_us);

/* Returns the hash of any encoded record for Merkle trees. A head has the hash of its plain record,
 * so replicas stay equal whichever of them converts a chunk first. */
struct hash128 chunk_hash(struct slice bytes);

/* Of two records of one immutable key, returns true if all replicas keep `stored` rather than
 * `incoming`: a tombstone beats a value, a later era's tombstone an earlier one, and otherwise the
 * record that was made first wins. */
bool chunk_stays(const struct reg *stored, const struct reg *incoming);

#endif
