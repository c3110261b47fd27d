/* scrub_key_progress: see scrub_key_progress.h. */
#include "core/repair/scrub_key_progress.h"

#include "wire/cursor.h"
#include "wire/pack.h"

void scrub_keys_clear(struct scrub_keys *keys)
{
    blob_unref(&keys->next);
    blob_unref(&keys->gap_from);
    blob_unref(&keys->gap_to);
    *keys = (struct scrub_keys){0};
}

void scrub_keys_advance(struct scrub_keys *keys, struct slice last, size_t count)
{
    struct buf next = {0};
    buf_append(&next, last.data, last.size);
    buf_append(&next, "", 1);
    blob_unref(&keys->next);
    keys->next = buf_take(&next);
    keys->count += count;
}

void scrub_keys_skip(struct scrub_keys *keys)
{
    struct slice prefix = blob_slice(keys->next);
    prefix.size -= prefix.size > 0;
    while (prefix.size > 0 && prefix.data[prefix.size - 1] == UINT8_MAX)
        prefix.size--;
    if (prefix.size == 0) {
        scrub_keys_clear(keys);
        return;
    }
    struct blob *behind = blob_copy(prefix);
    behind->data[prefix.size - 1]++;
    if (blob_slice(keys->gap_to).size == 0) {
        blob_unref(&keys->gap_from);
        keys->gap_from = blob_ref(keys->next);
    }
    blob_unref(&keys->gap_to);
    blob_unref(&keys->next);
    keys->gap_to = blob_ref(behind);
    keys->next = behind;
}

bool scrub_keys_cover(const struct scrub_keys *keys, struct slice key)
{
    return keys->state == SCRUB_KEYS_ENDED && (slice_compare(key, blob_slice(keys->gap_from)) < 0 ||
                                               slice_compare(key, blob_slice(keys->gap_to)) >= 0);
}

bool scrub_keys_cover_all(const struct scrub_keys *keys)
{
    return keys->state == SCRUB_KEYS_ENDED && blob_slice(keys->gap_to).size == 0;
}

void scrub_keys_encode(struct buf *out, const struct scrub_keys *keys)
{
    assert(keys->state != SCRUB_KEYS_NONE);
    pack_bool(out, keys->state == SCRUB_KEYS_ENDED);
    pack_u64(out, keys->count);
    pack_u64(out, keys->total);
    pack_bytes(out, blob_slice(keys->next));
    pack_bytes(out, blob_slice(keys->gap_from));
    pack_bytes(out, blob_slice(keys->gap_to));
}

void scrub_keys_decode(struct slice bytes, struct scrub_keys *keys)
{
    struct cursor in = cursor_of(bytes);
    struct slice next, gap_from, gap_to;
    uint64_t count, total;
    bool has_ended;
    scrub_keys_clear(keys);
    if (cursor_bool(&in, &has_ended) && cursor_u64(&in, &count) && cursor_u64(&in, &total) &&
        cursor_bytes(&in, &next) && cursor_bytes(&in, &gap_from) && cursor_bytes(&in, &gap_to))
        *keys = (struct scrub_keys){.state = has_ended ? SCRUB_KEYS_ENDED : SCRUB_KEYS_READING,
                                    .count = count,
                                    .total = total,
                                    .next = blob_copy(next),
                                    .gap_from = blob_copy(gap_from),
                                    .gap_to = blob_copy(gap_to)};
}
