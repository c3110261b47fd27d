/* scratch_map: a hash table of byte strings in a scratch space (scratch_file.h), so that it takes a
 * fixed amount of memory. Beyond the cache, each access costs a read of the file: to look up every
 * record of a large set, sort both sides instead (external_sorter.h).
 *
 * After an error of the space, the map seems empty. Check that error before using a result. */
#ifndef TOYSTORE_SCRATCH_MAP_H
#define TOYSTORE_SCRATCH_MAP_H

#include "base/scratch_file.h"

/* A hash table that spills to a temporary file. Zero it, and then set `scratch`. */
struct scratch_map {
    struct scratch *scratch;
    struct scratch_array slots, records;
    uint64_t count;
    struct buf found; /* the record that was read last */
};

/* Returns true if `key` has a value. *ret, unless NULL, is that value until the map is used again.
 * It is not aligned. */
bool scratch_map_get(struct scratch_map *map, struct slice key, struct slice *ret);
/* Sets the value of `key`, which is not empty. Neither may be borrowed from the map. The space of a
 * replaced value is reused only by one of equal size. */
void scratch_map_put(struct scratch_map *map, struct slice key, struct slice value);
/* Frees all entries. The map can be used again. */
void scratch_map_free(struct scratch_map *map);

#endif
