/* map: a hash table from bytes to a pointer; keys are copied.
 *
 * The table shrinks (container_shrinking.h) when a key is added or the last one is removed. Other
 * removals move no entry. */
#ifndef TOYSTORE_MAP_H
#define TOYSTORE_MAP_H

#include "base/base.h"

struct slab;

struct map_entry {
    struct map_entry *next;
    void *value;
    uint64_t hash;
    size_t key_size;
    uint8_t key[];
};

struct map {
    struct map_entry **buckets;
    size_t bucket_count, count;
    struct slab *slab; /* of the entries (slab.h); may be NULL. Set it while the map is empty. */
};

void *map_get(const struct map *map, struct slice key);       /* NULL: not there */
void map_put(struct map *map, struct slice key, void *value); /* value not NULL; replaces */
void *map_remove(struct map *map, struct slice key);          /* what stood there, or NULL */
void map_free(struct map *map);                               /* frees the table, not the values */
void map_free_with_values(struct map *map);                   /* also calls free() on each value */

/* Walks in no special order. Start with *position = 0 and entry = NULL; the map must not change
 * meanwhile. */
struct map_entry *map_next(const struct map *map, struct map_entry *entry, size_t *position);

#define MAP_EACH(entry, map)                                                                       \
    for (size_t entry##_position = 0, entry##_once = 1; entry##_once; entry##_once = 0)            \
        for (struct map_entry *entry = map_next((map), NULL, &entry##_position); entry != NULL;    \
             entry = map_next((map), entry, &entry##_position))

static inline struct slice map_key(const struct map_entry *entry)
{
    return slice_of(entry->key, entry->key_size);
}

struct map_walk {
    size_t position;
    struct map_entry *entry;
    bool has_ended;
};

/* Like MAP_EACH(), but declares `item` as a pointer to each value, which has the `type`. */
#define MAP_VALUES(type, item, map)                                                                \
    for (struct map_walk item##_at = {0}; !item##_at.has_ended; item##_at.has_ended = true)        \
        for (type * item;                                                                          \
             (item##_at.entry = map_next(map, item##_at.entry, &item##_at.position)) &&            \
             (item = item##_at.entry->value, true);)

#endif
