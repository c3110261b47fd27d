/* chunks_needed_by_file: finds the pages and chunks that the versions of one file need. The extents
 * in a record hide those of its pages, and a chunk that is hidden altogether may have been freed.
 *
 * The trees of all versions are read together, in one *round* for each height from the top down. A
 * round sorts the rows that refer to its pages by name. A page that several versions share is
 * therefore read once, after all its parents, and no list of pages is in memory. */
#include "core/check/check_priv.h"

#include "wire/page_cursor.h"

#include <stdlib.h>

static_assert(FILE_HEIGHT_MAX <= 32, "lower_heights has a bit for each height");

void file_parts_free(struct check *check)
{
    struct file_parts *parts = &check->file.parts;
    for (size_t i = 0; i < parts->version_count; i++)
        blob_unref(&parts->versions[i].value);
    free(parts->versions);
    *parts = (struct file_parts){0};
    sorter_clear(&check->sorters[SORTER_CHUNKS]);
    sorter_clear(&check->sorters[SORTER_PAGES]);
    sorter_clear(&check->sorters[SORTER_PAGE_ROWS]);
    sorter_clear(&check->sorters[SORTER_LOWER_ROWS]);
}

/* ---- SORTER_CHUNKS and SORTER_PAGES ----
 *
 * The key is a name. The value has the views, and then the unreadable ones if there are any. */

static void part_add(struct sorter *sorter, const struct part *part)
{
    uint8_t key[OP_KEY_SIZE];
    assert(part->name.sequence != 0);
    SORTER_ADD(sorter, op_key(key, &part->name), BYTES_OF(part->views),
               slice_of(&part->unreadable, part->unreadable != 0 ? sizeof part->unreadable : 0));
}

/* Merges the record into `part`, which may be zeroed. Returns false if it has another name. */
static bool part_merge(struct part *part, struct sorter_record record)
{
    struct op_id name = op_of_key(record.key.data);
    view_set views, unreadable = 0;
    if (part->name.sequence != 0 && !op_id_equal(&name, &part->name))
        return false;
    struct slice rest = sorter_value_take(record.value, &views, sizeof views);
    if (rest.size > 0)
        sorter_value_take(rest, &unreadable, sizeof unreadable);
    *part = (struct part){name, part->views | views, part->unreadable | unreadable};
    return true;
}

enum stream_state extents_next_part(struct core *core, struct check *check, enum stream_id id,
                                    struct part *part)
{
    struct sorter *sorter = &check->sorters[id == STREAM_OF_PAGES ? SORTER_PAGES : SORTER_CHUNKS];
    for (struct sorter_record record; check_sorters_ready(core, check); sorter_pop(sorter)) {
        if (!sorter_peek(sorter, &record))
            return part->name.sequence != 0 ? STREAM_HAS_KEY : STREAM_AT_END;
        if (!part_merge(part, record))
            return STREAM_HAS_KEY;
    }
    return STREAM_WAITS;
}

static void add_chunk(struct check *check, const struct op_id *name, view_set views)
{
    part_add(&check->sorters[SORTER_CHUNKS], &(struct part){.name = *name, .views = views});
    check->file.parts.chunk_records++;
}

/* In a job: leaves one record for each chunk in SORTER_CHUNKS. */
static void merge_chunks(struct check *check)
{
    struct file_parts *parts = &check->file.parts;
    struct sorter *chunks = &check->sorters[SORTER_CHUNKS], all = *chunks;
    struct sorter_record record;
    sorter_init(chunks, &check->scratch);
    sorter_seal(&all);
    parts->chunk_records = 0;
    while (sorter_peek(&all, &record)) {
        struct part chunk = {0};
        while (part_merge(&chunk, record)) {
            sorter_pop(&all);
            if (!sorter_peek(&all, &record))
                break;
        }
        add_chunk(check, &chunk.name, chunk.views);
    }
    sorter_clear(&all);
    parts->merged_chunks = parts->chunk_records;
}

/* Each extent of each snapshot adds a record. Merging them whenever their number has doubled keeps
 * the temporary file in proportion to the chunks. Returns false if it has started that job. */
static bool chunks_are_merged(struct core *core, struct check *check)
{
    const struct file_parts *parts = &check->file.parts;
    uint64_t slack = check->scratch.buffer_size; /* in records: about 44 buffers */
    if (parts->chunk_records < 2 * parts->merged_chunks + slack)
        return true;
    check_start_job(core, check, merge_chunks);
    return false;
}

/* ---- SORTER_PAGE_ROWS and SORTER_LOWER_ROWS ----
 *
 * The key is the page's name and then the row, because the rows of one page may differ: a flat one
 * has no summary, and one may be wrong. The value has the views. */

static void add_row(struct check *check, const struct file_page *page, view_set views)
{
    uint8_t name[OP_KEY_SIZE];
    struct buf key = {0};
    buf_append(&key, op_key(name, &page->page).data, sizeof name);
    file_index_put(&key, page);
    SORTER_ADD(&check->sorters[SORTER_LOWER_ROWS], buf_slice(&key), BYTES_OF(views));
    buf_free(&key);
    check->file.parts.lower_heights |= UINT32_C(1) << page->height;
}

/* Begins the round of the greatest height that has rows. Returns false if none has. */
static bool begin_round(struct check *check)
{
    struct file_parts *parts = &check->file.parts;
    struct sorter *rows = &check->sorters[SORTER_PAGE_ROWS];
    sorter_clear(rows);
    if (parts->lower_heights == 0)
        return false;
    for (parts->height = 0; parts->lower_heights >> parts->height > 1;)
        parts->height++;
    parts->lower_heights = 0;
    *rows = check->sorters[SORTER_LOWER_ROWS];
    sorter_init(&check->sorters[SORTER_LOWER_ROWS], &check->scratch);
    sorter_seal(rows);
    return true;
}

