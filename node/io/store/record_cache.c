/* record_cache: an LRU cache of stored records; see record_cache.h. */
#include "io/store/record_cache.h"

#include "base/hash.h"

#include <stdlib.h>

struct cached {
    struct list link;
    uint64_t since_s; /* when the record was read or written */
    size_t key_size, size, capacity;
    bool exists;
    uint8_t bytes[]; /* the key, then the value */
};

static struct slice key_of(const struct cached *cached)
{
    return slice_of(cached->bytes, cached->key_size);
}

/* Returns the memory that a cache entry uses, including the map entry and the map's copy of the
 * key. */
static size_t size_of(const struct cached *cached)
{
    return sizeof *cached + sizeof(struct map_entry) + 2 * cached->key_size + cached->capacity;
}

static void cached_free(struct record_cache *cache, struct cached *cached)
{
    cache->size -= size_of(cached);
    list_remove(&cached->link);
    map_remove(&cache->entries, key_of(cached));
    free(cached);
}

void record_cache_init(struct record_cache *cache, size_t limit)
{
    *cache = (struct record_cache){.limit = limit};
    list_init(&cache->order);
}

void record_cache_clear(struct record_cache *cache)
{
    map_free_with_values(&cache->entries);
    cache->entries = (struct map){0};
    cache->size = 0;
    list_init(&cache->order);
    memset(cache->marks, 0, sizeof cache->marks);
}

bool record_cache_get(struct record_cache *cache, struct slice key, struct slice *ret_value)
{
    struct cached *cached = map_get(&cache->entries, key);
    if (cached == NULL)
        return false;
    if (cache->now_s - cached->since_s >= RECORD_CACHE_SECONDS) {
        cached_free(cache, cached);
        return false;
    }
    list_remove(&cached->link);
    list_push_back(&cache->order, &cached->link);
    *ret_value = cached->exists ? slice_of(cached->bytes + cached->key_size, cached->size)
                                : slice_of(NULL, 0);
    return true;
}

static struct cached *cached_new(struct record_cache *cache, struct slice key, size_t capacity)
{
    struct cached *cached = base_realloc(NULL, sizeof *cached + key.size + capacity);
    *cached = (struct cached){.key_size = key.size, .capacity = capacity};
    memcpy(cached->bytes, key.data, key.size);
    map_put(&cache->entries, key, cached);
    cache->size += size_of(cached);
    return cached;
}

void record_cache_put(struct record_cache *cache, struct slice key, struct slice value)
{
    struct cached *cached = map_get(&cache->entries, key);
    if (cached != NULL && (cached->capacity < value.size || cached->capacity / 2 > value.size)) {
        cached_free(cache, cached);
        cached = NULL;
    }
    if (cached == NULL)
        cached = cached_new(cache, key, value.size);
    list_remove(&cached->link);
    list_push_back(&cache->order, &cached->link);
    cached->since_s = cache->now_s;
    cached->exists = value.data != NULL;
    cached->size = value.size;
    if (value.size > 0)
        memcpy(cached->bytes + key.size, value.data, value.size);
    while (cache->size > atomic_load_explicit(&cache->limit, memory_order_relaxed))
        cached_free(cache, container_of(cache->order.next, struct cached, link));
}

void record_cache_drop(struct record_cache *cache, struct slice key)
{
    struct cached *cached = map_get(&cache->entries, key);
    if (cached != NULL)
        cached_free(cache, cached);
}

void record_cache_read(struct record_cache *cache, struct slice key, struct slice value)
{
    uint64_t hash = hash64(key);
    uint16_t *mark = &cache->marks[hash % RECORD_CACHE_MARKS], found = *mark;
    *mark = (uint16_t)(hash >> 48);
    if (found == *mark)
        record_cache_put(cache, key, value);
}
