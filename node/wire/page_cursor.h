/* page_cursor: a depth-first walk over the pages of a file record, flat or indexed. The extent tree
 * comes first, and its leaves come in file order. The cursor does no I/O: the caller fetches the
 * current page and passes its value to page_cursor_enter(), or skips the page with all its
 * descendants. The cursor keeps one index page per height. */
#ifndef TOYSTORE_WIRE_PAGE_CURSOR_H
#define TOYSTORE_WIRE_PAGE_CURSOR_H

#include "base/arena.h"
#include "wire/file_pieces.h"

enum page_walk { WALK_BOTH_TREES, WALK_EXTENT_TREE };

/* The position of a walk over a file's extent and usage pages. A zeroed cursor is at its end. */
struct page_cursor {
    struct file_page page; /* the page that the cursor is at */
    struct arena *arena;
    struct file_pieces pieces;
    uint32_t next_root, root_count;
    struct page_level {
        uint8_t *buffer;
        size_t capacity;
        struct slice rows; /* unvisited rows of the index page; they point into `buffer` */
        /* The open index pages, indexed by the height of their children. */
    } levels[FILE_HEIGHT_MAX - 1];
};

/* Positions the cursor before the first page of a record, whose bytes it borrows. The cursor must
 * be zeroed, or have been used with the same arena, whose memory it then reuses. */
void page_cursor_start(struct page_cursor *cursor, struct arena *arena,
                       const struct file_pieces *pieces, enum page_walk walk);
/* Moves to the next page. Returns false at the end. */
bool page_cursor_next(struct page_cursor *cursor);
/* Takes the value of the current page, whose children are then visited next. `ret_extents` gets the
 * rows of a leaf of the extent tree, borrowed from `value`, and is empty for any other page.
 * Returns 0, or -EBADMSG unless page_is_intact(). */
int page_cursor_enter(struct page_cursor *cursor, struct slice value, struct slice *ret_extents);

/* Returns true if `value` is a well-formed page that matches `page`, including its checksum. */
bool page_is_intact(const struct file_page *page, struct slice value);

#endif
