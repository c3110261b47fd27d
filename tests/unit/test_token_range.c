/* Splitting a bucket finds every difference, however the keys are spread and wherever the scans are
 * cut off. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/replica/token_range.h"

#include <stdlib.h>

enum { KEYS_MAX = 3000, SEEDS = 200 };

/* `digests[side]` is 0 if that replica lacks the key. */
static struct key {
    uint64_t position;
    uint64_t digests[2];
    unsigned listed;
    struct hash128 token, values[2];
} keys[KEYS_MAX];
static size_t key_count;

static void make_keys(struct prng *prng, uint64_t first, uint64_t gap_max, unsigned differences)
{
    key_count = prng_below(prng, KEYS_MAX);
    for (size_t i = 0; i < key_count; i++) {
        uint64_t digest = prng_next(prng) | 1;
        struct key *key = &keys[i];
        *key = (struct key){.position = first += prng_below(prng, gap_max),
                            .digests = {digest, digest}};
        if (prng_below(prng, key_count) < differences)
            key->digests[prng_below(prng, 2)] = prng_chance(prng, 1, 2) ? 0 : prng_next(prng) | 1;
        for (size_t at = 0; at < sizeof key->position; at++)
            key->token.bytes[at] = (uint8_t)(key->position >> (56 - 8 * at));
        for (unsigned side = 0; side < 2; side++)
            memcpy(key->values[side].bytes, &key->digests[side], sizeof digest);
    }
}

static bool is_within(const struct key *key, const struct token_range *range)
{
    return range->first <= key->position && key->position <= range->last;
}

static void digest_side(const struct token_range *range, unsigned side, size_t limit,
                        struct range_digests *ret)
{
    static struct scan_pair pairs[KEYS_MAX];
    struct core_event scan = {.pairs = pairs};
    for (size_t i = 0; i < key_count && !scan.more; i++) {
        if (!is_within(&keys[i], range) || keys[i].digests[side] == 0)
            continue;
        scan.more = scan.pair_count == limit;
        if (!scan.more)
            pairs[scan.pair_count++] =
                (struct scan_pair){slice_of(&keys[i].token, sizeof keys[i].token),
                                   slice_of(&keys[i].values[side], sizeof(struct hash128))};
    }
    range_digest(range, &scan, ret);
}

/* Returns the number of keys that a comparison would list. */
static size_t compare(struct token_range bucket, size_t scan_limit)
{
    struct range_stack stack = {0};
    size_t listed = 0;
    range_push(&stack, bucket);
    while (stack.count > 0) {
        struct token_range range = stack.ranges[--stack.count];
        struct range_digests ours, theirs;
        assert_true(bucket.first <= range.first && range.first <= range.last &&
                    range.last <= bucket.last);
        if (range.is_split) {
            digest_side(&range, 0, scan_limit, &ours);
            digest_side(&range, 1, scan_limit, &theirs);
            range_push_differences(
                &stack, &range, &ours,
                slice_of(theirs.of_part, (size_t)theirs.count * RANGE_DIGEST_SIZE));
            continue;
        }
        for (size_t i = 0; i < key_count; i++) {
            keys[i].listed += is_within(&keys[i], &range);
            listed += is_within(&keys[i], &range);
        }
    }
    free(stack.ranges);
    return listed;
}

static void every_difference_is_listed_once(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct prng prng;
        prng_seed(&prng, seed);
        uint64_t first = prng_next(&prng) >> 2, gap_max = 1ULL << prng_below(&prng, 46);
        make_keys(&prng, first, gap_max, 1U << prng_below(&prng, 12));
        compare((struct token_range){.first = first,
                                     .last = first +
                                             ((uint64_t)KEYS_MAX << prng_below(&prng, 4)) * gap_max,
                                     .is_split = true},
                seed % 2 == 0 ? KEYS_MAX : 50 + prng_below(&prng, 500));
        for (size_t i = 0; i < key_count; i++)
            assert_in_range(keys[i].listed, keys[i].digests[0] != keys[i].digests[1], 1);
    }
}

static void one_difference_lists_a_few_keys(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS / 10; seed++) {
        struct prng prng;
        prng_seed(&prng, seed);
        make_keys(&prng, 0, 1ULL << 40, 0);
        keys[key_count / 2].digests[1] = 0;
        struct token_range bucket = {.last = (uint64_t)KEYS_MAX << 40, .is_split = true};
        assert_in_range(compare(bucket, KEYS_MAX), 1, RANGE_LIST_KEYS);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_difference_is_listed_once),
                                       cmocka_unit_test(one_difference_lists_a_few_keys)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
