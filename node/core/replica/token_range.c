/* token_range: see token_range.h. */
#include "core/replica/token_range.h"

#include "base/byte_order.h"
#include "core/replica/tree.h"
#include "core/replica/merkle_tree_state.h"

__extension__ typedef unsigned __int128 wide;

static uint64_t position_of(const struct hash128 *token)
{
    size_t offset = token_is_coded(token) ? CODED_TOKEN_PREFIX : 0;
    return load_be(token->bytes + offset, 8);
}

static struct hash128 first_token_at(uint64_t position, bool is_coded)
{
    struct hash128 token = {{0}};
    size_t offset = is_coded ? CODED_TOKEN_PREFIX : 0;
    memset(token.bytes, 0xff, offset);
    store_be(token.bytes + offset, position, 8);
    return token;
}

/* Returns the offset of piece `index` when `width` positions are cut into `count` pieces. */
static wide piece_offset(wide width, uint32_t index, uint32_t count)
{
    return (width * index + count - 1) / count;
}

struct token_range range_of_bucket(const struct core *core, uint32_t partition, uint32_t bucket)
{
    uint32_t partitions = core->trees->partitions, cells = partitions * TREE_BUCKETS;
    uint32_t cell = partition % partitions * TREE_BUCKETS + bucket;
    return (struct token_range){.partition = partition,
                                .bucket = bucket,
                                .first = (uint64_t)piece_offset((wide)1 << 64, cell, cells),
                                .last = (uint64_t)piece_offset((wide)1 << 64, cell + 1, cells) - 1};
}

static wide width_of(const struct token_range *range)
{
    return (wide)range->last - range->first + 1;
}

/* Returns the parts from `first` to before `end`, as one range. */
static struct token_range parts_of(const struct token_range *range, unsigned first, unsigned end)
{
    struct token_range parts = {.partition = range->partition, .bucket = range->bucket};
    parts.first = range->first + (uint64_t)piece_offset(width_of(range), first, RANGE_PARTS);
    parts.last = range->first + (uint64_t)piece_offset(width_of(range), end, RANGE_PARTS) - 1;
    return parts;
}

void range_scan(struct core *core, const struct token_range *range, const struct hash128 *after,
                size_t limit, struct resume resume)
{
    static const struct hash128 zero;
    bool is_coded = range->partition >= core->trees->partitions;
    struct hash128 first = first_token_at(range->first, is_coded);
    struct hash128 end = first_token_at(range->last + 1, is_coded);
    if (!is_coded && (range->last == UINT64_MAX || token_is_coded(&end)))
        end = first_token_at(0, true);
    struct slice from = slice_of(first.bytes, sizeof first.bytes);
    struct slice to = slice_of(end.bytes, is_coded && range->last == UINT64_MAX ? 0 : sizeof end);
    uint8_t next[sizeof after->bytes + 1] = {0};
    memcpy(next, after->bytes, sizeof after->bytes);
    if (memcmp(after, &zero, sizeof zero) != 0 && memcmp(after, &first, sizeof first) >= 0)
        from = slice_of(next, sizeof next);
    if (to.size > 0 && slice_compare(from, to) > 0)
        from = to;
    disk_scan(core, TOYSTORE_TOKENS, from, to, limit, resume);
}

/* ---- digests ---- */

void range_digest(const struct token_range *range, const struct core_event *scan,
                  struct range_digests *ret)
{
    unsigned part = 0;
    *ret = (struct range_digests){0};
    for (size_t i = 0; i < scan->pair_count; i++) {
        struct hash128 token, digest;
        struct slice key;
        if (scan->pairs[i].key.size != sizeof token.bytes ||
            !token_decode(scan->pairs[i].value, &digest, &key))
            continue;
        memcpy(token.bytes, scan->pairs[i].key.data, sizeof token.bytes);
        part =
            (unsigned)((wide)(position_of(&token) - range->first) * RANGE_PARTS / width_of(range));
        assert(part < RANGE_PARTS);
        ret->keys[part]++;
        for (size_t at = 0; at < sizeof digest.bytes; at++)
            ret->of_part[part][at % RANGE_DIGEST_SIZE] ^= digest.bytes[at];
    }
    ret->count = scan->more ? part : RANGE_PARTS;
}

void range_push(struct range_stack *stack, struct token_range range)
{
    ARRAY_RESERVE(stack->ranges, stack->count, stack->capacity, RANGE_PARTS);
    range.is_split = range.is_split && width_of(&range) >= RANGE_PARTS;
    stack->ranges[stack->count++] = range;
}

static uint64_t count_keys(const struct range_digests *ours, unsigned first, unsigned end)
{
    uint64_t keys = end > ours->count ? RANGE_ROWS_MAX : 0;
    for (unsigned i = first; i < end; i++)
        keys += ours->keys[i];
    return keys;
}

static void push_parts(struct range_stack *stack, const struct token_range *range, unsigned first,
                       unsigned end, bool is_split)
{
    struct token_range parts = parts_of(range, first, end);
    parts.is_split = is_split;
    range_push(stack, parts);
}

void range_push_differences(struct range_stack *stack, const struct token_range *range,
                            const struct range_digests *ours, struct slice theirs)
{
    static const uint8_t empty[RANGE_DIGEST_SIZE];
    unsigned known = (unsigned)min_size(ours->count, theirs.size / RANGE_DIGEST_SIZE);
    uint32_t listed = 0, split = 0;                    /* a bit for each part */
    for (unsigned i = 0; i < max_u64(known, 1); i++) { /* so that the rest is always smaller */
        const uint8_t *digest = i < known ? theirs.data + (size_t)i * RANGE_DIGEST_SIZE : NULL;
        if (digest != NULL && memcmp(digest, ours->of_part[i], RANGE_DIGEST_SIZE) == 0)
            continue;
        bool is_empty = digest != NULL && memcmp(digest, empty, sizeof empty) == 0;
        if (is_empty || count_keys(ours, i, i + 1) <= RANGE_LIST_KEYS)
            listed |= 1U << i;
        else
            split |= 1U << i;
    }
    /* One list of the whole range then takes fewer round trips, and hardly more bytes. */
    if (2 * __builtin_popcount(listed | split) >= RANGE_PARTS &&
        count_keys(ours, 0, RANGE_PARTS) <= TREE_ITEMS_MAX) {
        push_parts(stack, range, 0, RANGE_PARTS, false);
        return;
    }
    unsigned end = (unsigned)max_u64(known, 1);
    if (end < RANGE_PARTS)
        push_parts(stack, range, end, RANGE_PARTS,
                   count_keys(ours, end, RANGE_PARTS) > RANGE_LIST_KEYS);
    while (end > 0) {
        unsigned first = end - 1;
        while ((listed >> first & 1) != 0 && first > 0 && (listed >> (first - 1) & 1) != 0)
            first--;
        if (((listed | split) >> first & 1) != 0)
            push_parts(stack, range, first, end, (split >> first & 1) != 0);
        end = first;
    }
}
