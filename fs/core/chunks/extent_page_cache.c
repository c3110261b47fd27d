/* extent_page_cache: see extent_page_cache.h. Every entry is a segment, and is in use while
 * anything else has a reference to that segment. */
#include "fs/core/chunks/extent_page_cache.h"
#include "fs/core/chunks/segments.h"

#include "base/map.h"

#include <stdlib.h>

enum {
    ENTRY_OVERHEAD = 384, /* bytes of an entry, its key and its segment */
    BUSY_SKIPS_MAX = 64,  /* entries in use that one trim passes over */
    DURABLE_MAX = 16384   /* notes of one file; twice the pages of the largest record is enough */
};

enum entry_kind { ENTRY_PAGE, ENTRY_CHUNK, ENTRY_PART };

/* A cache key. It has size and checksum, so a page is verified for each differing reference. */
struct entry_key {
    uint64_t sequence, checksum;
    uint32_t size;
    uint8_t session[SESSION_SIZE];
    uint32_t kind, place; /* type of cache entry; for a page, `place` encodes its tree and height */
};

struct cache_entry {
    struct list link; /* in the memory budget's LRU list */
    struct page_cache *cache;
    struct entry_key key;
    struct segment *segment;
    size_t weight;    /* bytes that this entry counts against the memory budget */
    uint64_t hold_id; /* id of the last page_hold that has pinned this entry */
    bool is_checked;  /* for a page: true if its value is loaded and verified */
    uint32_t start;   /* for a read-ahead range: its offset in the chunk */
};

struct page_cache {
    unsigned refs;
    struct fs *fs;
    struct toystore_op file;
    struct map entries;
    /* set of the keys (struct entry_key) of pages that are known to be durable */
    struct map durable;
};

struct page_fetch {
    struct file_page page;
    /* the missing page's cache entry; the hold keeps its segment, and a reference to its cache */
    struct cache_entry *entry;
    struct page_hold *hold;
};

static struct slice key_slice(const struct entry_key *key)
{
    return slice_of(key, sizeof *key);
}

static struct entry_key key_of(enum entry_kind kind, struct op_id name, uint64_t checksum,
                               size_t size)
{
    struct entry_key key = {
        .sequence = name.sequence, .checksum = checksum, .size = (uint32_t)size, .kind = kind};
    memcpy(key.session, name.session.bytes, SESSION_SIZE);
    return key;
}

static struct entry_key key_of_page(const struct file_page *page)
{
    struct entry_key key = key_of(ENTRY_PAGE, page->page, page->checksum, file_page_size(page));
    key.place = (uint32_t)page->tree << 8 | page->height;
    return key;
}

/* ---- entries ---- */

static struct segment_cache *budget_of(const struct page_cache *cache)
{
    return &cache->fs->chunks->memory->pages;
}

static void entry_free(struct cache_entry *entry)
{
    budget_of(entry->cache)->bytes -= entry->weight;
    list_remove(&entry->link);
    segment_unref(entry->segment);
    free(entry);
}

static void entry_remove(struct cache_entry *entry)
{
    map_remove(&entry->cache->entries, key_slice(&entry->key));
    entry_free(entry);
}

static void entry_touch(struct cache_entry *entry)
{
    list_remove(&entry->link);
    list_push_back(&budget_of(entry->cache)->segments, &entry->link);
}

static struct cache_entry *entry_find(struct page_cache *cache, const struct entry_key *key)
{
    struct cache_entry *entry = map_get(&cache->entries, key_slice(key));
    if (entry != NULL)
        entry_touch(entry);
    return entry;
}

/* Adds `segment` to the cache, takes over its reference, and charges `bytes` to the budget. */
static struct cache_entry *entry_add(struct page_cache *cache, const struct entry_key *key,
                                     struct segment *segment, size_t bytes)
{
    struct cache_entry *entry = base_alloc(sizeof *entry);
    *entry = (struct cache_entry){
        .cache = cache, .key = *key, .segment = segment, .weight = ENTRY_OVERHEAD + bytes};
    map_put(&cache->entries, key_slice(key), entry);
    budget_of(cache)->bytes += entry->weight;
    entry_touch(entry);
    return entry;
}