static struct file_page page_of(const uint8_t row[FILE_INDEX_SIZE])
{
    return file_index_row(slice_of(row, FILE_INDEX_SIZE), 0);
}

/* Fills `ahead` with the next rows of this round, and passes the roots of lower trees on to the
 * next round. Returns false if it has started a job. */
static bool take_rows(struct core *core, struct check *check)
{
    struct file_parts *parts = &check->file.parts;
    struct sorter *rows = &check->sorters[SORTER_PAGE_ROWS];
    for (struct sorter_record record; check_sorters_ready(core, check); sorter_pop(rows)) {
        if (!sorter_peek(rows, &record))
            return true;
        struct wanted_page wanted, *end = parts->ahead + parts->ahead_count;
        memcpy(wanted.row, record.key.data + OP_KEY_SIZE, sizeof wanted.row);
        sorter_value_take(record.value, &wanted.views, sizeof wanted.views);
        struct file_page page = page_of(wanted.row);
        if (page.height < parts->height)
            add_row(check, &page, wanted.views);
        else if (end > parts->ahead && memcmp(end[-1].row, wanted.row, sizeof wanted.row) == 0)
            end[-1].views |= wanted.views;
        else if (parts->ahead_count < ARRAY_COUNT(parts->ahead))
            parts->ahead[parts->ahead_count++] = wanted;
        else
            return true;
    }
    return false;
}

/* ---- records ---- */

static bool add_pieces(struct check *check, const struct file_version *version,
                       const struct file_pieces *pieces)
{
    for (uint32_t i = 0; i < pieces->page_count; i++) {
        struct file_page page;
        file_page_at(pieces, i, &page);
        if (page.page.sequence == 0)
            return false;
        add_row(check, &page, version->views);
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

static void add_extents(struct check *check, struct slice extents, view_set views)
{
    const struct file_parts *parts = &check->file.parts;
    struct sharer {
        const struct file_version *version;
        struct slice tops; /* see file_extent_is_hidden() */
    } *sharers = base_alloc(parts->version_count * sizeof *sharers), *end = sharers;
    for (size_t i = 0; i < parts->version_count; i++)
        if (parts->versions[i].views & views)
            *end++ = (struct sharer){&parts->versions[i], parts->versions[i].pieces.extents};
    for (struct file_extent extent; file_extent_take(&extents, 0, &extent) == 0;) {
        view_set showing = 0;
        for (struct sharer *sharer = sharers; sharer < end; sharer++)
            if (!file_extent_is_hidden(&sharer->version->pieces, &sharer->tops, &extent))
                showing |= sharer->version->views & views;
        add_chunk(check, &extent.chunk, showing);
    }
    free(sharers);
}

/* `value` is NULL if the page cannot be fetched. */
static void add_page(struct check *check, const struct wanted_page *wanted,
                     const struct blob *value)
{
    struct file_page page = page_of(wanted->row);
    bool is_intact = value != NULL && page_is_intact(&page, blob_slice(value));
    part_add(&check->sorters[SORTER_PAGES],
             &(struct part){page.page, wanted->views, is_intact ? 0 : wanted->views});
    if (!is_intact) {
        check->file.parts.has_unreadable_page = true;
        return;
    }
    struct slice rows = file_page_rows(&page, blob_slice(value));
    if (page.height == 0 && page.tree == FILE_TREE_EXTENTS)
        add_extents(check, rows, wanted->views);
    for (uint32_t i = 0; page.height > 0 && i < page.rows; i++) {
        struct file_page child = file_index_row(rows, i);
        add_row(check, &child, wanted->views);
    }
}

static struct slice key_ahead(const struct check *check, size_t index, char text[PART_KEY_SIZE_MAX])
{
    struct op_id name = page_of(check->file.parts.ahead[index].row).page;
    return slice_public(key_part(text, KEY_PAGES, &check->file.id, &name));
}

/* Reads the pages of the current round. Returns false if it has to wait. */
static bool read_round(struct core *core, struct check *check)
{
    struct file_parts *parts = &check->file.parts;
    char text[PART_KEY_SIZE_MAX], next_text[PART_KEY_SIZE_MAX];
    struct blob *value;
    while (chunks_are_merged(core, check) && take_rows(core, check)) {
        if (parts->ahead_count == 0)
            return true;
        struct slice key = key_ahead(check, 0, text);
        enum fetch_state state = fetch_value(core, check, key, &value);
        if (state == FETCH_WAITS) {
            for (size_t i = 1; i < parts->ahead_count; i++)
                fetch_value(core, check, key_ahead(check, i, text), &value);
            return false;
        }
        add_page(check, &parts->ahead[0], state == FETCH_DONE ? value : NULL);
        if (parts->ahead_count == 1 || !slice_equal(key, key_ahead(check, 1, next_text)))
            fetch_drop(check, key);
        memmove(parts->ahead, parts->ahead + 1, --parts->ahead_count * sizeof *parts->ahead);
    }
    return false;
}

bool extents_continue(struct core *core, struct check *check)
{
    struct file_parts *parts = &check->file.parts;
    assert(parts->step != PARTS_COMPLETE);
    while (parts->step == PARTS_RECORDS ? read_records(core, check) : read_round(core, check)) {
        parts->step = begin_round(check) ? PARTS_PAGES : PARTS_COMPLETE;
        if (parts->step == PARTS_COMPLETE) {
            sorter_seal(&check->sorters[SORTER_PAGES]);
            sorter_seal(&check->sorters[SORTER_CHUNKS]);
            return true;
        }
    }
    return false;
}
