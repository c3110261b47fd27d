/* listing: what TOYSTORE_LISTING keeps for a key, so that a directory is listed without reading
 * values. Written in the batch that writes the record; rules/listing_index_rows.h says under which
 * name. Immutable keys and the root have no entry; a tombstone has one, since the newer of two
 * replicas' answers must win. */
#ifndef TOYSTORE_RULES_LISTING_H
#define TOYSTORE_RULES_LISTING_H

#include "wire/types.h"

enum { LISTING_EXTRA_MAX = 256 };

struct listing {
    uint64_t cookie;   /* from the pair's key, as is name */
    struct slice name; /* borrowed */
    uint8_t kind;      /* of what stands at the name: TOYSTORE_TOMBSTONE when nothing does */
    struct op_id op;
    struct ballot ballot; /* the register's; zero: there is none */
    bool sloppy;          /* there are siblings beside the register: ask for the key */
    bool plain;           /* it has no extra; false: or this was written by an older version */
    struct toystore_attributes attributes;
    /* Borrowed. Empty if the entry is deleted, if its extra exceeds LISTING_EXTRA_MAX, or if an
     * older release has written the row. */
    struct slice extra;
};

/* Returns true if the entry has all of its version but the value, so it can answer a lookup. */
static inline bool listing_is_complete(const struct listing *listing)
{
    return listing->plain || listing->extra.size > 0;
}

/* What so many stored bytes of a file count: whole blocks, as stat(2) and du(1) have them. */
static inline uint64_t stored_blocks(uint64_t bytes)
{
    enum { BLOCK = 512 };
    return bytes > UINT64_MAX - BLOCK ? bytes : (bytes + BLOCK - 1) / BLOCK * BLOCK;
}

bool listing_wanted(struct slice key); /* does this key get an entry at all? */
/* kind to extra, from what is visible of the record; cookie and name are left alone. */
void listing_of(const struct record *record, struct listing *ret);

void listing_encode(struct buf *out, const struct listing *listing);
/* A stored pair. False: malformed; borrows from `key` and `value`. */
bool listing_decode(struct slice key, struct slice value, struct listing *ret);

#endif
