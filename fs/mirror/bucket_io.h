/* What both sides of a mirror do with a bucket (buckets/bucket.h). */
#ifndef TOYSTORE_FS_MIRROR_BUCKET_IO_H
#define TOYSTORE_FS_MIRROR_BUCKET_IO_H

#include "base/sorter.h"
#include "buckets/bucket.h"
#include "mirror/trees.h"

/* Opens a directory of a scanned tree as a bucket. */
struct bucket bucket_of_entry(struct scanned_tree *scanned, uint32_t entry);
void bucket_of_entry_close(struct bucket *bucket);

/* Stops the run if the bucket's last call has failed. `key` may be NULL. The bucket's `io` must be
 * that of a scanned tree, whose `damage` applies. */
void bucket_require(const struct bucket *bucket, const char *key);
/* Returns true if the bucket's last call has failed because of a loss that is acknowledged, and its
 * scanned tree has `lost`. */
bool bucket_loss_is_acknowledged(const struct bucket *bucket);
/* Reads each key that has stored versions, and passes it to `visit`. Names and skips a key for
 * which bucket_loss_is_acknowledged(). */
void bucket_each_key(struct bucket *bucket, void (*visit)(void *arg, const struct saved_key *saved),
                     void *arg);

/* The keys of one bucket, each with its digest (format/buckets.h). */
struct key_digests {
    struct sorter unsealed;
    struct scratch_buf keys; /* a list of strings, in ascending order */
    struct scratch_rows digests;
};

void key_digests_init(struct key_digests *digests);
/* Adds a key, or replaces it. */
void key_digests_add(struct key_digests *digests, const struct saved_key *saved);
/* Ends the adding, and fills `keys` and `digests`. */
void key_digests_seal(struct key_digests *digests);
/* Returns the digests of the slots, as HOLDINGS has them. The caller frees them. */
uint64_t *key_digests_sum(const struct key_digests *digests, size_t slot_count);
void key_digests_free(struct key_digests *digests);

/* Returns true if the slot of `key` has its bit set in `slots`, as SLOTS has them. */
bool bucket_slot_is_set(const uint8_t *slots, size_t slot_count, const char *key);

#endif
