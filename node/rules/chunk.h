/* chunk: the forms of an immutable key's record (protocol/chunks.md#heads-and-bodies). A *plain*
 * record has its value. A *head* has only the value's size and checksum. Either may be marked with
 * the time of deletion. */
#ifndef TOYSTORE_RULES_CHUNK_H
#define TOYSTORE_RULES_CHUNK_H

#include "wire/record.h"

/* Decodes the record of an immutable key into `arena`. Returns NULL if `bytes` is empty, malformed,
 * or has a ballot or sloppy puts. */
const struct record *chunk_decode(struct arena *arena, struct slice bytes);

/* Returns the size of the chunk's separately stored data (its body) if `bytes` encodes a head (a
 * record without its value), and otherwise 0. */
uint64_t chunk_body_size(struct slice bytes);

/* Splits a chunk record into its metadata (head), encoded in `arena`, and its data (body), which
 * points into `bytes`. Returns false unless it has a value of at least `body_min` bytes, or an
 * intact shard. */
bool chunk_split(struct arena *arena, struct slice bytes, size_t body_min, struct slice *ret_head,
                 struct slice *ret_body);

/* Combines a chunk's metadata (`head`) and data (`body`) into the record that a reader gets. It
 * borrows from both. */
struct record chunk_join(const struct record *head, struct slice body);

/* Returns true if a chunk's data, `body`, has the size and checksum in its metadata, `head`. */
bool chunk_body_fits(const struct record *head, struct slice body);

/* Sets the Merkle hash of a new chunk record that is stored in frames, as shards or as a clone,
 * from its op id, checksum, time and node. */
void chunk_set_identity(struct record *record);

/* Returns the record of a new chunk that shares the contents of `source`, whose key is given. */
struct record chunk_clone(const struct record *source, struct slice source_key,
                          const struct op_id *name, uint64_t time_us);

/* Replaces the value of `record`, which must have its data, by a range of the chunk's contents,
 * decompressed into `arena`, and makes it an ordinary uncompressed record. Returns false if a frame
 * is corrupt. */
bool chunk_cut(struct arena *arena, struct record *record, uint64_t offset, uint64_t size);

/* Like chunk_cut(), but decompresses the whole value, which the caller has verified against the
 * record's checksum. If no frame is compressed, skips the frames' own checksums as redundant. */
bool chunk_unframe(struct arena *arena, struct record *record);

/* Computes the checksums of the large values in a received message, so that decoding it later reads
 * none of their bytes (base/bulk_buffer.h). It validates nothing, and accepts any bytes. */
void chunk_checksum_ahead(struct slice message);

/* Returns the chunk record `bytes` with its deletion time set to `deleted_us`, or cleared if that
 * is 0. The result is encoded in `arena`. */
struct slice chunk_mark_deleted(struct arena *arena, struct slice bytes, uint64_t deleted_us);

/* Returns the hash of any encoded record for Merkle trees. A chunk's metadata-only record (head)
 * has the hash of the record with the value, so replicas stay equal whichever of them converts a
 * chunk first. */
struct hash128 chunk_hash(struct slice bytes);

/* Of two records of one immutable key, returns true if all replicas keep `stored` rather than
 * `incoming`: a tombstone beats a value, a later era's tombstone an earlier one, and otherwise the
 * record that was made first wins. */
bool chunk_stays(const struct reg *stored, const struct reg *incoming);

#endif
