/* The table of a backup; see path_table.h. */
#include "backup/write/path_table.h"

#include "tree/paths.h"

#include <stdlib.h>

/* A row as the table stores it. The rest of its path follows. */
struct record {
    struct row row;
    uint32_t shared_size; /* length of the prefix that the path shares with the previous one */
    uint32_t rest_size;
};

struct row_level {
    struct row row, stored;
    uint64_t position;
    size_t path_size;
};

void row_table_append(struct row_table *rows, const char *path, const struct row *row)
{
    struct slice last = buf_slice(&rows->last_path);
    size_t shared = 0;
    while (shared < last.size && last.data[shared] == (uint8_t)path[shared])
        shared++;
    struct record record = {*row, (uint32_t)shared, (uint32_t)strlen(path + shared)};
    scratch_append(rows->scratch, &rows->bytes, &record, sizeof record);
    scratch_append(rows->scratch, &rows->bytes, path + shared, record.rest_size);
    rows->last_path.size = shared;
    buf_append(&rows->last_path, path + shared, record.rest_size);
    rows->count++;
}

void row_table_store(struct row_table *rows, uint64_t position, const struct row *row)
{
    scratch_write(rows->scratch, &rows->bytes, position, row, sizeof *row);
}

void row_table_free(struct row_table *rows)
{
    scratch_array_free(rows->scratch, &rows->bytes);
    buf_free(&rows->last_path);
    *rows = (struct row_table){.scratch = rows->scratch};
}

/* ---- cursors ---- */

static void leave_level(struct row_cursor *at)
{
    const struct row_level *level = &at->levels[--at->depth];
    if (!slice_equal(slice_of(&level->row, sizeof level->row),
                     slice_of(&level->stored, sizeof level->stored)))
        row_table_store(at->rows, level->position, &level->row);
}

void row_cursor_end(struct row_cursor *at)
{
    while (at->depth > 0)
        leave_level(at);
    free(at->levels);
    buf_free(&at->text);
    *at = (struct row_cursor){.rows = at->rows, .next = UINT64_MAX};
}

/* Reads the next record, and its path into at->text. */
static bool read_record(struct row_cursor *at, struct record *ret)
{
    const struct row_table *rows = at->rows;
    if (at->next >= rows->bytes.size)
        return false;
    at->position = at->next;
    scratch_read(rows->scratch, &rows->bytes, at->position, ret, sizeof *ret);
    at->text.size = ret->shared_size;
    buf_reserve(&at->text, (size_t)ret->rest_size + 1);
    scratch_read(rows->scratch, &rows->bytes, at->position + sizeof *ret,
                 at->text.blob->data + at->text.size, ret->rest_size);
    at->text.size += ret->rest_size;
    at->text.blob->data[at->text.size] = '\0';
    at->path = (const char *)at->text.blob->data;
    at->next += sizeof *ret + ret->rest_size;
    return rows->scratch->error == 0;
}

bool row_cursor_next(struct row_cursor *at)
{
    struct record record;
    if (!read_record(at, &record)) {
        row_cursor_end(at);
        return false;
    }
    while (at->depth > 0) {
        size_t size = at->levels[at->depth - 1].path_size;
        if (size == 0 || (size <= record.shared_size && at->path[size] == '/'))
            break;
        leave_level(at);
    }
    ARRAY_RESERVE(at->levels, at->depth, at->capacity, 8);
    struct row_level *level = &at->levels[at->depth++];
    memcpy(&level->row, &record.row, sizeof level->row); /* with its padding, for leave_level() */
    memcpy(&level->stored, &record.row, sizeof level->stored);
    level->position = at->position;
    level->path_size = at->text.size;
    at->row = &level->row;
    return true;
}

struct row *row_cursor_seek(struct row_cursor *at, const char *path)
{
    while (at->row == NULL || path_compare(at->path, path) < 0)
        if (!row_cursor_next(at))
            return NULL;
    return strcmp(at->path, path) == 0 ? at->row : NULL;
}

struct row *row_cursor_above(const struct row_cursor *at, size_t steps)
{
    return steps < at->depth ? &at->levels[at->depth - 1 - steps].row : NULL;
}

struct row_cursor row_cursor_fork(const struct row_cursor *at)
{
    struct row_cursor second = {.rows = at->rows, .next = at->next};
    buf_append(&second.text, at->path, at->text.size);
    return second;
}

void row_cursor_discard_passed(const struct row_cursor *at)
{
    scratch_discard(at->rows->scratch, &at->rows->bytes, at->position);
}
