/* Reed-Solomon encoding and decoding of chunks; see reed_solomon_shards.h. */
#include "rules/reed_solomon_shards.h"

#include "base/bulk_buffer.h"
#include "base/byte_order.h"
#include "rules/chunk.h"

#include <isa-l/erasure_code.h>

enum {
    SHARD_HEAD = 9,
    ROW_PART = 1024, /* bytes of each full row in a shard */
    TABLE_BYTES = 32 /* bytes of table that ISA-L needs for each coefficient */
};

static size_t part_size(uint64_t value_size, unsigned k)
{
    return (value_size + k - 1) / k;
}

size_t shard_size(uint64_t value_size, unsigned k)
{
    return SHARD_HEAD + part_size(value_size, k);
}

static uint64_t checksum_of(struct slice shard)
{
    return bulk_checksum(slice_of(shard.data + SHARD_HEAD, shard.size - SHARD_HEAD), shard.data[0]);
}

static void powers_of(uint8_t point, unsigned k, uint8_t *ret_row)
{
    for (unsigned i = 0; i < k; i++)
        ret_row[i] = i == 0 ? 1 : gf_mul(ret_row[i - 1], point);
}

/* ISA-L does not write to its sources, but takes them without const. */
static uint8_t *as_source(const uint8_t *bytes)
{
    return (uint8_t *)(uintptr_t)bytes; /* NOLINT(performance-no-int-to-ptr) */
}

/* Appends a shard whose data the caller fills in before it calls shard_seal(). */
static uint8_t *shard_begin(struct buf *out, uint8_t point, size_t data_size)
{
    buf_reserve(out, SHARD_HEAD + data_size);
    uint8_t *shard = out->blob->data + out->size;
    out->size += SHARD_HEAD + data_size;
    shard[0] = point;
    return shard;
}

static void shard_seal(uint8_t *shard, size_t data_size)
{
    uint64_t checksum = checksum_of(slice_of(shard, SHARD_HEAD + data_size));
    store_le(shard + 1, checksum, sizeof checksum);
}

void shard_encode(struct buf *out, struct slice value, unsigned k, uint8_t point)
{
    uint8_t powers[STRIPE_MAX];
    uint8_t tables[STRIPE_MAX * TABLE_BYTES];
    uint8_t padded[STRIPE_MAX * ROW_PART] = {0};
    uint8_t *parts[STRIPE_MAX];
    assert(k <= STRIPE_MAX);
    size_t size = part_size(value.size, k);
    uint8_t *shard = shard_begin(out, point, size);
    powers_of(point, k, powers);
    ec_init_tables((int)k, 1, powers, tables);
    for (size_t at = 0; at < size; at += ROW_PART) {
        size_t part = min_size(ROW_PART, size - at);
        size_t left = value.size - at * k;
        uint8_t *row = as_source(value.data + at * k);
        uint8_t *data = shard + SHARD_HEAD + at;
        if (left < part * k)
            row = memcpy(padded, row, left);
        for (size_t i = 0; i < k; i++)
            parts[i] = row + i * part;
        ec_encode_data((int)part, (int)k, 1, tables, parts, &data);
    }
    shard_seal(shard, size);
}

struct shard_rows shard_rows_of(const struct record *head, uint64_t offset, uint64_t size)
{
    unsigned k = head->chunk.stripe;
    uint64_t row_size = (uint64_t)k * ROW_PART;
    uint64_t first = offset / row_size * row_size;
    uint64_t end =
        min_u64((offset + size + row_size - 1) / row_size * row_size, head->chunk.body_size);
    return (struct shard_rows){.value_offset = first,
                               .value_size = end - first,
                               .shard_offset = SHARD_HEAD + first / k,
                               .shard_size = part_size(end - first, k)};
}

void shard_wrap(struct buf *out, uint8_t point, struct slice data)
{
    uint8_t *shard = shard_begin(out, point, data.size);
    memcpy(shard + SHARD_HEAD, data.data, data.size);
    shard_seal(shard, data.size);
}

bool shard_is_intact(const struct record *head, struct slice shard)
{
    if (head->chunk.stripe == 0 ||
        shard.size != shard_size(head->chunk.body_size, head->chunk.stripe))
        return false;
    return load_le(shard.data + 1, 8) == checksum_of(shard);
}

bool shard_set_add(struct shard_set *set, const struct record *head, struct slice shard,
                   struct blob *in)
{
    bool useful = set->count < head->chunk.stripe && shard_is_intact(head, shard);
    for (unsigned i = 0; useful && i < set->count; i++)
        useful = set->shards[i].data[0] != shard.data[0] && set->shards[i].size == shard.size;
    if (useful) {
        set->shards[set->count] = shard;
        set->in[set->count++] = blob_ref(in);
    }
    return useful && set->count == head->chunk.stripe;
}

struct blob *shard_set_combine(const struct shard_set *set, const struct record *head)
{
    unsigned k = head->chunk.stripe;
    size_t size = part_size(head->chunk.body_size, k);
    uint8_t matrix[STRIPE_MAX * STRIPE_MAX];
    uint8_t inverse[STRIPE_MAX * STRIPE_MAX];
    uint8_t tables[STRIPE_MAX * STRIPE_MAX * TABLE_BYTES];
    uint8_t *sources[STRIPE_MAX];
    uint8_t *parts[STRIPE_MAX];
    assert(set->count == k);
    struct blob *value = bulk_new(k * size);
    for (size_t i = 0; i < k; i++)
        powers_of(set->shards[i].data[0], k, matrix + i * k);
    int singular = gf_invert_matrix(matrix, inverse, (int)k);
    assert(singular == 0); /* a Vandermonde matrix of different points */
    ec_init_tables((int)k, (int)k, inverse, tables);
    for (size_t at = 0; at < size; at += ROW_PART) {
        size_t part = min_size(ROW_PART, size - at);
        for (size_t i = 0; i < k; i++) {
            sources[i] = as_source(set->shards[i].data + SHARD_HEAD + at);
            parts[i] = value->data + at * k + i * part;
        }
        ec_encode_data((int)part, (int)k, (int)k, tables, sources, parts);
    }
    value->size = head->chunk.body_size;
    return value;
}

struct blob *shard_set_decode(const struct shard_set *set, const struct record *head)
{
    struct blob *value = shard_set_combine(set, head);
    if (!chunk_body_fits(head, blob_slice(value)))
        blob_unref(&value);
    return value;
}

void shard_set_clear(struct shard_set *set)
{
    while (set->count > 0)
        blob_unref(&set->in[--set->count]);
}
