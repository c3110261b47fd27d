/* shards: see shards.h. */
#include "rules/shards.h"

#include "rules/chunk.h"

#include <isa-l/erasure_code.h>
#include <stdlib.h>

enum { SHARD_HEAD = 9, TABLE_BYTES = 32 /* that ISA-L needs for each coefficient */ };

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
    return hash64_seeded(slice_of(shard.data + SHARD_HEAD, shard.size - SHARD_HEAD), shard.data[0]);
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

void shard_encode(struct buf *out, struct slice value, unsigned k, uint8_t point)
{
    size_t size = part_size(value.size, k), whole = value.size / size;
    uint8_t row[STRIPE_MAX], tables[STRIPE_MAX * TABLE_BYTES], *parts[STRIPE_MAX];
    uint8_t *padded = base_alloc((k - whole) * size + 1);
    assert(k <= STRIPE_MAX);
    memcpy(padded, value.data + whole * size, value.size - whole * size);
    for (size_t i = 0; i < k; i++)
        parts[i] = i < whole ? as_source(value.data + i * size) : padded + (i - whole) * size;
    buf_reserve(out, SHARD_HEAD + size);
    uint8_t *shard = out->blob->data + out->size, *data = shard + SHARD_HEAD;
    out->size += SHARD_HEAD + size;
    powers_of(point, k, row);
    ec_init_tables((int)k, 1, row, tables);
    ec_encode_data((int)size, (int)k, 1, tables, parts, &data);
    free(padded);
    shard[0] = point;
    uint64_t checksum = checksum_of(slice_of(shard, SHARD_HEAD + size));
    for (size_t i = 0; i < sizeof checksum; i++)
        shard[1 + i] = (uint8_t)(checksum >> (8 * i));
}

bool shard_is_intact(const struct record *head, struct slice shard)
{
    uint64_t checksum = 0;
    if (head->chunk.stripe == 0 ||
        shard.size != shard_size(head->chunk.body_size, head->chunk.stripe))
        return false;
    for (size_t i = sizeof checksum; i-- > 0;)
        checksum = checksum << 8 | shard.data[1 + i];
    return checksum == checksum_of(shard);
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

struct blob *shard_set_decode(const struct shard_set *set, const struct record *head)
{
    unsigned k = head->chunk.stripe;
    size_t size = part_size(head->chunk.body_size, k);
    uint8_t matrix[STRIPE_MAX * STRIPE_MAX], inverse[STRIPE_MAX * STRIPE_MAX];
    uint8_t tables[STRIPE_MAX * STRIPE_MAX * TABLE_BYTES], *sources[STRIPE_MAX], *parts[STRIPE_MAX];
    assert(set->count == k);
    struct blob *value = blob_new(k * size);
    for (size_t i = 0; i < k; i++) {
        powers_of(set->shards[i].data[0], k, matrix + i * k);
        sources[i] = as_source(set->shards[i].data + SHARD_HEAD);
        parts[i] = value->data + i * size;
    }
    int singular = gf_invert_matrix(matrix, inverse, (int)k);
    assert(singular == 0); /* a Vandermonde matrix of different points */
    ec_init_tables((int)k, (int)k, inverse, tables);
    ec_encode_data((int)size, (int)k, (int)k, tables, sources, parts);
    value->size = head->chunk.body_size;
    if (!chunk_body_fits(head, blob_slice(value)))
        blob_unref(&value);
    return value;
}

void shard_set_clear(struct shard_set *set)
{
    while (set->count > 0)
        blob_unref(&set->in[--set->count]);
}
