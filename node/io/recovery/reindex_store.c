/* reindex_store: finds the keys whose record, token or listing entry a repair has lost.
 *
 * Looking each key up in the other two spaces would take days in a large store. So three scans
 * first sum up hashes in buckets: a record adds those of the token and the listing entry that it
 * should have, and each stored one subtracts its own. Only keys in buckets whose sum is not zero
 * are then looked up. A record that is only a promise has neither, and just costs such lookups.
 *
 * The sorted range of the listing index is left to the running node, which builds it again. */
#include "io/recovery/reindex.h"

#include <stdlib.h>

#include "base/hash.h"
#include "core/replica/tree.h"
#include "io/store/stores.h"
#include "rules/key.h"
#include "rules/listing_index_rows.h"

enum { BUCKETS = 1 << 18, PAGE_ROWS = 1024, CURSOR_SIZE_MAX = 8192 };

enum pass { SUM_RECORDS, SUM_TOKENS, SUM_LISTING, FIX_TOKENS, FIX_RECORDS, PASSES };

/* The checkpoint of the scans. Its sums must cover exactly the rows below the cursor. */
struct balance {
    uint64_t pass, rows, cursor_size;
    uint8_t cursor[CURSOR_SIZE_MAX];
    uint64_t tokens[BUCKETS], listing[BUCKETS];
};

struct scan {
    struct toystore_store *store;
    struct balance *sums;
    struct buf next; /* where the next page begins; empty after the last */
    size_t rows, suspect_count;
    struct blob *suspects[PAGE_ROWS];
    struct buf listing_key;
};

/* The hash that one row contributes to the sum of its bucket. */
struct term {
    uint64_t *bucket, hash;
};

static struct term term_of(uint64_t buckets[BUCKETS], struct slice row)
{
    uint64_t halves[2];
    struct hash128 hash = hash128(row);
    memcpy(halves, hash.bytes, sizeof halves);
    return (struct term){&buckets[halves[0] % BUCKETS], halves[1]};
}

static struct term token_term(struct scan *scan, struct slice key)
{
    struct hash128 token = key_token(key);
    return term_of(scan->sums->tokens, slice_of(token.bytes, sizeof token.bytes));
}

static struct term listing_term(struct scan *scan, struct slice key)
{
    scan->listing_key.size = 0;
    listing_row_of_key(&scan->listing_key, LISTING_MAIN, key);
    return term_of(scan->sums->listing, buf_slice(&scan->listing_key));
}

static void add(struct term term)
{
    *term.bucket += term.hash;
}

static void subtract(struct term term)
{
    *term.bucket -= term.hash;
}

static void add_record(struct scan *scan, struct slice key)
{
    if (!key_has_prefix(key, KEY_LAYOUTS))
        add(token_term(scan, key));
    if (listing_wanted(key))
        add(listing_term(scan, key));
}

static void subtract_listing_row(struct scan *scan, struct slice row)
{
    scan->listing_key.size = 0;
    if (listing_main_row(&scan->listing_key, row))
        subtract(term_of(scan->sums->listing, buf_slice(&scan->listing_key)));
}

static bool is_suspect(struct scan *scan, struct slice key)
{
    return *token_term(scan, key).bucket != 0 ||
           (listing_wanted(key) && *listing_term(scan, key).bucket != 0);
}

static bool scan_on_row(void *arg, struct toystore_bytes row, struct toystore_bytes value)
{
    struct scan *scan = arg;
    struct slice key = slice_from(row);
    struct hash128 digest;
    if (scan->rows == PAGE_ROWS) {
        buf_append(&scan->next, key.data, key.size);
        return false;
    }
    scan->rows++;
    if (scan->sums->pass == SUM_RECORDS)
        add_record(scan, key);
    else if (scan->sums->pass == SUM_TOKENS)
        subtract(term_of(scan->sums->tokens, key));
    else if (scan->sums->pass == SUM_LISTING)
        subtract_listing_row(scan, key);
    else if (scan->sums->pass == FIX_TOKENS ? *term_of(scan->sums->tokens, key).bucket != 0 &&
                                                  token_decode(slice_from(value), &digest, &key)
                                            : is_suspect(scan, key))
        scan->suspects[scan->suspect_count++] = blob_copy(key);
    return true;
}

