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
    *parts = (struct file_parts){0};
}

/* ---- chunks ---- */

static void add_chunk(struct check *check, const struct op_id *name, view_set views)
{
    uint8_t key[OP_KEY_SIZE];
    assert(name->sequence != 0);
    SORTER_ADD(&check->sorters[SORTER_CHUNKS], op_key(key, name), BYTES_OF(views));
}

enum stream_state extents_next_chunk(struct core *core, struct check *check, struct part *part)
{
    struct sorter *chunks = &check->sorters[SORTER_CHUNKS];
    for (struct sorter_record record; check_sorters_ready(core, check); sorter_pop(chunks)) {
        if (!sorter_peek(chunks, &record))
            return part->name.sequence != 0 ? STREAM_HAS_KEY : STREAM_AT_END;
        struct op_id name = op_of_key(record.key.data);
        view_set views;
        if (part->name.sequence != 0 && !op_id_equal(&name, &part->name))
            return STREAM_HAS_KEY;
        sorter_value_take(record.value, &views, sizeof views);
        *part = (struct part){.name = name, .views = part->views | views};
    }
    return STREAM_WAITS;
}

/* ---- records ---- */

static bool add_pieces(struct check *check, const struct file_version *version,
                       const struct file_pieces *pieces)
{
    for (uint32_t i = 0; i < pieces->page_count; i++) {
        struct file_page page;
        file_page_at(pieces, i, &page);
        parts_add(&check->file.parts.pages, &page.page, version->views);
    }
    for (struct slice rows = pieces->extents; rows.size > 0;) {
        struct file_extent extent;
        if (file_extent_take(&rows, pieces->patches.size, &extent) != 0)
            return false;
        if (extent.chunk.sequence != 0)
            add_chunk(check, &extent.chunk, version->views);
    }
    return true;
}

/* A file may have a large record in each snapshot, so only the extents stay in memory. */
static void add_record(struct check *check, struct file_version *version)
{
    struct file_pieces pieces = {0};
    assert(version->value != NULL && version->views != 0);
    if (file_pieces_open(blob_slice(version->value), &pieces) != 0 ||
        !add_pieces(check, version, &pieces))
        check->file.parts.unreadable |= version->views;
    struct blob *extents = blob_copy(pieces.extents);
    blob_unref(&version->value);
    version->value = extents;
    version->pieces =
        (struct file_pieces){.extents = blob_slice(extents), .patches.size = pieces.patches.size};
    version->is_read = true;
}

static bool fetch_copy(struct core *core, struct check *check, struct file_version *version)
{
    char text[PART_KEY_SIZE_MAX];
    struct slice key = slice_public(key_part(text, KEY_CHUNKS, &version->op, &version->copy));
    struct blob *value;
    enum fetch_state state = fetch_value(core, check, key, &value);
    if (state == FETCH_WAITS)
        return false;
    version->value = state == FETCH_DONE ? blob_ref(value) : blob_new(0);
    suspects_note_referenced(check, key);
    fetch_drop(check, key);
    return true;
}

static bool read_records(struct core *core, struct check *check)
{
    struct file_parts *parts = &check->file.parts;
    bool has_all = true;
    for (size_t i = 0; i < parts->version_count; i++) {
        struct file_version *version = &parts->versions[i];
        if (version->is_read)
            continue;
        if (!check_sorters_ready(core, check))
            return false;
        if (version->value != NULL || fetch_copy(core, check, version))
            add_record(check, version);
        else
            has_all = false;
    }
    return has_all;
}

/* ---- pages ---- */

static bool add_page(struct check *check, const struct part *page, struct slice value)
{
    const struct file_parts *parts = &check->file.parts;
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
        add_chunk(check, &extent.chunk, views);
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
        if (!check_sorters_ready(core, check))
            return false;
        struct part *page = &parts->pages.items[parts->next_page];
        struct slice key = slice_public(key_part(text, KEY_PAGES, &check->file.id, &page->name));
        enum fetch_state state = fetch_value(core, check, key, &value);
        if (state == FETCH_WAITS)
            break;
        page->is_unreadable = state != FETCH_DONE || !add_page(check, page, blob_slice(value));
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
        if (!read_records(core, check))
            return false;
        parts_sort(&parts->pages);
        parts->has_pages = true;
    }
    if (!read_pages(core, check))
        return false;
    sorter_seal(&check->sorters[SORTER_CHUNKS]);
    return true;
}
