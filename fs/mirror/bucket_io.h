/* Reads and hashes the keys of S3 buckets (buckets/bucket.h), for both sides of a mirror. */
#ifndef TOYSTORE_FS_MIRROR_BUCKET_IO_H
#define TOYSTORE_FS_MIRROR_BUCKET_IO_H

#include "base/external_sorter.h"
#include "buckets/bucket.h"
#include "mirror/open_scanned_trees.h"

/* Opens a directory of a scanned tree as a bucket. */
struct bucket bucket_of_entry(struct scanned_tree *scanned, uint32_t entry);
void bucket_of_entry_close(struct bucket *bucket);

/* Exits with a message if the bucket's last call has failed. `key` may be NULL. bucket->io must
 * belong to a scanned tree; with DAMAGE_RELEASES, unreadable data also releases its snapshot. */
void bucket_require(const struct bucket *bucket, const char *key);
/* Returns true if the bucket's last call has failed because of data loss that an administrator has
 * acknowledged. Always false if the `lost` field of its scanned tree is NULL. */
bool bucket_loss_is_acknowledged(const struct bucket *bucket);
/* Reads each key that has stored versions, and passes it to `visit`. Reports and skips a key for
 * which bucket_loss_is_acknowledged(). */
void bucket_each_key(struct bucket *bucket, void (*visit)(void *arg, const struct saved_key *saved),
                     void *arg);

/* The keys of one bucket, each with its digest (format/buckets.h). */
struct key_digests {
    struct sorter unsealed;
    struct scratch_buf keys; /* the S3 keys, as a list of strings in ascending order */
    struct scratch_rows digests;
};

void key_digests_init(struct key_digests *digests);
/* Adds a key with the digest of its versions, replacing any earlier digest of that key. */
void key_digests_add(struct key_digests *digests, const struct saved_key *saved);
/* Sorts the added keys into digests->keys and digests->digests. No key may be added afterwards. */
void key_digests_seal(struct key_digests *digests);
/* Hashes the S3 keys into `slot_count` slots, and returns an array with each slot's sum of digests
 * (little-endian), to compare two copies of a bucket. The caller frees it. */
uint64_t *key_digests_sum(const struct key_digests *digests, size_t slot_count);
void key_digests_free(struct key_digests *digests);

/* Returns true if the bitmap `slots` has the bit of the slot to which `key` hashes. */
bool bucket_slot_is_set(const uint8_t *slots, size_t slot_count, const char *key);

#endif