static void trim(struct fs *fs)
{
    struct segment_cache *budget = &fs->chunks->memory->pages;
    size_t max = fs_threshold(fs->config.thresholds.page_cache_bytes, budget->max);
    for (unsigned skips = 0; budget->bytes > max && skips < BUSY_SKIPS_MAX;) {
        struct list *link = list_pop_front(&budget->segments);
        assert(link != NULL);
        struct cache_entry *oldest = container_of(link, struct cache_entry, link);
        if (oldest->segment->refs == 1) {
            entry_remove(oldest);
        } else {
            entry_touch(oldest);
            skips++;
        }
    }
}

/* ---- a file's cache ---- */

struct page_cache *page_cache_new(struct fs *fs, const struct toystore_op *file)
{
    struct page_cache *cache = base_alloc(sizeof *cache);
    *cache = (struct page_cache){.refs = 1, .fs = fs, .file = *file};
    return cache;
}

struct page_cache *page_cache_ref(struct page_cache *cache)
{
    if (cache != NULL)
        cache->refs++;
    return cache;
}

void page_cache_unref(struct page_cache *cache)
{
    if (cache == NULL || --cache->refs > 0)
        return;
    MAP_VALUES (void, value, &cache->entries)
        entry_free(value);
    map_free(&cache->entries);
    map_free(&cache->durable);
    free(cache);
}

bool page_cache_is_of(const struct page_cache *cache, const struct toystore_op *file)
{
    return cache != NULL && op_equal(&cache->file, file);
}

const struct toystore_op *page_cache_file(const struct page_cache *cache)
{
    return &cache->file;
}

static struct cache_entry *page_entry_new(struct page_cache *cache, const struct entry_key *key,
                                          const struct file_page *page)
{
    struct toystore_op name = op_to_public(page->page);
    struct segment *segment = segment_of_chunk(&cache->file, &name, key->size, page->checksum);
    segment->page = true;
    return entry_add(cache, key, segment, key->size);
}

/* Pins a cache entry in `hold`. Returns false if `hold` was already the last to pin it. */
static bool hold_keep(struct page_hold *hold, struct cache_entry *entry)
{
    if (hold->id == 0) {
        hold->fs = entry->cache->fs;
        hold->id = ++hold->fs->chunks->memory->holds;
    }
    if (entry->hold_id == hold->id)
        return false;
    entry->hold_id = hold->id;
    segments_add(&hold->kept, entry->segment);
    return true;
}

static void hold_add_missing(struct page_hold *hold, const struct file_page *page,
                             struct cache_entry *entry)
{
    ARRAY_RESERVE(hold->missing, hold->missing_count, hold->missing_capacity, 4);
    hold->missing[hold->missing_count++] = (struct page_fetch){*page, entry, hold};
    page_cache_ref(entry->cache);
}

bool page_cache_rows(struct page_cache *cache, const struct file_page *page, struct page_hold *hold,
                     struct slice *ret)
{
    struct entry_key key = key_of_page(page);
    struct cache_entry *entry = entry_find(cache, &key);
    if (entry == NULL && hold != NULL)
        entry = page_entry_new(cache, &key, page);
    if (entry == NULL)
        return false;
    bool is_noted = hold == NULL || (!hold_keep(hold, entry) && page_hold_lacks(hold));
    if (entry->is_checked)
        *ret = file_page_rows(page, slice_of(entry->segment->data, entry->segment->size));
    else if (!is_noted)
        hold_add_missing(hold, page, entry);
    return entry->is_checked;
}

void page_cache_add(struct page_cache *cache, const struct file_page *page, struct blob *value,
                    struct page_hold *hold)
{
    struct entry_key key = key_of_page(page);
    struct cache_entry *entry = entry_find(cache, &key);
    assert(value->size == key.size);
    if (entry == NULL)
        entry = page_entry_new(cache, &key, page);
    if (!entry->is_checked)
        segment_set_buffer(entry->segment, blob_ref(value));
    entry->is_checked = true;
    hold_keep(hold, entry);
}

struct segment *page_cache_chunk(struct page_cache *cache, const struct file_extent *extent)
{
    struct entry_key key = key_of(ENTRY_CHUNK, extent->chunk, extent->checksum, extent->chunk_size);
    struct cache_entry *entry = entry_find(cache, &key);
    if (entry != NULL)
        return entry->segment;
    struct toystore_op name = op_to_public(extent->chunk);
    struct segment *chunk = segment_of_chunk(&cache->file, &name, key.size, key.checksum);
    return entry_add(cache, &key, chunk, 0)->segment;
}

static struct entry_key key_of_part(const struct segment *chunk)
{
    return key_of(ENTRY_PART, op_from_public(chunk->chunk), chunk->checksum, chunk->size);
}

