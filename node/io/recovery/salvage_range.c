/* salvage_range: ranges of keys with bounds of a fixed size, and walks over them. */
#include "io/recovery/salvage_priv.h"

#include <ctype.h>
#include <stdlib.h>

struct bound bound_at_or_below(struct slice key)
{
    struct bound bound = {.size = (uint8_t)min_size(key.size, BOUND_SIZE_MAX)};
    if (bound.size > 0)
        memcpy(bound.bytes, key.data, bound.size);
    return bound;
}

struct key_range range_around(size_t family, struct slice first, struct slice last)
{
    struct key_range range = {(uint8_t)family, bound_at_or_below(first), bound_at_or_below(last)};
    while (last.size > BOUND_SIZE_MAX && range.last.size > 0 &&
           ++range.last.bytes[range.last.size - 1] == 0)
        range.last.size--;
    return range;
}

bool range_has(const struct key_range *range, struct slice key)
{
    return slice_compare(key, bound_slice(&range->first)) >= 0 &&
           (range->last.size == 0 || slice_compare(key, bound_slice(&range->last)) <= 0);
}

void range_walk_begin(struct range_walk *walk, struct rocks *rocks, const struct key_range *range,
                      struct slice from)
{
    *walk = (struct range_walk){.read = rocks_read_options_new()};
    memcpy(walk->first, range->first.bytes, range->first.size);
    memcpy(walk->end, range->last.bytes, range->last.size);
    rocksdb_readoptions_set_fill_cache(walk->read, 0);
    rocksdb_readoptions_set_iterate_lower_bound(walk->read, (const char *)walk->first,
                                                range->first.size);
    if (range->last.size > 0) /* with a zero byte, the next possible key */
        rocksdb_readoptions_set_iterate_upper_bound(walk->read, (const char *)walk->end,
                                                    range->last.size + 1U);
    walk->at = rocksdb_create_iterator_cf(rocks->db, walk->read, rocks->families[range->family]);
    if (slice_compare(from, bound_slice(&range->first)) <= 0)
        from = bound_slice(&range->first);
    rocksdb_iter_seek(walk->at, (const char *)from.data, from.size);
}

struct slice range_walk_key(const struct range_walk *walk)
{
    size_t size;
    const char *key = rocksdb_iter_key(walk->at, &size);
    return slice_of(key, size);
}

struct slice range_walk_value(const struct range_walk *walk)
{
    size_t size;
    const char *value = rocksdb_iter_value(walk->at, &size);
    return slice_of(value, size);
}

uint64_t salvage_table_named(const char *text)
{
    const char *end = NULL;
    for (const char *at = text; (at = strstr(at, ".sst")) != NULL; at++)
        end = at; /* the path of the database may have these letters, too */
    while (end != NULL && end > text && isdigit((unsigned char)end[-1]))
        end--;
    return end == NULL ? 0 : strtoull(end, NULL, 10);
}

bool range_walk_failed(const struct range_walk *walk, uint64_t *ret_table)
{
    char *text = NULL;
    rocksdb_iter_get_error(walk->at, &text);
    bool has_failed = text != NULL;
    if (ret_table != NULL)
        *ret_table = has_failed ? salvage_table_named(text) : 0;
    rocksdb_free(text);
    return has_failed;
}

void range_walk_end(struct range_walk *walk)
{
    rocksdb_iter_destroy(walk->at);
    rocksdb_readoptions_destroy(walk->read);
}
