/* reindex: the steps of reindex.h for single keys, and the rebuild of the listing index. */
#include "io/recovery/reindex.h"

#include <stdlib.h>
#include <sys/random.h>

#include "rules/key.h"
#include "rules/listing_index_rows.h"
#include "core/replica/tree.h"
#include "io/store/stores.h"
#include "wire/record.h"

enum { NAMES_KEYS = 64 };

static void keep(void *arg, struct toystore_bytes value)
{
    struct blob **ret = arg;
    *ret = blob_copy(slice_from(value));
}

static bool one(void *arg, struct toystore_bytes key, struct toystore_bytes value)
{
    (void)key, (void)value;
    *(bool *)arg = true;
    return false;
}

/* Returns 1 if the key exists, 0 if it does not, or the store's error. */
static int has(struct toystore_store *store, enum toystore_space space, struct slice key)
{
    bool found = false;
    struct buf next = {0};
    buf_append(&next, key.data, key.size);
    buf_append(&next, "", 1);
    int status =
        store->ops->scan_keys(store, space, bytes_of(key), bytes_of(buf_slice(&next)), one, &found);
    buf_free(&next);
    return status < 0 ? status : found;
}

static int put(struct toystore_store *store, enum toystore_space space, struct slice key,
               struct slice value)
{
    struct toystore_write write = {.space = space, .key = bytes_of(key), .value = bytes_of(value)};
    return store->ops->write(store, &write, 1);
}

/* Differs from every other node's, and from every other time. */
static struct hash128 digest_of_damaged(void)
{
    struct hash128 digest;
    if (getrandom(digest.bytes, sizeof digest.bytes, 0) != sizeof digest.bytes)
        memset(digest.bytes, 0xdd, sizeof digest.bytes);
    return digest;
}

static int put_token(struct toystore_store *store, struct slice key, const struct hash128 *digest)
{
    struct buf value = {0};
    struct hash128 token = key_token(key);
    token_encode(&value, digest, key);
    int status =
        put(store, TOYSTORE_TOKENS, slice_of(token.bytes, sizeof token.bytes), buf_slice(&value));
    buf_free(&value);
    return status;
}

/* ---- records without an index ---- */

/* These two return 1 also if the key needs no such entry. */
static int has_token(struct toystore_store *store, struct slice key)
{
    struct hash128 token = key_token(key);
    if (key_has_prefix(key, KEY_LAYOUTS))
        return 1;
    return has(store, TOYSTORE_TOKENS, slice_of(token.bytes, sizeof token.bytes));
}

static int has_listing(struct toystore_store *store, struct slice key)
{
    if (!listing_wanted(key))
        return 1;
    int found = 0;
    for (enum listing_range range = LISTING_MAIN; found == 0 && range <= LISTING_DELETED; range++) {
        struct buf index = {0};
        listing_row_of_key(&index, range, key);
        found = has(store, TOYSTORE_LISTING, buf_slice(&index));
        buf_free(&index);
    }
    return found;
}

/* Writes the key's row into the main range, which every release reads. */
static int put_listing(struct toystore_store *store, struct slice key, const struct record *record)
{
    struct buf index = {0}, deleted = {0}, value = {0};
    struct listing listing;
    listing_row_of_key(&index, LISTING_MAIN, key);
    listing_row_of_key(&deleted, LISTING_DELETED, key);
    listing_of(record, &listing);
    listing_encode(&value, &listing);
    const struct toystore_write writes[] = {
        {TOYSTORE_LISTING, .key = bytes_of(buf_slice(&index)),
         .value = bytes_of(buf_slice(&value))},
        {TOYSTORE_LISTING, .remove = true, .key = bytes_of(buf_slice(&deleted))}};
    int status = store->ops->write(store, writes, listing.kind == TOYSTORE_TOMBSTONE ? 2 : 1);
    buf_free(&index);
    buf_free(&deleted);
    buf_free(&value);
    return status;
}

static int index_record(struct toystore_store *store, struct slice key, struct slice stored,
                        bool lacks_token, bool lacks_listing, struct arena *arena)
{
    struct entry entry;
    struct record record = {0};
    struct hash128 digest = digest_of_damaged();
    bool whole =
        entry_decode(stored, &entry) == 0 && record_decode(arena, entry.record, &record) == 0;
    if (whole && entry.record.size == 0)
        return 0; /* a promise alone is in no index */
    if (whole)
        digest = tree_digest(key, entry.record);
    int status = lacks_token ? put_token(store, key, &digest) : 0;
    if (status == 0 && whole && lacks_listing)
        status = put_listing(store, key, &record);
    return status;
}

