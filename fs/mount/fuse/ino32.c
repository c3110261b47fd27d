/* Maps inode numbers and directory offsets to 32 bits, for -o inode32; see ino32.h. */
#include "mount/fuse/ino32.h"

#include <stdlib.h>

enum { SLOTS_FIRST = 1024, FIRST = 2 };

/* Returns the slot that holds `large`, or the free slot where it belongs. */
static size_t find(const struct ino32 *numbers, uint64_t large)
{
    size_t mask = numbers->slot_count - 1;
    size_t at = (size_t)((large * 0x9E3779B97F4A7C15u) >> 32) & mask;
    while (numbers->slots[at] != 0 && numbers->large[numbers->slots[at] - 1] != large)
        at = (at + 1) & mask;
    return at;
}

/* Doubles the table. At least half of the slots stay free. */
static void grow(struct ino32 *numbers)
{
    free(numbers->slots);
    numbers->slot_count = numbers->slot_count ? 2 * numbers->slot_count : SLOTS_FIRST;
    numbers->slots = base_alloc(numbers->slot_count * sizeof *numbers->slots);
    numbers->large = base_realloc(numbers->large, numbers->slot_count / 2 * sizeof *numbers->large);
    for (size_t i = 0; i < numbers->count; i++)
        numbers->slots[find(numbers, numbers->large[i])] = (uint32_t)i + 1;
}

uint64_t ino32_small(struct ino32 *numbers, uint64_t large)
{
    if (large < FIRST)
        return large;
    if (2 * numbers->count >= numbers->slot_count)
        grow(numbers);
    size_t at = find(numbers, large);
    if (numbers->slots[at] == 0) {
        numbers->large[numbers->count++] = large;
        numbers->slots[at] = (uint32_t)numbers->count;
    }
    return numbers->slots[at] - 1 + FIRST;
}

uint64_t ino32_large(const struct ino32 *numbers, uint64_t small)
{
    if (small < FIRST)
        return small;
    return small - FIRST < numbers->count ? numbers->large[small - FIRST] : UINT64_MAX;
}

void ino32_free(struct ino32 *numbers)
{
    free(numbers->large);
    free(numbers->slots);
    *numbers = (struct ino32){0};
}
