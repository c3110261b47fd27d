/* Encodes and decodes the messages about buckets; see buckets.h. */
#include "mirror/format/buckets.h"

#include "base/hash.h"
#include "client/msgpack_readers.h"
#include "wire/pack.h"

#include <stdlib.h>

enum { KEYS_PER_SLOT = 8 };

void bucket_list_append(struct buf *out, uint32_t entry, struct slice settings)
{
    pack_u64(out, entry);
    pack_bytes(out, settings);
}

bool bucket_list_decode(struct slice bytes, struct bucket_list *ret)
{
    *ret = (struct bucket_list){0};
    if (bytes.size == 0)
        return true;
    ret->encoded = blob_copy(bytes);
    struct cursor cursor = cursor_of(blob_slice(ret->encoded));
    while (cursor_has_more(&cursor)) {
        if ((ret->count & (ret->count - 1)) == 0)
            ret->items = base_realloc(ret->items, (2 * ret->count + 1) * sizeof *ret->items);
        struct listed_bucket *bucket = &ret->items[ret->count++];
        bucket->entry = take_u32(&cursor);
        if (!bucket_settings_decode(take_bytes(&cursor), &bucket->settings) ||
            (ret->count > 1 && bucket->entry <= bucket[-1].entry))
            return false;
    }
    return !cursor.bad;
}

bool bucket_list_take_paths(struct bucket_list *list, struct slice bytes)
{
    size_t at = 0;
    assert(list->paths == NULL);
    list->paths = blob_copy(bytes);
    for (size_t i = 0; i < list->count; i++) {
        if (at == bytes.size || memchr(bytes.data + at, '\0', bytes.size - at) == NULL)
            return false;
        list->items[i].path = (const char *)list->paths->data + at;
        at += strlen(list->items[i].path) + 1;
    }
    return at == bytes.size;
}

void bucket_list_free(struct bucket_list *list)
{
    blob_unref(&list->paths);
    free(list->items);
    blob_unref(&list->encoded);
    *list = (struct bucket_list){0};
}

size_t bucket_slot_count(size_t key_count)
{
    return min_size(key_count / KEYS_PER_SLOT + 1, BUCKET_SLOTS_MAX);
}

size_t bucket_slot_of(struct slice key, size_t slot_count)
{
    return (size_t)(hash64(key) % slot_count);
}

size_t bucket_slots_in(uint64_t size)
{
    uint64_t count = size / sizeof(uint64_t);
    return size % sizeof(uint64_t) == 0 && count <= BUCKET_SLOTS_MAX ? (size_t)count : 0;
}

bool key_batch_decode(struct slice bytes, struct key_batch *ret)
{
    struct cursor cursor = cursor_of(bytes.size > 0 ? bytes : slice_str(""));
    ret->count = 0;
    while (cursor_has_more(&cursor))
        if (ret->count == BUCKET_BATCH_KEYS_MAX ||
            !saved_key_decode(&cursor, &ret->keys[ret->count++]))
            return false;
    return true;
}

void key_batch_clear(struct key_batch *batch)
{
    while (batch->count > 0)
        saved_key_free(&batch->keys[--batch->count]);
}

void wanted_version_append(struct buf *out, struct wanted_version wanted)
{
    pack_u64(out, wanted.key);
    pack_u64(out, wanted.version);
}

bool wanted_version_take(struct cursor *cursor, const struct key_batch *batch,
                         struct wanted_version *ret)
{
    ret->key = take_u32(cursor);
    ret->version = take_u32(cursor);
    return !cursor->bad && ret->key < batch->count && ret->version < batch->keys[ret->key].count &&
           !batch->keys[ret->key].versions[ret->version].version.is_marker;
}
