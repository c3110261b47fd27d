/* A map of paths on disk; see scratch_path_map.h. */
#include "backup/scratch_path_map.h"

#include "client/spill_file.h"
#include "tree/paths.h"

/* The header of a record in the log. The path with its NUL and the value follow. */
struct change {
    uint32_t key_size, value_size, is_removal;
};

static const uint64_t removed = UINT64_MAX; /* in the table, in place of an offset */

static const char *text_of(const struct buf *key)
{
    return (const char *)key->blob->data;
}

/* Copies `path` to map->key. Returns false if it sorts after every path that was ever added. */
static bool set_key(struct path_map *map, struct slice path)
{
    map->key.size = 0;
    buf_append(&map->key, path.data, path.size);
    buf_append(&map->key, "", 1);
    return map->greatest.size > 0 && path_compare(text_of(&map->key), text_of(&map->greatest)) <= 0;
}

static void append_change(struct path_map *map, struct slice value, bool is_removal)
{
    struct change change = {(uint32_t)map->key.size, (uint32_t)value.size, is_removal};
    scratch_append(spill_space(), &map->log, &change, sizeof change);
    scratch_append(spill_space(), &map->log, text_of(&map->key), map->key.size);
    scratch_append(spill_space(), &map->log, value.data, value.size);
}

/* Reads the change at *at, with its key and value into map->record, and advances *at. Returns false
 * at the end of the log. */
static bool read_change(struct path_map *map, uint64_t *at, struct change *ret)
{
    struct scratch *space = spill_space();
    if (*at >= map->log.size)
        return false;
    scratch_read(space, &map->log, *at, ret, sizeof *ret);
    scratch_read_buf(space, &map->log, *at + sizeof *ret, (size_t)ret->key_size + ret->value_size,
                     &map->record);
    *at += sizeof *ret + map->record.size;
    return space->error == 0;
}

static struct slice value_of(const struct path_map *map, const struct change *change)
{
    return slice_of(map->record.blob->data + change->key_size, change->value_size);
}

/* Returns the offset of the last change of map->key, or `removed`. */
static uint64_t look_up(struct path_map *map)
{
    struct change change;
    struct slice found;
    uint64_t at = map->indexed;
    map->table.scratch = spill_space();
    for (; read_change(map, &map->indexed, &change); at = map->indexed)
        scratch_map_put(&map->table, slice_of(text_of(&map->record), change.key_size),
                        change.is_removal ? BYTES_OF(removed) : BYTES_OF(at));
    if (!scratch_map_get(&map->table, buf_slice(&map->key), &found))
        return removed;
    sorter_value_take(found, &at, sizeof at);
    return at;
}

void path_map_put(struct path_map *map, struct slice path, struct slice value)
{
    if (!set_key(map, path)) {
        map->greatest.size = 0;
        buf_append(&map->greatest, text_of(&map->key), map->key.size);
    }
    append_change(map, value, false);
}

void path_map_remove(struct path_map *map, const char *path)
{
    if (set_key(map, slice_str(path)) && (map->indexed < map->log.size || look_up(map) != removed))
        append_change(map, slice_str(""), true);
}

bool path_map_get(struct path_map *map, struct slice path, struct slice *ret)
{
    struct change change;
    uint64_t at = set_key(map, path) ? look_up(map) : removed;
    if (at == removed || ret == NULL)
        return at != removed;
    if (!read_change(map, &at, &change))
        return false;
    *ret = value_of(map, &change);
    return true;
}

bool path_map_read(struct path_map *map, struct slice path, void *ret, size_t size)
{
    struct slice value;
    bool is_found = path_map_get(map, path, &value);
    if (is_found)
        sorter_value_take(value, ret, size);
    return is_found;
}

void path_map_sort(struct path_map *map, enum path_order order, struct path_sorter *ret)
{
    struct change change;
    path_sorter_init(ret, spill_space(), order);
    for (uint64_t at = 0; read_change(map, &at, &change);) {
        if (change.is_removal)
            path_sorter_remove(ret, slice_str(text_of(&map->record)));
        else
            path_sorter_put(ret, slice_str(text_of(&map->record)), value_of(map, &change));
    }
}

uint64_t path_map_count(struct path_map *map)
{
    struct path_sorter paths;
    uint64_t count = 0;
    path_map_sort(map, PATHS_PARENTS_FIRST, &paths);
    while (path_sorter_next(&paths))
        count++;
    path_sorter_clear(&paths);
    return count;
}

void path_map_free(struct path_map *map)
{
    map->table.scratch = spill_space();
    scratch_map_free(&map->table);
    scratch_array_free(spill_space(), &map->log);
    buf_free(&map->greatest);
    buf_free(&map->key);
    buf_free(&map->record);
    *map = (struct path_map){0};
}
