/* Joins a table with itself; see path_table_join.h. */
#include "backup/write/path_table_join.h"

#include "base/external_sorter.h"

/* Adds one side of the join to `files`, keyed by file, and returns true if that side has a row. The
 * value is the row's position for join->seeks, and empty for join->offers. */
static bool add_side(struct row_table *rows, const struct row_join *join, bool is_seeker,
                     struct sorter *files)
{
    bool has_any = false;
    for (struct row_cursor at = {.rows = rows}; row_cursor_next(&at);) {
        const struct stamp *stamp = (is_seeker ? join->seeks : join->offers)(at.row);
        uint8_t position[sizeof at.position];
        if (stamp == NULL)
            continue;
        uint64_t key[] = {stamp->inode, stamp->size, (uint64_t)stamp->mtime_ns};
        SORTER_ADD(files, join->compares_content ? BYTES_OF(key) : BYTES_OF(key[0]),
                   is_seeker ? sorter_key_of_u64(position, at.position) : slice_str(""));
        has_any = true;
    }
    return has_any;
}

/* Adds to `positions` each row of join->seeks whose file also has a row of join->offers. Those rows
 * were added to `files` first, so they sort first. */
static void find_matches(struct sorter *files, struct sorter *positions)
{
    struct buf offered = {0};
    sorter_seal(files);
    for (struct sorter_record record; sorter_next(files, &record);) {
        if (record.value.size == 0) {
            offered.size = 0;
            buf_append(&offered, record.key.data, record.key.size);
        } else if (slice_equal(record.key, buf_slice(&offered))) {
            sorter_add(positions, record.value, NULL, 0);
        }
    }
    buf_free(&offered);
}

void row_table_join(struct row_table *rows, const struct row_join *join)
{
    struct sorter files, positions;
    struct row_cursor at = {.rows = rows};
    sorter_init(&files, rows->scratch);
    sorter_init(&positions, rows->scratch);
    if (add_side(rows, join, false, &files) && add_side(rows, join, true, &files))
        find_matches(&files, &positions);
    sorter_clear(&files);
    sorter_seal(&positions);
    for (struct sorter_record match; sorter_peek(&positions, &match) && row_cursor_next(&at);) {
        if (at.position != sorter_key_to_u64(match.key.data))
            continue;
        sorter_pop(&positions);
        join->on_match(join->arg, &at);
    }
    row_cursor_end(&at);
    sorter_clear(&positions);
}
