/* record_load: see record_load.h. A record that is not indexed does not say which range each page
 * covers. Its pages are read once to find out, a few at a time, unless the known version has them.
 */
#include "fs/core/chunks/record_load.h"
#include "fs/core/chunks/extent_map_merge.h"

#include <stdlib.h>

enum {
    BATCH_PAGES = 64,
    SEEK_PAGES = 64 /* versions have most pages in common, and in the same order */
};

struct record_load {
    struct fs *fs;
    const struct file_record *record;
    struct extent_map *map;
    struct extent_map known; /* only its trees */
    struct file_page *pages; /* the record's, with the summaries so far */
    size_t described;        /* the first pages, which all have a summary */
    struct page_hold hold;
    waitq_fn *done;
    void *arg;
};

static void set_root(struct page_tree *tree, const struct file_page *pages, size_t count)
{
    struct buf rows = {0};
    for (size_t i = 0; i < count; i++)
        file_index_put(&rows, &pages[i]);
    if (count > 0)
        page_tree_set(tree, pages[0].tree, pages[0].height + 1, buf_slice(&rows));
    buf_free(&rows);
}

static void outline(struct fs *fs, const struct toystore_op *file, const struct file_record *record,
                    struct page_cache *cache, struct extent_map *map)
{
    size_t extent_pages = record->page_count - record->usage_page_count;
    extents_copy(&map->top, &record->extents);
    map->bytes = record->stored;
    map->compaction_offset = record->compaction_offset;
    if (record->page_count > 0) {
        map->cache =
            page_cache_is_of(cache, file) ? page_cache_ref(cache) : page_cache_new(fs, file);
        map->has_unsynced_pages = true;
        set_root(&map->pages, record->pages, extent_pages);
        set_root(&map->usage, record->pages + extent_pages, record->usage_page_count);
    }
    if (record->is_durable)
        extent_map_synced(map);
}

void record_outline(struct fs *fs, const struct toystore_op *file, const struct file_record *record,
                    struct extent_map *map)
{
    outline(fs, file, record, NULL, map);
}

static void load_end(struct record_load *load, int error)
{
    if (error == 0 && !map_is_indexed(load->fs, load->map))
        extent_map_keep_pages(load->map);
    page_hold_free(&load->hold);
    extent_map_free(&load->known);
    free(load->pages);
    load->done(load->arg, error);
    free(load);
}

static void take_known_summaries(struct record_load *load)
{
    const struct page_tree *known = &load->known.pages;
    size_t at = 0;
    for (struct file_page *page = load->pages; page < load->pages + load->record->page_count;
         page++)
        for (size_t i = at; i < min_size(at + SEEK_PAGES, page_tree_page_count(known)); i++) {
            struct file_page same = page_tree_page(known, i);
            if (!op_id_equal(&same.page, &page->page) || same.checksum != page->checksum ||
                same.height > 0)
                continue;
            page->summary = same.summary;
            at = i + 1;
            break;
        }
}

/* Returns false if the next batch has pages that are not in memory. */
static bool describe_batch(struct record_load *load)
{
    size_t end = min_size(load->described + BATCH_PAGES, load->record->page_count);
    struct slice rows;
    for (struct file_page *page = load->pages + load->described; page < load->pages + end; page++)
        if (page->summary.count == 0 && page_cache_rows(load->map->cache, page, &load->hold, &rows))
            page->summary = file_rows_summary(FILE_TREE_EXTENTS, 0, rows);
    if (page_hold_lacks(&load->hold))
        return false;
    load->described = end;
    if (map_is_indexed(load->fs, load->map)) /* otherwise they all stay; see load_end() */
        page_hold_free(&load->hold);
    return true;
}

static int set_described_root(struct record_load *load)
{
    struct extent_map *map = load->map;
    set_root(&map->pages, load->pages, load->record->page_count);
    if (slice_equal(blob_slice(map->pages.root), blob_slice(load->known.pages.root)))
        page_tree_copy(&map->usage, &load->known.usage);
    return file_index_is_valid(blob_slice(map->pages.root)) ? 0 : -EIO;
}

static void load_continue(void *arg, int error)
{
    struct record_load *load = arg;
    size_t count = load->record->page_count;
    while (error == 0 && load->described < count && describe_batch(load)) {
        chunks_note_progress(load->fs, page_cache_file(load->map->cache));
        if (load->described == count)
            error = set_described_root(load);
    }
    /* The first releases did not store the sum. */
    if (error == 0 && load->described == count && load->record->stored == 0)
        extent_map_recount(load->map, &load->hold);
    if (error == 0 && page_hold_lacks(&load->hold))
        page_hold_fetch(&load->hold, load_continue, load);
    else
        load_end(load, error);
}

void record_load(struct fs *fs, const struct toystore_op *file, const struct file_record *record,
                 const struct extent_map *known, struct extent_map *map, waitq_fn *done, void *arg)
{
    outline(fs, file, record, known != NULL ? known->cache : NULL, map);
    if (record->page_count == 0 || record->is_indexed) {
        done(arg, 0);
        return;
    }
    struct record_load *load = base_alloc(sizeof *load);
    *load = (struct record_load){.fs = fs, .record = record, .map = map, .done = done, .arg = arg};
    load->pages = base_copy(record->pages, record->page_count * sizeof *record->pages);
    if (known != NULL && known->cache == map->cache) {
        page_tree_copy(&load->known.pages, &known->pages);
        page_tree_copy(&load->known.usage, &known->usage);
        take_known_summaries(load);
    }
    load_continue(load, 0);
}