static int fix(struct scan *scan, struct slice key)
{
    if (scan->sums->pass == FIX_RECORDS)
        return reindex_record(scan->store, key);
    int status = reindex_token(scan->store, key);
    if (status > 0)
        add_record(scan, key); /* so FIX_RECORDS is not needed if only records were lost */
    return status < 0 ? status : 0;
}

static int scan_page(struct scan *scan)
{
    static const enum toystore_space spaces[PASSES] = {
        TOYSTORE_RECORDS, TOYSTORE_TOKENS, TOYSTORE_LISTING, TOYSTORE_TOKENS, TOYSTORE_RECORDS};
    const struct toystore_store_ops *ops = scan->store->ops;
    struct buf from = scan->next;
    scan->next = (struct buf){0};
    scan->rows = scan->suspect_count = 0;
    int status = (scan->sums->pass == FIX_TOKENS ? ops->scan : ops->scan_keys)(
        scan->store, spaces[scan->sums->pass], bytes_of(buf_slice(&from)),
        (struct toystore_bytes){0}, scan_on_row, scan);
    for (size_t i = 0; i < scan->suspect_count; i++) {
        if (status == 0)
            status = fix(scan, blob_slice(scan->suspects[i]));
        blob_unref(&scan->suspects[i]);
    }
    buf_free(&from);
    return status;
}

static bool is_zero(const uint64_t buckets[BUCKETS])
{
    for (size_t i = 0; i < BUCKETS; i++)
        if (buckets[i] != 0)
            return false;
    return true;
}

static void next_pass(struct balance *sums)
{
    sums->rows = 0;
    sums->pass++;
    if (sums->pass == FIX_TOKENS && is_zero(sums->tokens))
        sums->pass++;
    if (sums->pass == FIX_RECORDS && is_zero(sums->tokens) && is_zero(sums->listing))
        sums->pass++;
}

static int save(struct scan *scan, const char *checkpoint)
{
    struct balance *sums = scan->sums;
    if (checkpoint == NULL || scan->next.size > CURSOR_SIZE_MAX)
        return 0;
    int status = scan->store->ops->sync(scan->store);
    sums->cursor_size = scan->next.size;
    if (sums->cursor_size > 0)
        memcpy(sums->cursor, scan->next.blob->data, scan->next.size);
    if (status == 0)
        checkpoint_save(checkpoint, sums, sizeof *sums);
    return status;
}

int reindex(struct toystore_store *store, const char *checkpoint, struct repair_progress *progress)
{
    uint64_t pass = 0; /* a finished run leaves only this, which fits on a full disk */
    if (checkpoint != NULL && checkpoint_load(checkpoint, &pass, sizeof pass) && pass == PASSES)
        return 0;
    struct balance *sums = base_alloc(sizeof *sums);
    struct scan scan = {.store = store, .sums = sums};
    if (checkpoint != NULL && checkpoint_load(checkpoint, sums, sizeof *sums))
        buf_append(&scan.next, sums->cursor, min_u64(sums->cursor_size, CURSOR_SIZE_MAX));
    const struct toystore_write rebuild = {TOYSTORE_META, .remove = true,
                                           .key = bytes_of(slice_str(META_LISTING_BUILD))};
    int status = store->ops->write(store, &rebuild, 1);
    while (status == 0 && sums->pass < PASSES) {
        status = scan_page(&scan);
        sums->rows += scan.rows;
        if (scan.next.size == 0)
            next_pass(sums);
        if (status < 0 || sums->pass == PASSES || !progress_is_due(progress, scan.rows))
            continue;
        status = save(&scan, checkpoint);
        progress_report(progress,
                        "comparing the indexes with the records: pass %u of %u, %llu keys",
                        (unsigned)sums->pass + 1, PASSES, (unsigned long long)sums->rows);
    }
    if (status == 0 && checkpoint != NULL && (status = store->ops->sync(store)) == 0)
        checkpoint_save(checkpoint, &sums->pass, sizeof sums->pass);
    buf_free(&scan.next);
    buf_free(&scan.listing_key);
    free(sums);
    return status;
}
