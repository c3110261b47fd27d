/* extent_map_merge: moves the holes of an extent map, and the extents of chunks in its top layer,
 * into its pages. It rewrites the pages that change, in rounds of bounded memory, and keeps the
 * usage tree in step, so it knows which chunks the pages no longer refer to. */
#ifndef TOYSTORE_FS_CORE_CHUNKS_EXTENT_MAP_MERGE_H
#define TOYSTORE_FS_CORE_CHUNKS_EXTENT_MAP_MERGE_H

#include "fs/core/chunks/segments.h"

/* The pages and chunks that map_merge() added and dropped for one file version. Starts zeroed. */
struct map_changes {
    /* extent pages that were uploaded, including some that the merge has replaced again */
    struct segments pages;
    struct segments chunks;   /* chunks whose extents were merged into pages; may have duplicates */
    struct piece_list unused; /* pages and chunks that the file's B-trees no longer refer to */
};

void map_changes_free(struct map_changes *changes);
/* Appends `from` to `to`, and frees `from`. */
void map_changes_move(struct map_changes *to, struct map_changes *from);

struct map_merge_input {
    struct toystore_op file;
    /* the extent map to update; all its chunks must be stored, and map->older empty */
    struct extent_map *map;
    struct outbox *outbox;
    /* limit on the new pages (changes->pages) that are put durably; later ones are not */
    size_t durable_pages;
    struct map_changes *changes;
};

/* Returns true if the map's file record uses, or will use, page trees and not a flat page list. */
bool map_is_indexed(const struct fs *fs, const struct extent_map *map);
/* Returns true if map_merge() must update the extent map's pages before the map can be stored. */
bool map_needs_merge(const struct fs *fs, const struct extent_map *map);
/* Merges the recent extents and holes of input->map into its pages. Only extents with inline data
 * stay in map->top, and no page overlaps them. Calls `done` when all new pages are stored, possibly
 * before returning. After an error the map can only be freed. Errors: those of page_hold_fetch()
 * and of uploads; -EFBIG if the pages do not fit in a record that older members can read. */
void map_merge(struct fs *fs, const struct map_merge_input *input, waitq_fn *done, void *arg);
/* Counts the used bytes of each chunk, in memory, for a map whose file record lists its extent
 * pages directly, and stores no tree of chunk usage. */
void map_count_usage(struct fs *fs, const struct map_merge_input *input, waitq_fn *done, void *arg);

#endif
