/* extent_page_walk: see extent_page_walk.h. A stored usage tree has each chunk once, so the leaves
 * of the extent tree are read only if there is none. */
#include "fs/core/chunks/extent_page_walk.h"
#include "fs/core/chunks/segments.h"

#include <stdlib.h>

enum { BATCH_PAGES = 16 };

struct page_walk {
    struct fs *fs;
    struct extent_map map; /* copy of the file's extent map, with only its B-trees */
    enum page_walk_scope scope;
    bool has_begun;
    struct buf unread;  /* stack of the index rows of pages that are yet to be read */
    size_t batch_count; /* number of rows on top of `unread` whose pages are being read */
    struct map chunks;  /* set of the chunks that the extents read so far refer to */
    struct page_hold hold;
    struct piece_list *listed;
    waitq_fn *done;
    void *arg;
};

struct page_walk *page_walk_new(struct fs *fs, const struct extent_map *map,
                                enum page_walk_scope scope)
{
    struct page_walk *walk = base_alloc(sizeof *walk);
    *walk = (struct page_walk){.fs = fs, .scope = scope, .has_begun = !extent_map_has_pages(map)};
    walk->map.cache = page_cache_ref(map->cache);
    walk->map.has_unsynced_pages = map->has_unsynced_pages;
    page_tree_copy(&walk->map.pages, &map->pages);
    page_tree_copy(&walk->map.usage, &map->usage);
    return walk;
}

void page_walk_free(struct page_walk *walk)
{
    if (walk == NULL)
        return;
    page_hold_free(&walk->hold);
    extent_map_free(&walk->map);
    buf_free(&walk->unread);
    map_free(&walk->chunks);
    free(walk);
}

bool page_walk_is_over(const struct page_walk *walk)
{
    return walk->has_begun && walk->unread.size == 0;
}

void page_walk_note_durable(struct page_walk *walk)
{
    extent_map_pages_synced(&walk->map);
}

static void list_page(struct page_walk *walk, const struct file_page *page)
{
    piece_list_add(walk->listed, op_to_public(page->page), true);
    if (page->height > 0 || page->tree == FILE_TREE_USAGE || walk->map.usage.height == 0)
        file_index_put(&walk->unread, page);
}

/* Adds the children of the tree's root to the walk. WALK_UNSYNCED skips durable pages, whose chunks
 * are durable too; that implies nothing about the pages of the file's other tree. */
static void list_root(struct page_walk *walk, const struct page_tree *tree)
{
    for (size_t i = 0; i < page_tree_page_count(tree); i++) {
        struct file_page page = page_tree_page(tree, i);
        if (walk->scope == WALK_ALL || !page_cache_is_durable(walk->map.cache, &page))
            list_page(walk, &page);
    }
}

static void list_extent(struct page_walk *walk, const struct file_extent *extent)
{
    struct toystore_op chunk = op_to_public(extent->chunk);
    struct piece_key key = piece_key_of(&chunk, false);
    if (map_get(&walk->chunks, slice_of(&key, sizeof key)) != NULL)
        return;
    map_put(&walk->chunks, slice_of(&key, sizeof key), walk);
    piece_list_add(walk->listed, chunk, false);
}

static void list_rows(struct page_walk *walk, const struct file_page *page, struct slice rows)
{
    for (size_t i = 0; i < page->rows; i++) {
        if (page->height > 0) {
            struct file_page child = file_index_row(rows, i);
            list_page(walk, &child);
        } else if (page->tree == FILE_TREE_USAGE) {
            piece_list_add(walk->listed, op_to_public(file_usage_row(rows, i).chunk), false);
        } else {
            struct file_extent extent = file_extent_row(rows, i);
            list_extent(walk, &extent);
        }
    }
}

static struct file_page batch_page(const struct page_walk *walk, size_t index)
{
    return file_index_row(buf_slice(&walk->unread),
                          walk->unread.size / FILE_INDEX_SIZE - 1 - index);
}

static void list_batch(struct page_walk *walk)
{
    struct file_page batch[BATCH_PAGES];
    struct slice rows;
    for (size_t i = 0; i < walk->batch_count; i++)
        batch[i] = batch_page(walk, i);
    walk->unread.size -= walk->batch_count * FILE_INDEX_SIZE;
    for (size_t i = 0; i < walk->batch_count; i++)
        if (page_cache_rows(walk->map.cache, &batch[i], NULL, &rows))
            list_rows(walk, &batch[i], rows);
    page_hold_free(&walk->hold);
}

static void walk_on_fetched(void *arg, int error)
{
    struct page_walk *walk = arg;
    if (error == 0)
        chunks_note_progress(walk->fs, page_cache_file(walk->map.cache));
    list_batch(walk);
    walk->done(walk->arg, error);
}

bool page_walk_next(struct page_walk *walk, struct piece_list *ret, waitq_fn *done, void *arg)
{
    struct slice rows;
    walk->listed = ret;
    if (!walk->has_begun) {
        walk->has_begun = true;
        list_root(walk, &walk->map.pages);
        list_root(walk, &walk->map.usage);
        return true;
    }
    walk->batch_count = min_size(walk->unread.size / FILE_INDEX_SIZE, BATCH_PAGES);
    for (size_t i = 0; i < walk->batch_count; i++) {
        struct file_page page = batch_page(walk, i);
        page_cache_rows(walk->map.cache, &page, &walk->hold, &rows);
    }
    if (!page_hold_lacks(&walk->hold)) {
        list_batch(walk);
        return true;
    }
    walk->done = done;
    walk->arg = arg;
    page_hold_fetch(&walk->hold, walk_on_fetched, walk);
    return false;
}
