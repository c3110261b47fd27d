/* The messages about S3 buckets (sender_receiver_messages.h). Pure.
 *
 * The two sides compare a bucket without listing it to each other. Each key belongs to one *slot*,
 * by its hash, and a slot's digest is the sum of the digests of its keys
 * (buckets/object_version_list.h). The sender then describes only the keys of the slots that
 * differ. */
#ifndef TOYSTORE_FS_MIRROR_FORMAT_BUCKETS_H
#define TOYSTORE_FS_MIRROR_FORMAT_BUCKETS_H

#include "buckets/object_version_list.h"

enum { BUCKET_SLOTS_MAX = 1 << 22, BUCKET_BATCH_KEYS_MAX = 256 };

/* ---- BUCKETS ---- */

struct listed_bucket {
    uint32_t entry;   /* index of the bucket's directory in the tree that is being sent */
    const char *path; /* path within the mirrored tree, from the PATHS message; or NULL */
    struct bucket_settings settings;
};

struct bucket_list {
    struct listed_bucket *items;
    size_t count;
    /* The sender's messages that list the buckets (BUCKETS) and their paths (PATHS); `items` borrow
     * from them. */
    struct blob *encoded, *paths;
};

void bucket_list_append(struct buf *out, uint32_t entry, struct slice settings);
/* Decodes a BUCKETS message; false if malformed. The caller frees *ret whatever the result. */
bool bucket_list_decode(struct slice bytes, struct bucket_list *ret);
/* Sets each bucket's path from a PATHS message. Returns false if the message is malformed. */
bool bucket_list_take_paths(struct bucket_list *list, struct slice bytes);
void bucket_list_free(struct bucket_list *list);

/* ---- HOLDINGS and SLOTS ---- */

size_t bucket_slot_count(size_t key_count);
size_t bucket_slot_of(struct slice key, size_t slot_count);
/* Returns into how many hash slots the receiver has divided a bucket's keys, given the `size` of
 * its HOLDINGS message: one digest (8 bytes, little-endian) per slot. 0 if that size is invalid. */
size_t bucket_slots_in(uint64_t size);

/* ---- KEYS and WANTED ---- */

struct key_batch {
    struct saved_key keys[BUCKET_BATCH_KEYS_MAX];
    size_t count;
};

/* Decodes a KEYS message, a batch of S3 keys with their versions; false if malformed. The caller
 * frees the keys whatever the result. */
bool key_batch_decode(struct slice bytes, struct key_batch *ret);
void key_batch_clear(struct key_batch *batch);

struct wanted_version {
    size_t key, version; /* index of the key in its batch, and of the version in that key */
};

void wanted_version_append(struct buf *out, struct wanted_version wanted);
/* Decodes the next object version that the receiver requests in a WANTED message. Returns false if
 * it is malformed, or names no version in `batch` that has data. */
bool wanted_version_take(struct cursor *cursor, const struct key_batch *batch,
                         struct wanted_version *ret);

#endif
