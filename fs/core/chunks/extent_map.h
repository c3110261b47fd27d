/* extent_map: maps a file's bytes to segments, in the same form as its file record: extent pages,
 * and a *top layer* of newer extents that override the pages.
 *
 * A page is immutable, and shared by all maps that contain it. Copying or comparing maps therefore
 * costs only as much as the list of pages, and a write adds one extent to the top layer. From time
 * to time the top layer is merged into the pages. */
#ifndef TOYSTORE_FS_CHUNKS_EXTENT_MAP_H
#define TOYSTORE_FS_CHUNKS_EXTENT_MAP_H

#include "fs/core/chunks/extents.h"

struct extent_page {
    unsigned refs;
    uint32_t count;         /* > 0 */
    uint64_t bytes;         /* of all its extents */
    struct segment *stored; /* the encoded page in the store; NULL: not sent yet */
    bool durable;           /* an fsync has covered it and all its chunks */
    struct extent items[];  /* extents of chunks, all before those of the next page */
};

struct extent_map {
    struct extent_page **pages; /* references, sorted by offset */
    size_t page_count, page_capacity;
    struct extents top;
    size_t merged;  /* extents left in `top` by the last merge */
    uint64_t bytes; /* excluding holes */
};

void extent_map_free(struct extent_map *map);
void extent_map_copy(struct extent_map *to, const struct extent_map *from); /* `to` is zeroed */

/* Maps a range of the file to `segment`, from its byte `start`. Takes its own reference. */
void extent_map_write(struct extent_map *map, uint64_t offset, uint32_t size,
                      struct segment *segment, uint32_t start);
/* Makes a hole of [offset, offset + size). */
void extent_map_punch(struct extent_map *map, uint64_t offset, uint64_t size);
/* Removes all extents from offset `size` on. */
void extent_map_truncate(struct extent_map *map, uint64_t size);

/* Returns the first visible extent at or after `offset`, trimmed so that it does not start before
 * `offset`. Its segment is borrowed. Returns false if there is none. */
bool extent_map_piece(const struct extent_map *map, uint64_t offset, struct extent *ret);
/* Returns true if all data is in memory, as extent_map_copy_bytes() requires. */
bool extent_map_in_memory(const struct extent_map *map);
void extent_map_copy_bytes(const struct extent_map *map, uint64_t offset, uint8_t *to, size_t size);

/* ---- chunks/extent_pages.c ---- */

void extent_page_unref(struct extent_page *page);
/* Appends a page to a map that is being loaded. Takes over the extents of `row`, and takes a
 * reference to `stored`. -EBADMSG: the page is empty, or starts before the previous page ends. */
int extent_map_add_page(struct extent_map *map, struct extents *row, struct segment *stored);
/* Like extent_map_add_page(), but appends a reference to a page of another map. */
int extent_map_share_page(struct extent_map *map, struct extent_page *page);
/* Removes [offset, end) from all pages. */
void extent_map_cut_pages(struct extent_map *map, uint64_t offset, uint64_t end);
/* Merges the top layer into the pages until at most `most` extents are left, starting with the
 * pages that have the most. Extents that are not in a chunk yet stay in the top layer. */
void extent_map_merge(struct extent_map *map, size_t most);
/* Merges the whole top layer, so that no page overlaps an extent that remains in it. */
void extent_map_flatten(struct extent_map *map);
/* Repacks the map into as few pages as possible. */
void extent_map_pack(struct extent_map *map);

/* ---- chunks/extent_lists.c ---- */

/* A list of segments that holds a reference to each. */
struct segments {
    struct segment **items;
    size_t count, capacity;
};

void segments_free(struct segments *segments);
void segments_add(struct segments *segments, struct segment *segment);
/* Returns the next page of `map` that `than` lacks, or NULL. Start with the cursor `at` zeroed. */
struct extent_page *extent_map_differs(const struct extent_map *map, const struct extent_map *than,
                                       size_t at[2]);
/* Lists, once each, the chunks in the top layer of `map` and in the pages that `than` lacks. */
void extent_map_new_chunks(const struct extent_map *map, const struct extent_map *than,
                           struct segments *ret);
/* Lists the chunks and stored pages that no fsync has covered, up to about `most`. */
void extent_map_unsynced(const struct extent_map *map, size_t most, struct segments *ret);
/* Marks all chunks and pages of the map as durable. Sends no request. */
void extent_map_synced(struct extent_map *map);

#endif
