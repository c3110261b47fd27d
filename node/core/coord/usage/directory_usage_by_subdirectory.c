/* directory_usage_by_subdirectory: adds up the total of a usage count and each *line* (a
 * subdirectory of the top directory), and encodes the result with the largest lines.
 *
 * Amounts collect in a small cache, and go to a sorter when another line needs their slot. The
 * sorter's key is the number of the line. A line's first record has its name. */
#include "core/coord/usage/directory_usage_totals.h"

#include <stdlib.h>

struct line {
    struct blob *name;
    struct sum_amount amount;
};

/* The largest lines so far, among as many others. */
struct ranking {
    struct line *lines;
    size_t count;
};

static void amount_add(struct sum_amount *to, struct sum_amount amount)
{
    to->bytes += amount.bytes;
    to->files += amount.files;
    to->directories += amount.directories;
}

uint32_t census_new_line(struct census *census, struct slice name)
{
    uint8_t key[sizeof(uint64_t)];
    census->line_count++;
    if (census->lines_wanted == 0)
        return 0;
    SORTER_ADD(&census->lines, sorter_key_of_u64(key, census->line_count), name);
    return census->line_count;
}

static void evict(struct census *census, struct cached_line *cached)
{
    uint8_t key[sizeof(uint64_t)];
    if (cached->line != 0)
        SORTER_ADD(&census->lines, sorter_key_of_u64(key, cached->line), BYTES_OF(cached->amount));
    *cached = (struct cached_line){0};
}

void census_count(struct census *census, uint32_t line, struct sum_amount amount)
{
    amount_add(&census->total, amount);
    if (line == 0)
        return;
    if (census->cached_lines == NULL)
        census->cached_lines = base_alloc(CENSUS_CACHED_LINES * sizeof *census->cached_lines);
    struct cached_line *cached = &census->cached_lines[line % CENSUS_CACHED_LINES];
    if (cached->line != line)
        evict(census, cached);
    cached->line = line;
    amount_add(&cached->amount, amount);
}

/* ---- the result ---- */

static int line_compare(const void *a, const void *b)
{
    const struct line *one = a, *other = b;
    int order = compare_u64(other->amount.bytes, one->amount.bytes);
    return order ? order : slice_compare(blob_slice(one->name), blob_slice(other->name));
}

static void keep_largest(struct ranking *ranking, size_t wanted)
{
    qsort(ranking->lines, ranking->count, sizeof *ranking->lines, line_compare);
    while (ranking->count > wanted)
        blob_unref(&ranking->lines[--ranking->count].name);
}

static void rank_lines(struct census *census, struct ranking *ranking)
{
    struct sorter_record record;
    uint64_t number = 0;
    for (size_t i = 0; census->cached_lines != NULL && i < CENSUS_CACHED_LINES; i++)
        evict(census, &census->cached_lines[i]);
    sorter_seal(&census->lines);
    while (sorter_next(&census->lines, &record)) {
        if (sorter_key_to_u64(record.key.data) == number) {
            struct sum_amount amount;
            sorter_value_take(record.value, &amount, sizeof amount);
            amount_add(&ranking->lines[ranking->count - 1].amount, amount);
            continue;
        }
        number = sorter_key_to_u64(record.key.data);
        if (ranking->count == 2 * census->lines_wanted)
            keep_largest(ranking, census->lines_wanted);
        ranking->lines[ranking->count++] = (struct line){.name = blob_copy(record.value)};
    }
    keep_largest(ranking, census->lines_wanted);
}

void census_encode_result(struct census *census)
{
    size_t capacity = min_size(2 * census->lines_wanted, census->line_count) + 1;
    struct ranking ranking = {.lines = base_alloc(capacity * sizeof *ranking.lines)};
    struct buf lines = {0};
    rank_lines(census, &ranking);
    for (size_t i = 0; i < ranking.count; i++) {
        struct line *line = &ranking.lines[i];
        uint64_t below = max_u64(line->amount.directories, 1) - 1; /* without the line's own */
        sums_line_encode(&lines, &(struct sums_line){.name = blob_slice(line->name),
                                                     .bytes = line->amount.bytes,
                                                     .files = line->amount.files,
                                                     .directories = below});
        blob_unref(&line->name);
    }
    sums_encode(&census->result,
                &(struct sums){.bytes = census->total.bytes,
                               .files = census->total.files,
                               .directories = census->total.directories,
                               .lines = {(uint32_t)ranking.count, buf_slice(&lines)},
                               .more = census->line_count - ranking.count});
    buf_free(&lines);
    free(ranking.lines);
}
