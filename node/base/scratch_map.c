/* scratch_map: see scratch_map.h. Linear probing, in a table that is at most half full. A hash
 * selects its slot by its high bits, so doubling the table reads and writes it in order. */
#include "base/scratch_map.h"

#include "base/hash.h"

enum { SLOTS_MIN = 64 };

/* A slot of the hash table. It points to a record, which is the key followed by the value. */
struct slot {
    uint64_t hash; /* 0: the slot is free */
    uint64_t offset;
    uint32_t key_size, value_size;
};

static uint64_t capacity_of(const struct scratch_map *map)
{
    return map->slots.size / sizeof(struct slot);
}

static uint64_t home_of(const struct scratch_map *map, uint64_t hash)
{
    return hash >> (64 - __builtin_ctzll(capacity_of(map)));
}

static struct slot read_slot(struct scratch_map *map, const struct scratch_array *slots,
                             uint64_t index)
{
    struct slot slot;
    scratch_read(map->scratch, slots, index * sizeof slot, &slot, sizeof slot);
    return slot;
}

/* Returns the index of the slot that has `key`, or else of the free one where it belongs. A NULL
 * `key` matches no record. */
static uint64_t find_slot(struct scratch_map *map, uint64_t hash, const struct slice *key,
                          struct slot *ret)
{
    for (uint64_t index = home_of(map, hash);; index = (index + 1) % capacity_of(map)) {
        *ret = read_slot(map, &map->slots, index);
        if (ret->hash == 0)
            return index;
        if (key == NULL || ret->hash != hash || ret->key_size != key->size)
            continue;
        struct slice record = scratch_read_buf(map->scratch, &map->records, ret->offset,
                                               key->size + ret->value_size, &map->found);
        if (slice_equal(slice_of(record.data, key->size), *key))
            return index;
    }
}

static void grow(struct scratch_map *map)
{
    static const struct slot free_slots[SLOTS_MIN];
    struct scratch_array old = map->slots;
    map->slots = (struct scratch_array){0};
    for (uint64_t size = 0; size < max_u64(2 * old.size, 1); size += sizeof free_slots)
        scratch_append(map->scratch, &map->slots, free_slots, sizeof free_slots);
    for (uint64_t i = 0; i < old.size / sizeof(struct slot) && map->scratch->error == 0; i++) {
        struct slot slot = read_slot(map, &old, i), vacant;
        if (slot.hash != 0)
            scratch_write(map->scratch, &map->slots,
                          find_slot(map, slot.hash, NULL, &vacant) * sizeof slot, &slot,
                          sizeof slot);
    }
    scratch_array_free(map->scratch, &old);
}

static uint64_t hash_of(struct slice key)
{
    return hash64(key) | 1;
}

bool scratch_map_get(struct scratch_map *map, struct slice key, struct slice *ret)
{
    struct slot slot = {0};
    if (map->count > 0 && map->scratch->error == 0)
        find_slot(map, hash_of(key), &key, &slot);
    if (slot.hash == 0 || map->scratch->error < 0)
        return false;
    if (ret != NULL)
        *ret = slice_of(buf_slice(&map->found).data + key.size, slot.value_size);
    return true;
}

void scratch_map_put(struct scratch_map *map, struct slice key, struct slice value)
{
    struct slot slot;
    assert(key.size > 0 && key.size <= UINT32_MAX && value.size <= UINT32_MAX);
    if (2 * map->count >= capacity_of(map) && map->scratch->error == 0)
        grow(map);
    if (map->scratch->error < 0)
        return;
    uint64_t hash = hash_of(key), index = find_slot(map, hash, &key, &slot);
    if (slot.hash != 0 && slot.value_size == value.size) {
        scratch_write(map->scratch, &map->records, slot.offset + key.size, value.data, value.size);
        return;
    }
    map->count += slot.hash == 0;
    slot = (struct slot){hash, map->records.size, (uint32_t)key.size, (uint32_t)value.size};
    scratch_append(map->scratch, &map->records, key.data, key.size);
    scratch_append(map->scratch, &map->records, value.data, value.size);
    scratch_write(map->scratch, &map->slots, index * sizeof slot, &slot, sizeof slot);
}

void scratch_map_free(struct scratch_map *map)
{
    scratch_array_free(map->scratch, &map->slots);
    scratch_array_free(map->scratch, &map->records);
    buf_free(&map->found);
    *map = (struct scratch_map){.scratch = map->scratch};
}
