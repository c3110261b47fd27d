/* extent_map: maps a file's bytes to segments, in the same form as its file record: a tree of
 * stored pages, and a *top layer* of newer extents that override the pages.
 *
 * A change goes into the top layer or the list of holes, and needs no page. A publication merges
 * both into the pages from time to time (chunks/extent_map_merge.h). A copy of a map shares the
 * pages. Pages are loaded on demand: a function with a `hold` parameter adds those that it lacks to
 * the hold, unless that is NULL (chunks/extent_page_cache.h). */
#ifndef TOYSTORE_FS_CHUNKS_EXTENT_MAP_H
#define TOYSTORE_FS_CHUNKS_EXTENT_MAP_H

#include "fs/core/chunks/extent_page_btree.h"

/* Sorted ranges that neither overlap nor adjoin. */
struct holes {
    struct file_range *items;
    size_t count, capacity;
};

/* Returns the index of the first hole that ends after `offset`, or holes->count if there is
 * none. */
size_t holes_find(const struct holes *holes, uint64_t offset);

/* A file's extents, in layers: each member from `top` to `pages` overrides the later ones. A zeroed
 * map is empty. */
struct extent_map {
    struct extents top;
    /* extents of stored chunks that are not in extent pages yet, moved out of the list of recent
     * extents (`top`) to keep it short */
    struct extents older;
    struct holes holes;
    struct page_tree pages;

    /* B-tree of the used bytes of each chunk in `pages`; may be empty until they are counted */
    struct page_tree usage;
    /* reference to the file's cache of extent pages; may be NULL if the map has no pages */
    struct page_cache *cache;
    struct segments resident; /* leaf pages that extent_map_keep_pages() has pinned in memory */
    /* true unless the extent pages and their chunks are known to be durable */
    bool has_unsynced_pages;
    /* number of recent extents that stayed in `top` when those of stored chunks last moved to
     * `older` */
    size_t unsettled;
    /* file offset from which the next compaction searches for chunks that are mostly unused */
    uint64_t compaction_offset;
    /* Bytes of data in the file, excluding holes. After a change whose pages were not in memory it
     * is an estimate, until extent_map_recount() or a merge. */
    uint64_t bytes;
};

void extent_map_free(struct extent_map *map);
/* Copies an extent map into `to`, which must be zeroed. The copy shares the pages. */
void extent_map_copy(struct extent_map *to, const struct extent_map *from);
static inline bool extent_map_has_pages(const struct extent_map *map)
{
    return map->pages.root != NULL;
}

/* ---- changing ---- */

/* Maps a range of the file to `segment`, from its byte `start`. Takes its own reference. */
void extent_map_write(struct extent_map *map, uint64_t offset, uint32_t size,
                      struct segment *segment, uint32_t start);
/* Makes a hole of [offset, offset + size). */
void extent_map_punch(struct extent_map *map, uint64_t offset, uint64_t size);
/* Removes all extents from offset `size` on. */
void extent_map_truncate(struct extent_map *map, uint64_t size);
/* Collects all extents that are not in extent pages in one list: moves map->older into map->top. */
void extent_map_gather_top(struct extent_map *map);
/* Counts the file's data bytes exactly into map->bytes. Returns false if that needs extent pages
 * that are not in memory, and adds those to `hold`. */
bool extent_map_recount(struct extent_map *map, struct page_hold *hold);

/* ---- reading ---- */

/* Finds the first extent of the file in `range`, trimmed to that range. Its segment is borrowed
 * until any page_hold_free(), or until the event loop runs. With FIND_UNKNOWN, ret->offset is the
 * first offset that needs a missing page. */
enum find_result extent_map_find(const struct extent_map *map, struct file_range range,
                                 struct page_hold *hold, struct extent *ret);
/* Returns true if all extent pages for `range` are in memory. Adds the missing ones to `hold`. */
bool extent_map_cover(const struct extent_map *map, struct file_range range,
                      struct page_hold *hold);
/* Finds the first extent in [offset, end), whose pages must be in memory (extent_map_cover()).
 * Returns false if the range has no extent. */
bool extent_map_piece(const struct extent_map *map, uint64_t offset, uint64_t end,
                      struct extent *ret);
/* Returns the bytes of data in `range`. It is an estimate if pages are missing. */
uint64_t extent_map_bytes_in(const struct extent_map *map, struct file_range range,
                             struct page_hold *hold);
/* Advances `*offset` over contiguous data. Returns false if it has stopped at a missing page. */
bool extent_map_skip_data(const struct extent_map *map, uint64_t *offset, struct page_hold *hold);
/* Returns true if `longer` has the same bytes as `shorter` below `size`. Different chunks of a
 * large file count as different bytes. A false result is not final if `hold` lacks pages, or if it
 * sets `*ret_missing` to a chunk that must be fetched first. */
bool extent_map_extends(const struct extent_map *longer, const struct extent_map *shorter,
                        uint64_t size, struct page_hold *hold, struct segment **ret_missing);
/* Returns true if all data is in memory, as extent_map_copy_bytes() requires. */
bool extent_map_in_memory(const struct extent_map *map);
void extent_map_copy_bytes(const struct extent_map *map, uint64_t offset, uint8_t *to, size_t size);

/* ---- chunks/extent_map_chunk_lists.c ---- */

/* Lists one segment for each chunk that the recent extents (map->top) refer to, sorted by chunk
 * name. */
void extent_map_top_chunks(const struct extent_map *map, struct segments *ret);
/* Sorts `segments` by chunk name, and removes duplicates. */
void segments_sort(struct segments *segments);
/* Returns true if the sorted list `segments` contains the chunk `name`. */
bool segments_have(const struct segments *segments, const struct toystore_op *name);
/* Lists the segments of the recent extents (map->top) that no fsync has covered, up to `limit`. */
void extent_map_unsynced(const struct extent_map *map, size_t limit, struct segments *ret);
/* Returns true if all pages, and the chunks that they refer to, are known to be durable. */
bool extent_map_pages_are_durable(const struct extent_map *map);
/* Returns true if all pages and chunks of the map, including those of the recent extents
 * (map->top), are known to be durable. */
bool extent_map_is_durable(const struct extent_map *map);
/* Marks the map's extent pages and their chunks as durable; the next function marks all of its
 * data. Neither sends a request. */
void extent_map_pages_synced(struct extent_map *map);
void extent_map_synced(struct extent_map *map);
/* If the map lists its extent pages directly, not in a B-tree, pins the cached ones for as long as
 * the map refers to them. An older release that takes over the mount needs them in the saved state
 * (chunks/extent_map_mount_handover.h). */
void extent_map_keep_pages(struct extent_map *map);

#endif
