/* What both sides of a mirror do with a bucket (buckets/bucket.h). */
#ifndef TOYSTORE_FS_MIRROR_BUCKET_IO_H
#define TOYSTORE_FS_MIRROR_BUCKET_IO_H

#include "buckets/bucket.h"
#include "mirror/scanned_tree.h"

static inline bool tree_is_bucket(const struct tree *tree, uint32_t entry)
{
    return tree->entries[entry].node != NULL && bucket_is_marked(tree->entries[entry].node);
}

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
/* Adds the digest of a key to the map `digests` (format/buckets.h). */
void bucket_note_digest(void *digests, const struct saved_key *saved);

#endif
