/* The messages about S3 buckets (stream.h). Pure.
 *
 * The two sides compare a bucket without listing it to each other. Each key belongs to one *slot*,
 * by its hash, and a slot's digest is the sum of the digests of its keys (buckets/saved_key.h).
 * The sender then describes only the keys of the slots that differ. */
#ifndef TOYSTORE_FS_MIRROR_FORMAT_BUCKETS_H
#define TOYSTORE_FS_MIRROR_FORMAT_BUCKETS_H

#include "buckets/saved_key.h"

enum { BUCKET_SLOTS_MAX = 1 << 22, BUCKET_BATCH_KEYS_MAX = 256 };

/* ---- BUCKETS ---- */

struct listed_bucket {
    uint32_t entry;   /* of the cut's tree */
    const char *path; /* below the top of that tree, from PATHS; or NULL */
    struct bucket_settings settings;
};

struct bucket_list {
    struct listed_bucket *items;
    size_t count;
    struct blob *encoded, *paths; /* the items borrow from these */
};

void bucket_list_append(struct buf *out, uint32_t entry, struct slice settings);
/* Returns false if it is malformed. The caller frees *ret whatever the result. */
bool bucket_list_decode(struct slice bytes, struct bucket_list *ret);
/* Gives each item its path from the bytes of PATHS. Returns false if they are malformed. */
bool bucket_list_take_paths(struct bucket_list *list, struct slice bytes);
void bucket_list_free(struct bucket_list *list);

/* ---- HOLDINGS and SLOTS ---- */

size_t bucket_slot_count(size_t key_count);
size_t bucket_slot_of(struct slice key, size_t slot_count);
/* The digests of the slots are sent as little-endian numbers of 8 bytes. Returns the number of
 * slots in so many bytes, or 0 if that is malformed. */
size_t bucket_slots_in(uint64_t size);

/* ---- KEYS and WANTED ---- */

struct key_batch {
    struct saved_key keys[BUCKET_BATCH_KEYS_MAX];
    size_t count;
};

/* Returns false if it is malformed. The caller frees the keys whatever the result. */
bool key_batch_decode(struct slice bytes, struct key_batch *ret);
void key_batch_clear(struct key_batch *batch);

struct wanted_version {
    size_t key, version; /* positions in the batch, and in that key */
};

void wanted_version_append(struct buf *out, struct wanted_version wanted);
/* Reads the next one. Returns false if it is malformed, or names no version with data. */
bool wanted_version_take(struct cursor *cursor, const struct key_batch *batch,
                         struct wanted_version *ret);

#endif