int reindex_record(struct toystore_store *store, struct slice key)
{
    struct blob *stored = NULL;
    struct arena arena = {0};
    int token = has_token(store, key), listing = has_listing(store, key);
    if (token < 0 || listing < 0)
        return token < 0 ? token : listing;
    if (token > 0 && listing > 0)
        return 0;
    int status = store->ops->get(store, TOYSTORE_RECORDS, bytes_of(key), keep, &stored);
    if (status == 0 || status == -EUCLEAN)
        status = index_record(store, key, blob_slice(stored), token == 0, listing == 0, &arena);
    blob_unref(&stored);
    arena_free(&arena);
    return status;
}

/* ---- tokens without a record ---- */

int reindex_token(struct toystore_store *store, struct slice key)
{
    int status = has(store, TOYSTORE_RECORDS, key);
    if (status != 0)
        return status < 0 ? status : 0;
    /* The token goes first: once the record exists, a restart would leave the old digest. */
    struct hash128 digest = digest_of_damaged();
    status = put_token(store, key, &digest);
    if (status == 0)
        status = put(store, TOYSTORE_RECORDS, key, slice_str("lost")); /* decodes as damaged */
    return status < 0 ? status : 1;
}

/* ---- names alone ---- */

static int name_record(struct toystore_store *store, struct slice key)
{
    struct blob *stored = NULL;
    struct arena arena = {0};
    struct entry entry;
    struct record record = {0};
    if (!listing_wanted(key))
        return 0;
    int status = store->ops->get(store, TOYSTORE_RECORDS, bytes_of(key), keep, &stored);
    if (status == 0 && entry_decode(blob_slice(stored), &entry) == 0 && entry.record.size > 0 &&
        record_decode(&arena, entry.record, &record) == 0)
        status = put_listing(store, key, &record);
    blob_unref(&stored);
    arena_free(&arena);
    return status == -ENOENT || status == -EUCLEAN ? 0 : status;
}

static int name_token(struct toystore_store *store, struct slice value)
{
    struct hash128 digest;
    struct slice key;
    return token_decode(value, &digest, &key) ? name_record(store, key) : 0;
}

/* ---- the walks, a page at a time ---- */

/* Keys of records, or values of tokens. */
struct page {
    struct blob *items[NAMES_KEYS];
    size_t count, limit;
    struct blob *last; /* key of the page's last row */
};

static bool page_full(struct page *page, struct toystore_bytes key, struct toystore_bytes item)
{
    page->items[page->count++] = blob_copy(slice_from(item));
    if (page->count < page->limit)
        return true;
    blob_unref(&page->last);
    page->last = blob_copy(slice_from(key));
    return false;
}

static bool add_key(void *arg, struct toystore_bytes key, struct toystore_bytes value)
{
    (void)value;
    return page_full(arg, key, key);
}

static bool add_value(void *arg, struct toystore_bytes key, struct toystore_bytes value)
{
    return page_full(arg, key, value);
}

typedef int check_fn(struct toystore_store *store, struct slice item);

static int check_page(struct toystore_store *store, struct page *page, check_fn *check)
{
    int status = 0;
    for (size_t i = 0; i < page->count; i++) {
        /* After a miss the others are tried too, so that threads read their rows together. */
        int checked =
            status == 0 || status == -EWOULDBLOCK ? check(store, blob_slice(page->items[i])) : 0;
        status = status == 0 ? checked : status;
        blob_unref(&page->items[i]);
    }
    return status;
}

/* *from: where it begins, and then the next key there could be; empty when there are no more. */
static int walk_page(struct toystore_store *store, enum toystore_space space, size_t limit,
                     check_fn *check, struct buf *from)
{
    struct page *page = base_alloc(sizeof *page);
    page->limit = limit;
    const struct store_page range = {space, buf_slice(from), .rows = limit, .bytes = SIZE_MAX,
                                     .keys_only = space == TOYSTORE_RECORDS};
    int status = store_scan_page(store, &range, range.keys_only ? add_key : add_value, page);
    bool more = page->count == limit;
    int checked = check_page(store, page, check);
    status = status == 0 || checked == -EWOULDBLOCK ? checked : status;
    if (status == 0)
        from->size = 0;
    if (status == 0 && more) {
        buf_append(from, page->last->data, page->last->size);
        buf_append(from, "", 1);
    }
    blob_unref(&page->last);
    free(page);
    return status;
}

int reindex_names(struct toystore_store *store, struct reindex_names *names)
{
    int status = names->by_tokens
                     ? walk_page(store, TOYSTORE_TOKENS, NAMES_KEYS, name_token, &names->from)
                     : walk_page(store, TOYSTORE_RECORDS, NAMES_KEYS, name_record, &names->from);
    if (status == -EUCLEAN && !names->by_tokens) { /* what lies behind the damage has tokens */
        names->by_tokens = true;
        names->from.size = 0;
        return 1;
    }
    return status < 0 ? status : names->from.size > 0;
}