void page_cache_set_part(struct page_cache *cache, const struct segment *chunk, uint32_t start,
                         struct slice bytes)
{
    struct entry_key key = key_of_part(chunk);
    struct cache_entry *old = entry_find(cache, &key);
    if (old != NULL)
        entry_remove(old);
    entry_add(cache, &key, segment_of_bytes(bytes), bytes.size)->start = start;
    trim(cache->fs);
}

struct slice page_cache_part(struct page_cache *cache, const struct segment *chunk,
                             uint32_t *ret_start)
{
    struct entry_key key = key_of_part(chunk);
    const struct cache_entry *entry = entry_find(cache, &key);
    *ret_start = entry != NULL ? entry->start : 0;
    return entry != NULL ? slice_of(entry->segment->data, entry->segment->size) : slice_of(NULL, 0);
}

void page_cache_note_durable(struct page_cache *cache, const struct file_page *page)
{
    struct entry_key key = key_of_page(page);
    if (cache->durable.count >= DURABLE_MAX) {
        map_free(&cache->durable);
        cache->durable = (struct map){0};
    }
    map_put(&cache->durable, key_slice(&key), cache);
}

bool page_cache_is_durable(const struct page_cache *cache, const struct file_page *page)
{
    struct entry_key key = key_of_page(page);
    return map_get(&cache->durable, key_slice(&key)) != NULL;
}

/* ---- holds ---- */

static void hold_clear_missing(struct page_hold *hold)
{
    while (hold->missing_count > 0)
        page_cache_unref(hold->missing[--hold->missing_count].entry->cache);
}

static int check_fetched(const struct page_fetch *fetch)
{
    struct cache_entry *entry = fetch->entry;
    struct segment *segment = entry->segment;
    if (entry->is_checked)
        return 0;
    entry->is_checked = file_page_fits(&fetch->page, slice_of(segment->data, segment->size));
    if (entry->is_checked)
        return 0;
    struct file_key key;
    segment_key(segment, &key);
    struct slice text = file_key_slice(&key);
    fs_log(entry->cache->fs, 0, "%.*s: this page of a large file is malformed; restore the file",
           (int)text.size, (const char *)text.data);
    return -EIO;
}

static void hold_on_fetched(void *arg, int error)
{
    const struct page_fetch *fetch = arg;
    struct page_hold *hold = fetch->hold;
    if (error == 0)
        error = check_fetched(fetch);
    if (error < 0 && (hold->error == 0 || hold->error == -ESTALE))
        hold->error = error;
    if (--hold->pending > 0)
        return;
    hold_clear_missing(hold);
    hold->id =
        ++hold->fs->chunks->memory->holds; /* so that a page that has failed is noted again */
    trim(hold->fs);
    hold->done(hold->arg, hold->error);
}

static void hold_on_pause_ended(void *arg)
{
    hold_on_fetched(arg, 0);
}

void page_hold_fetch(struct page_hold *hold, waitq_fn *done, void *arg)
{
    assert(page_hold_lacks(hold) && hold->pending == 0);
    hold->pending = hold->missing_count;
    hold->error = 0;
    hold->done = done;
    hold->arg = arg;
    for (size_t i = 0; i < hold->missing_count; i++) {
        struct page_fetch *fetch = &hold->missing[i];
        if (fetch->entry->segment->data != NULL) /* it is malformed, or has just been fetched */
            fs_pause(hold->fs, 0, hold_on_pause_ended, fetch);
        else
            segment_fetch(hold->fs, fetch->entry->segment, hold_on_fetched, fetch);
    }
}

static void prefetch_on_done(void *arg, int error)
{
    (void)error; /* the read that needs the page reports it */
    page_hold_free(arg);
    free(arg);
}

void page_hold_prefetch(struct page_hold *hold)
{
    if (!page_hold_lacks(hold) || hold->missing[0].entry->segment->fetching) {
        page_hold_free(hold);
        return;
    }
    struct page_hold *own = base_copy(hold, sizeof *hold);
    *hold = (struct page_hold){0};
    for (size_t i = 0; i < own->missing_count; i++)
        own->missing[i].hold = own;
    page_hold_fetch(own, prefetch_on_done, own);
}

void page_hold_free(struct page_hold *hold)
{
    assert(hold->pending == 0);
    hold_clear_missing(hold);
    free(hold->missing);
    segments_free(&hold->kept);
    if (hold->fs != NULL)
        trim(hold->fs);
    *hold = (struct page_hold){0};
}
