/* Sums the sizes for `toystore du --physical`; see du_sums.h. A line is identified by the hash of
 * its name. The items are sorted by id and line, which finds the repeated ones; the others by line;
 * and the lines by size and name. */
#include "cli/cmd/du_sums.h"

struct item_key {
    struct hash128 id, line;
};

/* The key of a line's name. Its sizes are under the hash alone, and so come first. */
struct name_key {
    struct hash128 line;
    uint8_t follows_sizes;
};

void du_sums_init(struct du_sums *sums)
{
    *sums = (struct du_sums){0};
    temporary_file_init(&sums->file, NULL);
    scratch_init(&sums->scratch, SCRATCH_BUFFER_SIZE);
    sums->scratch.file = &sums->file.file;
    sorter_init(&sums->items, &sums->scratch);
    sorter_init(&sums->lines, &sums->scratch);
    sorter_init(&sums->ranking, &sums->scratch);
}

void du_sums_free(struct du_sums *sums)
{
    sorter_clear(&sums->items);
    sorter_clear(&sums->lines);
    sorter_clear(&sums->ranking);
    scratch_free(&sums->scratch);
    temporary_file_close(&sums->file);
}

void du_sums_add_line(struct du_sums *sums, struct slice name)
{
    struct name_key key = {.line = hash128(name)};
    SORTER_ADD(&sums->lines, BYTES_OF(key), name);
}

void du_sums_add(struct du_sums *sums, struct slice name, struct slice id, struct du_sizes sizes)
{
    struct item_key key = {hash128(id), hash128(name)};
    SORTER_ADD(&sums->items, BYTES_OF(key), BYTES_OF(sizes));
}

static void add_sizes(struct du_sizes *to, struct slice value)
{
    struct du_sizes sizes;
    sorter_value_take(value, &sizes, sizeof sizes);
    to->logical += sizes.logical;
    to->physical += sizes.physical;
}

static void count_items(struct du_sums *sums)
{
    struct sorter_record record;
    struct item_key key, last = {0};
    sorter_seal(&sums->items);
    while (sorter_next(&sums->items, &record)) {
        sorter_value_take(record.key, &key, sizeof key);
        if (!slice_equal(BYTES_OF(key.id), BYTES_OF(last.id)))
            add_sizes(&sums->total, record.value);
        if (!slice_equal(BYTES_OF(key), BYTES_OF(last)))
            SORTER_ADD(&sums->lines, BYTES_OF(key.line), record.value);
        last = key;
    }
    sorter_clear(&sums->items);
}

static void rank_line(struct du_sums *sums, struct slice name, struct du_sizes sizes)
{
    uint8_t order[sizeof(uint64_t)];
    struct buf key = {0};
    buf_append(&key, sorter_key_of_u64(order, ~sizes.physical).data, sizeof order);
    buf_append(&key, name.data, name.size);
    SORTER_ADD(&sums->ranking, buf_slice(&key), BYTES_OF(sizes));
    buf_free(&key);
}

void du_sums_finish(struct du_sums *sums)
{
    struct sorter_record record;
    struct hash128 line, last = {0};
    struct du_sizes sizes = {0};
    count_items(sums);
    sorter_seal(&sums->lines);
    while (sorter_next(&sums->lines, &record)) {
        bool is_name = sorter_value_take(record.key, &line, sizeof line).size > 0;
        if (!slice_equal(BYTES_OF(line), BYTES_OF(last)))
            sizes = (struct du_sizes){0};
        last = line;
        if (is_name)
            rank_line(sums, record.value, sizes);
        else
            add_sizes(&sizes, record.value);
    }
    sorter_clear(&sums->lines);
    sorter_seal(&sums->ranking);
}

bool du_sums_next(struct du_sums *sums, struct slice *ret_name, struct du_sizes *ret_sizes)
{
    struct sorter_record record;
    uint64_t order;
    if (!sorter_next(&sums->ranking, &record))
        return false;
    *ret_name = sorter_value_take(record.key, &order, sizeof order);
    sorter_value_take(record.value, ret_sizes, sizeof *ret_sizes);
    return true;
}
