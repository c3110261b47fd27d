#include "base/pool.h"
#include "base/container_shrinking.h"
#include "base/object_pool_process_handover.h"

#include <stdlib.h>

static size_t slot_of(pool_handle handle)
{
    return (size_t)(handle & UINT32_MAX);
}

static uint32_t generation_of(pool_handle handle)
{
    return (uint32_t)(handle >> 32);
}

void pool_init(struct pool *pool, size_t object_size, size_t count_max)
{
    assert(count_max > 0 && count_max < UINT32_MAX);
    *pool = (struct pool){.object_size = object_size, .count_max = count_max};
}

static void pool_grow(struct pool *pool)
{
    size_t old = pool->capacity;
    size_t grown = min_size(old ? old * 2 : 16, pool->count_max);
    pool->objects = base_realloc(pool->objects, grown * sizeof(void *));
    if (grown > pool->generation_count)
        pool->generations = base_realloc(pool->generations, grown * sizeof(uint32_t));
    while (pool->generation_count < grown)
        pool->generations[pool->generation_count++] = 1;
    pool->free_slots = base_realloc(pool->free_slots, grown * sizeof(uint32_t));
    for (size_t i = grown; i-- > old;) {
        pool->objects[i] = NULL;
        pool->free_slots[pool->free_count++] = (uint32_t)i;
    }
    pool->capacity = grown;
}

/* The lowest slot will be used first. */
static void list_free_slots(struct pool *pool)
{
    pool->free_count = 0;
    for (size_t i = pool->capacity; i-- > 0;)
        if (pool->objects[i] == NULL)
            pool->free_slots[pool->free_count++] = (uint32_t)i;
}

/* An attempt visits every slot, and an object in a high slot defeats it. It is therefore made only
 * when it must succeed, or when enough deletions have paid for it. */
static void pool_shrink(struct pool *pool, size_t kept)
{
    if (pool->count > 0 && ++pool->deletions < pool->capacity / 16)
        return;
    pool->deletions = 0;
    while (pool->capacity > kept && pool->objects[pool->capacity - 1] == NULL)
        pool->capacity--;
    pool->objects = base_realloc(pool->objects, pool->capacity * sizeof(void *));
    pool->free_slots = base_realloc(pool->free_slots, pool->capacity * sizeof(uint32_t));
    list_free_slots(pool);
}

static void *object_new(struct pool *pool)
{
    if (pool->spare_count == 0)
        return base_alloc(pool->object_size);
    return memset(pool->spares[--pool->spare_count], 0, pool->object_size);
}

static void object_free(struct pool *pool, void *object)
{
    if (POOL_SPARES_MAX > 0 && pool->spare_count != POOL_SPARES_MAX)
        pool->spares[pool->spare_count++] = object;
    else
        free(object);
}

void *pool_new(struct pool *pool, pool_handle *ret_handle)
{
    if (pool->count == pool->count_max)
        return NULL;
    if (pool->count == pool->capacity)
        pool_grow(pool);
    else if (pool->free_count == 0)
        list_free_slots(pool);
    uint32_t slot = pool->free_slots[--pool->free_count];
    pool->objects[slot] = object_new(pool);
    pool->count++;
    *ret_handle = (uint64_t)pool->generations[slot] << 32 | slot;
    return pool->objects[slot];
}

void *pool_get(const struct pool *pool, pool_handle handle)
{
    size_t slot = slot_of(handle);
    if (slot >= pool->capacity || pool->generations[slot] != generation_of(handle))
        return NULL;
    return pool->objects[slot];
}

void pool_delete(struct pool *pool, pool_handle handle)
{
    void *object = pool_get(pool, handle);
    assert(object != NULL);
    size_t slot = slot_of(handle);
    object_free(pool, object);
    pool->objects[slot] = NULL;
    pool->generations[slot] =
        pool->generations[slot] == INT32_MAX ? 1 : pool->generations[slot] + 1;
    size_t kept = capacity_to_keep(--pool->count, pool->capacity);
    if (slot < kept) /* a higher one would be reused at once, and never be given up */
        pool->free_slots[pool->free_count++] = (uint32_t)slot;
    if (kept < pool->capacity)
        pool_shrink(pool, kept);
}

void pool_free(struct pool *pool)
{
    for (size_t i = 0; i < pool->capacity; i++)
        free(pool->objects[i]);
    for (size_t i = 0; i < pool->spare_count; i++)
        free(pool->spares[i]);
    free(pool->objects);
    free(pool->generations);
    free(pool->free_slots);
    *pool = (struct pool){0};
}

bool pool_restore_begin(struct pool *pool, const uint32_t *generations, size_t capacity)
{
    assert(pool->capacity == 0);
    for (size_t i = 0; i < capacity; i++)
        if (generations[i] == 0 || generations[i] > INT32_MAX)
            return false;
    if (capacity == 0 || capacity > pool->count_max)
        return capacity == 0;
    pool->objects = base_alloc(capacity * sizeof(void *));
    pool->generations = base_copy(generations, capacity * sizeof(uint32_t));
    pool->free_slots = base_alloc(capacity * sizeof(uint32_t));
    pool->capacity = pool->generation_count = capacity;
    return true;
}

void *pool_restore_object(struct pool *pool, pool_handle handle)
{
    size_t slot = slot_of(handle);
    if (slot >= pool->capacity || pool->generations[slot] != generation_of(handle) ||
        pool->objects[slot] != NULL)
        return NULL;
    pool->count++;
    return pool->objects[slot] = object_new(pool);
}

void pool_restore_end(struct pool *pool)
{
    assert(pool->free_count == 0);
    list_free_slots(pool);
}
