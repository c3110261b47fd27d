/* The list of lost chunks, pages and records; see lost_data_id_list.h. An id is the part of the
 * key's token that decides its partition. Its lowest bit says whether the key is that of a coded
 * chunk. */
#include "rules/lost_data_id_list.h"

#include "base/byte_order.h"
#include "rules/key.h"
#include "rules/layout.h"

#include <stdlib.h>

uint64_t lost_parts_at(struct slice list, size_t index)
{
    assert(index < lost_parts_count(list));
    return load_be(list.data + index * LOST_PART_SIZE, LOST_PART_SIZE);
}

uint64_t lost_part_of_token(const struct hash128 *token)
{
    bool is_coded = token_is_coded(token);
    struct slice high =
        slice_of(token->bytes + (is_coded ? CODED_TOKEN_PREFIX : 0), LOST_PART_SIZE);
    return (lost_parts_at(high, 0) & ~UINT64_C(1)) | is_coded;
}

uint64_t lost_part_id(struct slice key)
{
    struct hash128 token = key_token(key);
    return lost_part_of_token(&token);
}

uint32_t lost_part_partition(uint64_t id, uint32_t ring_size)
{
    struct hash128 token;
    memset(token.bytes, 0xff, sizeof token.bytes);
    store_be(token.bytes + (id & 1 ? CODED_TOKEN_PREFIX : 0), id, LOST_PART_SIZE);
    return partition_of(&token, ring_size);
}

void lost_parts_append(struct buf *list, uint64_t id)
{
    append_be(list, id, LOST_PART_SIZE);
}

static int compare_parts(const void *a, const void *b)
{
    return memcmp(a, b, LOST_PART_SIZE);
}

void lost_parts_sort(struct buf *list)
{
    size_t count = lost_parts_count(buf_slice(list));
    if (count == 0)
        return;
    uint8_t *parts = base_copy(buf_slice(list).data, count * LOST_PART_SIZE);
    qsort(parts, count, LOST_PART_SIZE, compare_parts);
    list->size = 0;
    for (const uint8_t *part = parts; part < parts + count * LOST_PART_SIZE; part += LOST_PART_SIZE)
        if (part == parts || compare_parts(part - LOST_PART_SIZE, part) != 0)
            buf_append(list, part, LOST_PART_SIZE);
    free(parts);
}

bool lost_parts_have(struct slice list, uint64_t id)
{
    uint8_t bytes[LOST_PART_SIZE];
    store_be(bytes, id, LOST_PART_SIZE);
    return lost_parts_count(list) > 0 &&
           bsearch(bytes, list.data, lost_parts_count(list), LOST_PART_SIZE, compare_parts) != NULL;
}
