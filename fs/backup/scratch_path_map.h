/* A map from paths to values in the scratch space of the process (client/spill_file.h), for paths
 * that come in the order of an archive, which may be any.
 *
 * Changes are appended to a log, and a hash table is brought up to date only for a lookup. A path
 * that sorts after all others needs neither, so an archive in name order costs few random reads.
 *
 * After an error of the space, the map seems empty. Check spill_has_failed() before acting on the
 * absence of a path. */
#ifndef TOYSTORE_FS_BACKUP_SCRATCH_PATH_MAP_H
#define TOYSTORE_FS_BACKUP_SCRATCH_PATH_MAP_H

#include "backup/path_sorter.h"
#include "base/scratch_map.h"

/* A zeroed map is empty. */
struct path_map {
    struct scratch_array log;
    struct scratch_map table; /* path and NUL -> offset in `log` of the path's last change */
    uint64_t indexed;         /* bytes of `log` that `table` reflects */
    struct buf greatest;      /* the greatest path so far by path_compare(), with its NUL */
    struct buf key, record;
};

/* Sets `path` to a copy of `value`, which must not point into this map. */
void path_map_put(struct path_map *map, struct slice path, struct slice value);
static inline void path_map_add(struct path_map *map, const char *path)
{
    path_map_put(map, slice_str(path), slice_str(""));
}
void path_map_remove(struct path_map *map, const char *path);

/* Returns true if the map has `path`. *ret, unless NULL, is its value until the map is used again.
 */
bool path_map_get(struct path_map *map, struct slice path, struct slice *ret);
/* Copies the first `size` bytes of the value of `path`. Returns false if the map lacks the path. */
bool path_map_read(struct path_map *map, struct slice path, void *ret, size_t size);
static inline bool path_map_has(struct path_map *map, const char *path)
{
    return path_map_get(map, slice_str(path), NULL);
}

/* Initializes the sorter *ret with the map's paths and values. The caller clears it. */
void path_map_sort(struct path_map *map, enum path_order order, struct path_sorter *ret);
uint64_t path_map_count(struct path_map *map); /* counts the paths, by sorting them */
/* Frees the map's contents, and leaves it empty and usable. */
void path_map_free(struct path_map *map);

#endif
