/* Walks the pages of a file record depth first; see page_cursor.h. A child is exactly one level
 * below its parent, so the next page is in the lowest level that has rows left, and no walk can run
 * in a cycle. */
#include "wire/page_cursor.h"

#include "base/hash.h"

void page_cursor_start(struct page_cursor *cursor, struct arena *arena,
                       const struct file_pieces *pieces, enum page_walk walk)
{
    assert(cursor->arena == NULL || cursor->arena == arena);
    cursor->arena = arena;
    cursor->pieces = *pieces;
    cursor->next_root = 0;
    cursor->root_count =
        pieces->page_count - (walk == WALK_EXTENT_TREE ? pieces->usage_page_count : 0);
    for (size_t height = 0; height < ARRAY_COUNT(cursor->levels); height++)
        cursor->levels[height].rows.size = 0;
}

bool page_cursor_next(struct page_cursor *cursor)
{
    for (size_t height = 0; height < ARRAY_COUNT(cursor->levels); height++) {
        struct slice *rows = &cursor->levels[height].rows;
        if (rows->size > 0) {
            cursor->page = file_index_row(*rows, 0);
            *rows = slice_of(rows->data + FILE_INDEX_SIZE, rows->size - FILE_INDEX_SIZE);
            return true;
        }
    }
    if (cursor->next_root == cursor->root_count)
        return false;
    file_page_at(&cursor->pieces, cursor->next_root++, &cursor->page);
    return true;
}

bool page_is_intact(const struct file_page *page, struct slice value)
{
    return hash64(value) == page->checksum && file_page_fits(page, value);
}

int page_cursor_enter(struct page_cursor *cursor, struct slice value, struct slice *ret_extents)
{
    const struct file_page *page = &cursor->page;
    if (!page_is_intact(page, value))
        return -EBADMSG;
    struct slice rows = file_page_rows(page, value);
    *ret_extents = page->height == 0 && page->tree == FILE_TREE_EXTENTS ? rows : slice_of(NULL, 0);
    if (page->height == 0)
        return 0;
    assert(page->height < FILE_HEIGHT_MAX);
    struct page_level *level = &cursor->levels[page->height - 1];
    if (level->capacity < rows.size) {
        /* The arena keeps the smaller buffers, whose sum the doubling limits. */
        level->capacity = max_size(rows.size, 2 * level->capacity);
        level->buffer = arena_alloc(cursor->arena, level->capacity);
    }
    memcpy(level->buffer, rows.data, rows.size);
    level->rows = slice_of(level->buffer, rows.size);
    return 0;
}
