/* tombstone_scan_limit: see tombstone_scan_limit.h. */
#include "io/store/tombstone_scan_limit.h"

#include "base/buf.h"

enum { KEY_SIZE_MAX = 8192 }; /* longer than any row's key */

struct range {
    struct rocks *rocks;
    size_t family;
    struct slice from, to;
};

/* Returns the bytes from the start of the range up to `key`; UINT64_MAX beyond the range. */
static uint64_t bytes_before(const struct range *range, struct slice key)
{
    const char *start = (const char *)range->from.data;
    const char *end = (const char *)key.data;
    uint64_t bytes = 0;
    char *text = NULL;
    if (slice_compare(key, range->from) <= 0)
        return 0;
    if (slice_compare(key, range->to) > 0)
        return UINT64_MAX;
    rocksdb_approximate_sizes_cf(range->rocks->db, range->rocks->families[range->family], 1, &start,
                                 &range->from.size, &end, &key.size, &bytes, &text);
    rocksdb_free(text); /* the scan will meet the error too */
    return bytes;
}

/* Appends the highest byte with which `key` stays within the bound. */
static void append_best_byte(const struct range *range, struct buf *key)
{
    buf_append(key, "", 1);
    uint8_t *byte = &key->blob->data[key->size - 1];
    for (unsigned bit = 0x80; bit != 0; bit >>= 1) {
        *byte |= (uint8_t)bit;
        if (bytes_before(range, buf_slice(key)) > SCAN_BOUND_BYTES)
            *byte &= (uint8_t)~bit;
    }
}

struct blob *scan_bound_find(struct rocks *rocks, size_t family, struct slice from, struct slice to)
{
    const struct range range = {rocks, family, from, to};
    struct buf key = {0};
    if (bytes_before(&range, to) <= SCAN_BOUND_BYTES)
        return NULL;
    for (size_t i = 0; i < min_size(from.size, to.size) && from.data[i] == to.data[i]; i++)
        buf_append(&key, &from.data[i], 1);
    do
        append_best_byte(&range, &key);
    while (key.size < KEY_SIZE_MAX && bytes_before(&range, buf_slice(&key)) < SCAN_BOUND_BYTES / 2);
    while (key.size < SCAN_BOUND_KEY_MIN)
        buf_append(&key, "", 1);
    if (slice_compare(buf_slice(&key), from) > 0 && slice_compare(buf_slice(&key), to) < 0)
        return buf_take(&key);
    buf_free(&key);
    return NULL;
}
