/* listing_index_rows: a key's rows in the directory listing index, TOYSTORE_LISTING
 * (protocol/listings.md#the-listing-index).
 *
 * The rows of a directory begin with the hash of its prefix, and form three ranges:
 *
 *     LISTING_MAIN      cookie, name                   -> struct listing
 *     LISTING_DELETED   8 bytes 0xff, 'd', cookie, name -> struct listing
 *     LISTING_SORTED    8 bytes 0xff, 's', position     -> kind, file type and flags
 *
 * A key has exactly one row in the first two together. A tombstone may be in either; it is in the
 * main range if it was written before protocol version 8, or if a repair has recreated its row.
 *
 * A *position* orders names as S3 does. That of a directory is its name followed by "/". That of a
 * version list is the name of its object, a NUL, and the last byte of its own name. */
#ifndef TOYSTORE_RULES_LISTING_INDEX_ROWS_H
#define TOYSTORE_RULES_LISTING_INDEX_ROWS_H

#include "rules/listing.h"

enum listing_range { LISTING_MAIN, LISTING_DELETED, LISTING_SORTED };

/* The progress of the background job that builds LISTING_DELETED and LISTING_SORTED, in
 * TOYSTORE_META: the next key, or LISTING_BUILT, which is no key. Without this row, the job starts
 * from the beginning. */
#define META_LISTING_BUILD "listing-build"
#define LISTING_BUILT      "/"

/* Appends the key of a listing row. In LISTING_SORTED, `name` is from listing_position(), and
 * `cookie` is ignored. */
void listing_row(struct buf *out, enum listing_range range, struct slice directory, uint64_t cookie,
                 struct slice name);
/* Appends the index key of the listing row of the store key `key`, in LISTING_MAIN or
 * LISTING_DELETED. */
void listing_row_of_key(struct buf *out, enum listing_range range, struct slice key);
/* Appends the exclusive upper bound for a scan of the directory's rows in `range`. */
void listing_range_end(struct buf *out, enum listing_range range, struct slice directory);
/* Appends the key that the listing row `row` would have in the main range (LISTING_MAIN). Returns
 * false for a LISTING_SORTED row. */
bool listing_main_row(struct buf *out, struct slice row);
/* Decodes any row of the directory listing index; returns false if it is malformed. A
 * LISTING_SORTED row gives only `name` (the S3 sort key), `kind`, `sloppy`, the file type and
 * TOYSTORE_FLAG_MOVING. */
bool listing_row_decode(struct slice row, struct slice value, struct listing *ret);

/* Decodes only the cookie and the name from the key of a listing row. The row need not exist. */
bool listing_row_decode_name(struct slice row, struct listing *ret);

void listing_position(struct buf *out, struct slice name, bool is_directory);
bool listing_position_is_directory(struct slice position);
/* Appends the file name whose S3 sort key is `position`; the reverse of listing_position(). */
void listing_position_name(struct buf *out, struct slice position);

/* The state of a key that decides which listing rows it has, and the value of its sorted rows. */
struct listing_state {
    enum { LISTED_UNKNOWN, LISTED_NOT, LISTED_DELETED, LISTED_LIVE } presence;
    uint8_t sorted_value[2];
};

/* Returns the state that decides a key's listing rows. `listing` is NULL if it has no record. */
struct listing_state listing_state_of(const struct listing *listing);

/* Writes one listing row, and takes over the contents of `value`. NULL removes the row. */
typedef void listing_write_fn(void *arg, struct slice row, struct buf *value);

/* Calls `write` for each listing index row that changes when the key's entry becomes `after`, which
 * is NULL if the key has no record. */
void listing_write_rows(struct slice key, const struct listing_state *before,
                        const struct listing *after, listing_write_fn *write, void *arg);
/* Like listing_write_rows(), but only for the rows of the index in name order (LISTING_SORTED). */
void listing_write_sorted_rows(struct slice key, const struct listing_state *before,
                               const struct listing_state *after, listing_write_fn *write,
                               void *arg);

#endif
