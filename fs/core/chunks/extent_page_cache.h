/* extent_page_cache: the pages of one file that are in memory, and the segments of the chunks that
 * they refer to. All versions of an open file share its cache, and all caches of a process share
 * one budget (store/memory_budget.h), beyond which the least recently used entries are dropped.
 *
 * A lookup never waits. If a page is missing, the lookup notes it in a *hold*; the caller then
 * fetches the hold's missing pages, and repeats the lookup. A hold also keeps every page that its
 * lookups have used, so each repetition gets further, however small the budget is. */
#ifndef TOYSTORE_FS_CORE_CHUNKS_EXTENT_PAGE_CACHE_H
#define TOYSTORE_FS_CORE_CHUNKS_EXTENT_PAGE_CACHE_H

#include "fs/core/chunks/extents.h"

#include "wire/extent_page_format.h"

struct fs;
struct page_cache;

/* Pins the extent pages that lookups have used, and lists those that they missed. Starts zeroed. It
 * must not be moved or freed during page_hold_fetch(). */
struct page_hold {
    struct fs *fs; /* the file system of the pinned pages; NULL until the hold is first used */
    uint64_t id;
    struct segments kept;
    struct page_fetch *missing;
    size_t missing_count, missing_capacity;
    size_t pending;
    int error;
    waitq_fn *done;
    void *arg;
};

struct page_cache *page_cache_new(struct fs *fs, const struct toystore_op *file);
/* Takes a reference to the cache and returns the cache. Accepts NULL. */
struct page_cache *page_cache_ref(struct page_cache *cache);
void page_cache_unref(struct page_cache *cache); /* Drops a reference to the cache. Accepts NULL. */
bool page_cache_is_of(const struct page_cache *cache, const struct toystore_op *file);
const struct toystore_op *page_cache_file(const struct page_cache *cache);

/* Sets *ret to the verified contents of `page`, and pins it in `hold`. Returns false on a cache
 * miss. With a NULL `hold`, *ret is valid until any page_hold_free() or the event loop runs. */
bool page_cache_rows(struct page_cache *cache, const struct file_page *page, struct page_hold *hold,
                     struct slice *ret);
/* Caches `value` as the contents of `page`, without verifying it, and pins the page in `hold`. */
void page_cache_add(struct page_cache *cache, const struct file_page *page, struct blob *value,
                    struct page_hold *hold);
/* Returns the cached in-memory object (segment) of the extent's chunk, which all its extents share.
 * It is valid until any page_hold_free(), or until the event loop runs. */
struct segment *page_cache_chunk(struct page_cache *cache, const struct file_extent *extent);

/* Caches read-ahead `bytes` from offset `start` of a chunk, in place of its previous range. */
void page_cache_set_part(struct page_cache *cache, const struct segment *chunk, uint32_t start,
                         struct slice bytes);
/* Returns the chunk's cached read-ahead range, or an empty slice. It is valid until any
 * page_hold_free(), or until the event loop runs. */
struct slice page_cache_part(struct page_cache *cache, const struct segment *chunk,
                             uint32_t *ret_start);

/* Records that an extent page, and all pages and chunks below it, are durable. The next function
 * tests that. */
void page_cache_note_durable(struct page_cache *cache, const struct file_page *page);
bool page_cache_is_durable(const struct page_cache *cache, const struct file_page *page);

static inline bool page_hold_lacks(const struct page_hold *hold)
{
    return hold->missing_count > 0;
}
/* Fetches the extent pages that lookups with `hold` missed (at least one). Calls `done` from the
 * event loop. Errors: -ESTALE if a page is gone; -EIO if it is corrupt; those of the request. */
void page_hold_fetch(struct page_hold *hold, waitq_fn *done, void *arg);
/* Starts fetching the pages that `hold` lists as missing, without waiting, and frees `hold`. */
void page_hold_prefetch(struct page_hold *hold);
/* Unpins the extent pages that `hold` keeps in memory, and empties `hold` for reuse. */
void page_hold_free(struct page_hold *hold);

#endif
