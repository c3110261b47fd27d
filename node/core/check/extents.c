/* extents: finds the extent pages and chunks that the versions of one file need. A page that
 * several versions share is read once. The extents in a record hide those of its pages, and a chunk
 * that is hidden altogether may have been freed. */
#include "core/check/check_priv.h"

#include <stdlib.h>

enum { PAGES_AHEAD = 8 };

static int part_compare(const void *a, const void *b)
{
    return op_id_compare(&((const struct part *)a)->name, &((const struct part *)b)->name);
}

/* Sorts the parts, and merges those with one name. */
static void parts_sort(struct parts *parts)
{
    size_t kept = 0;
    if (parts->count > 1)
        qsort(parts->items, parts->count, sizeof *parts->items, part_compare);
    for (size_t i = 0; i < parts->count; i++) {
        if (kept > 0 && op_id_equal(&parts->items[kept - 1].name, &parts->items[i].name))
            parts->items[kept - 1].views |= parts->items[i].views;
        else
            parts->items[kept++] = parts->items[i];
    }
    parts->count = kept;
}

static void parts_add(struct parts *parts, const struct op_id *name, view_set views)
{
    if (parts->count == parts->capacity) {
        parts_sort(parts);
        parts->capacity = max_size(max_size(16, parts->capacity), 2 * parts->count);
        parts->items = base_realloc(parts->items, parts->capacity * sizeof *parts->items);
    }
    parts->items[parts->count++] = (struct part){.name = *name, .views = views};
}

struct part *parts_find(const struct parts *parts, const struct op_id *name)
{
    struct part wanted = {.name = *name};
    return parts->count > 0
               ? bsearch(&wanted, parts->items, parts->count, sizeof wanted, part_compare)
               : NULL;
}

void file_parts_free(struct file_parts *parts)
{
    for (size_t i = 0; i < parts->version_count; i++)
        blob_unref(&parts->versions[i].value);
    free(parts->versions);
    free(parts->pages.items);
    free(parts->chunks.items);
    *parts = (struct file_parts){0};
}

/* ---- records ---- */

static bool fetch_copies(struct core *core, struct check *check)
{
    struct file_parts *parts = &check->file.parts;
    bool has_all = true;
    for (size_t i = 0; i < parts->version_count; i++) {
        struct file_version *version = &parts->versions[i];
        if (version->value != NULL)
            continue;
        char text[PART_KEY_SIZE_MAX];
        struct slice key = slice_public(key_part(text, KEY_CHUNKS, &version->op, &version->copy));
        struct blob *value;
        enum fetch_state state = fetch_value(core, check, key, &value);
        has_all = has_all && state != FETCH_WAITS;
        if (state == FETCH_WAITS)
            continue;
        version->value = state == FETCH_DONE ? blob_ref(value) : blob_new(0);
        map_put(&check->record_copies, key, check);
        fetch_drop(check, key);
    }
    return has_all;
}

static bool add_record(struct file_parts *parts, struct file_version *version)
{
    assert(version->value != NULL && version->views != 0);
    struct file_pieces *pieces = &version->pieces;
    if (file_pieces_open(blob_slice(version->value), pieces) != 0)
        return false;
    for (uint32_t i = 0; i < pieces->page_count; i++) {
        struct file_page page;
        file_page_at(pieces, i, &page);
        parts_add(&parts->pages, &page.page, version->views);
    }
    for (struct slice rows = pieces->extents; rows.size > 0;) {
        struct file_extent extent;
        if (file_extent_take(&rows, pieces->patches.size, &extent) != 0)
            return false;
        if (extent.chunk.sequence != 0)
            parts_add(&parts->chunks, &extent.chunk, version->views);
    }
    return true;
}

/* ---- pages ---- */

static bool add_page(struct file_parts *parts, const struct part *page, struct slice value)
{
    struct slice *tops = base_alloc(parts->version_count * sizeof *tops);
    struct file_extent extent;
    for (size_t i = 0; i < parts->version_count; i++)
        tops[i] = parts->versions[i].pieces.extents;
    while (file_extent_take(&value, 0, &extent) == 0) {
        view_set views = 0;
        for (size_t i = 0; i < parts->version_count; i++) {
            const struct file_version *version = &parts->versions[i];
            if ((version->views & page->views) &&
                !file_extent_is_hidden(&version->pieces, &tops[i], &extent))
                views |= version->views & page->views;
        }
        parts_add(&parts->chunks, &extent.chunk, views);
    }
    free(tops);
    return value.size == 0;
}

static bool read_pages(struct core *core, struct check *check)
{
    struct file_parts *parts = &check->file.parts;
    char text[PART_KEY_SIZE_MAX];
    struct blob *value;
    for (; parts->next_page < parts->pages.count; parts->next_page++) {
        struct part *page = &parts->pages.items[parts->next_page];
        struct slice key = slice_public(key_part(text, KEY_PAGES, &check->file.id, &page->name));
        enum fetch_state state = fetch_value(core, check, key, &value);
        if (state == FETCH_WAITS)
            break;
        page->is_unreadable = state != FETCH_DONE || !add_page(parts, page, blob_slice(value));
        fetch_drop(check, key);
    }
    size_t end = min_size(parts->pages.count, parts->next_page + PAGES_AHEAD);
    for (size_t i = parts->next_page + 1; i < end; i++)
        fetch_value(
            core, check,
            slice_public(key_part(text, KEY_PAGES, &check->file.id, &parts->pages.items[i].name)),
            &value);
    return parts->next_page == parts->pages.count;
}

bool extents_continue(struct core *core, struct check *check)
{
    struct file_parts *parts = &check->file.parts;
    if (!parts->has_pages) {
        if (!fetch_copies(core, check))
            return false;
        for (size_t i = 0; i < parts->version_count; i++)
            if (!add_record(parts, &parts->versions[i]))
                parts->unreadable |= parts->versions[i].views;
        parts_sort(&parts->pages);
        parts->has_pages = true;
    }
    if (!read_pages(core, check))
        return false;
    parts_sort(&parts->chunks);
    return true;
}
