/* garbage_estimate: see garbage_estimate.h. */
#include "io/store/garbage_estimate.h"

#include <stdlib.h>

#include "base/hash.h"

enum {
    VALUE_SIZE_MIN = 512, /* smaller values are ignored, since a tombstone is not much smaller */
    WORTH_BYTES = 1 << 20,
    /* Compact once 1/4 of the database is freed: at most four bytes rewritten per freed byte. */
    DATABASE_SHARE = 4,
    AVAILABLE_SHARE = 4,
    /* Free space, beyond the database's size, that lets a compaction wait. */
    PLENTY_BYTES = 1 << 30,
    ONGOING_BYTES = 64 << 10, /* bytes freed between two checks that show that deletions continue */
};

void garbage_note_read(struct garbage *garbage, struct slice key, size_t size)
{
    if (size < VALUE_SIZE_MIN)
        return;
    uint64_t hash = hash64(key);
    garbage->reads[hash % GARBAGE_READS].hash = (uint32_t)(hash >> 32);
    garbage->reads[hash % GARBAGE_READS].size = (uint32_t)size;
}

size_t garbage_take_read(struct garbage *garbage, struct slice key)
{
    uint64_t hash = hash64(key);
    if (garbage->reads[hash % GARBAGE_READS].hash != (uint32_t)(hash >> 32))
        return 0;
    size_t size = garbage->reads[hash % GARBAGE_READS].size;
    garbage->reads[hash % GARBAGE_READS].size = 0;
    return size;
}

static void halve_sample(struct garbage *garbage)
{
    for (size_t i = 0; i < garbage->key_count; i += 2) {
        blob_unref(&garbage->keys[i + 1]);
        garbage->keys[i / 2] = garbage->keys[i];
    }
    garbage->key_count /= 2;
    garbage->halvings++;
}

void garbage_note_write(struct garbage *garbage, struct slice key, size_t old_size, size_t new_size)
{
    /* Records that shrink and grow by turns free nothing. */
    if (old_size > 0 && new_size > old_size)
        garbage->freed_bytes -= min_u64(garbage->freed_bytes, new_size - old_size);
    if (old_size < VALUE_SIZE_MIN)
        return;
    garbage->replaced_bytes += old_size;
    garbage->freed_bytes += old_size - min_size(old_size, new_size);
    if (garbage->writes++ % (1ull << garbage->halvings) != 0)
        return;
    if (garbage->keys == NULL)
        garbage->keys = base_alloc(GARBAGE_KEYS_MAX * sizeof(struct blob *));
    if (garbage->key_count == GARBAGE_KEYS_MAX)
        halve_sample(garbage);
    garbage->keys[garbage->key_count++] = blob_copy(key);
}

/* Returns true if enough bytes were freed or overwritten to justify a compaction. Plain overwrites
 * count only when space is short: otherwise RocksDB's own compactions keep up. */
bool garbage_is_due(const struct garbage *garbage, uint64_t database_bytes, uint64_t available)
{
    return garbage->freed_bytes >= max_u64(WORTH_BYTES, database_bytes / DATABASE_SHARE) ||
           garbage->replaced_bytes >= max_u64(WORTH_BYTES, available / AVAILABLE_SHARE);
}

bool garbage_postpone(struct garbage *garbage, uint64_t database_bytes, uint64_t available,
                      uint64_t now_ms)
{
    bool ongoing = garbage->freed_bytes >= garbage->postponed_bytes + ONGOING_BYTES;
    if (garbage->postponed_bytes == 0)
        garbage->postponed_ms = now_ms;
    garbage->postponed_bytes = garbage->freed_bytes;
    return ongoing && available >= database_bytes + PLENTY_BYTES &&
           now_ms - garbage->postponed_ms < GARBAGE_POSTPONE_MS;
}

void garbage_clear(struct garbage *garbage)
{
    for (size_t i = 0; i < garbage->key_count; i++)
        blob_unref(&garbage->keys[i]);
    free(garbage->keys);
    memset(garbage, 0, offsetof(struct garbage, reads));
}
