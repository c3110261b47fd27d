/* chunk_use: see chunk_use.h. Extents of the record may override those of its pages. A chunk in an
 * overridden extent still counts as used, as it does for the sweep. */
#include "core/report/chunk_use.h"

#include "core/ask/ask_priv.h"
#include "rules/key.h"
#include "wire/file_names.h"
#include "wire/file_pieces.h"

#include <stdlib.h>

struct chunk_use {
    struct blob *const *keys;
    size_t count;
    chunk_use_done_fn *done;
    struct op_id file;
    uint64_t at_us; /* the snapshot that is being read; UINT64_MAX: the present */

    struct blob *record; /* the last version that was read */
    struct file_pieces pieces;
    uint32_t page; /* the next one to fetch */
};

struct chunk_use *chunk_use_new(void)
{
    return base_alloc(sizeof(struct chunk_use));
}

void chunk_use_free(struct chunk_use *use)
{
    blob_unref(&use->record);
    free(use);
}

static struct toystore_bytes record_key(const struct chunk_use *use, char text[PART_KEY_SIZE_MAX])
{
    return key_part(text, KEY_FILES, &use->file, NULL);
}

static void search_end(struct core *core, enum chunk_user user)
{
    struct chunk_use *use = core->reports->use;
    char text[PART_KEY_SIZE_MAX];
    struct slice name = slice_public(record_key(use, text));
    struct blob *record = use->record;
    struct arena arena = {0};
    struct file_names names;
    use->record = NULL; /* `done` may begin the next search */
    if (record != NULL && file_names_open(&arena, blob_slice(record), &names) == 0)
        for (size_t i = names.count; i-- > 0;)
            name = file_name_is_bucket(names.items[i].key) ? name : names.items[i].key;
    use->done(core, user, name);
    arena_free(&arena);
    blob_unref(&record);
}

static void search_end_used(struct core *core)
{
    search_end(core, core->reports->use->at_us == UINT64_MAX ? USER_FILE : USER_SNAPSHOT);
}

static int compare_with_key(const void *wanted, const void *key)
{
    return slice_compare(*(const struct slice *)wanted, blob_slice(*(struct blob *const *)key));
}

static bool is_wanted(const struct chunk_use *use, const char *prefix, const struct op_id *part)
{
    char text[PART_KEY_SIZE_MAX];
    struct slice key = slice_public(key_part(text, prefix, &use->file, part));
    return bsearch(&key, use->keys, use->count, sizeof(struct blob *), compare_with_key) != NULL;
}

/* Returns true if the extents use one of the keys, or are malformed. */
static bool may_use(const struct chunk_use *use, struct slice extents, size_t patch_size)
{
    struct file_extent extent;
    while (extents.size > 0)
        if (file_extent_take(&extents, patch_size, &extent) != 0 ||
            (extent.chunk.sequence != 0 && is_wanted(use, KEY_CHUNKS, &extent.chunk)))
            return true;
    return false;
}

static void record_on_read(struct core *core, uint64_t handle,
                           const struct toystore_result *result);

/* Reads the record in the snapshot before the one that was read last. */
static void read_earlier(struct core *core)
{
    struct chunk_use *use = core->reports->use;
    const struct retention *plan = &core->retention;
    char text[PART_KEY_SIZE_MAX];
    size_t count = plan->time_count;
    while (count > 0 && plan->times[count - 1] >= use->at_us)
        count--;
    if (!plan->known || count == 0) {
        search_end(core, plan->known ? USER_NONE : USER_UNKNOWN);
        return;
    }
    use->at_us = plan->times[count - 1];
    struct toystore_request get = {
        .type = TOYSTORE_GET_AT, .key = record_key(use, text), .op.sequence = use->at_us};
    ask_snapshot(core, &get, !plan->incomplete[count - 1], record_on_read, 0);
}

static void fetch_next_page(struct core *core);

static void page_on_fetched(struct core *core, uint64_t handle,
                            const struct toystore_result *result)
{
    bool is_read = result->status == TOYSTORE_OK && result->version_count == 1;
    (void)handle;
    if (is_read ? may_use(core->reports->use, slice_public(result->versions[0].value), 0)
                : result->status == TOYSTORE_IO)
        search_end_used(core);
    else if (is_read)
        fetch_next_page(core);
    else
        search_end(core, USER_UNKNOWN); /* or the version was replaced meanwhile */
}

static void fetch_next_page(struct core *core)
{
    struct chunk_use *use = core->reports->use;
    char text[PART_KEY_SIZE_MAX];
    struct file_page page;
    if (use->page == use->pieces.page_count) {
        read_earlier(core);
        return;
    }
    file_page_at(&use->pieces, use->page++, &page);
    struct toystore_request fetch = {.type = TOYSTORE_FETCH,
                                     .key = key_part(text, KEY_PAGES, &use->file, &page.page)};
    if (is_wanted(use, KEY_PAGES, &page.page))
        search_end_used(core);
    else
        ask(core, &fetch, NULL, page_on_fetched, 0);
}

static void record_on_read(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct chunk_use *use = core->reports->use;
    bool exists = result->status == TOYSTORE_OK && result->version_count > 0;
    bool is_absent = result->status == TOYSTORE_NOT_FOUND || result->status == TOYSTORE_EXPIRED ||
                     (result->status == TOYSTORE_IO && use->at_us != UINT64_MAX);
    struct slice value = exists ? slice_public(result->versions[0].value) : slice_of(NULL, 0);
    (void)handle;
    if (is_absent || (exists && slice_equal(value, blob_slice(use->record)))) {
        read_earlier(core);
        return;
    }
    blob_unref(&use->record);
    if (!exists) {
        search_end(core, result->status == TOYSTORE_IO ? USER_FILE : USER_UNKNOWN);
        return;
    }
    use->record = blob_copy(value);
    use->page = 0;
    if (file_pieces_open(blob_slice(use->record), &use->pieces) != 0 ||
        may_use(use, use->pieces.extents, use->pieces.patches.size))
        search_end_used(core);
    else
        fetch_next_page(core);
}

void chunk_use_find(struct core *core, struct blob *const *keys, size_t count,
                    chunk_use_done_fn *done)
{
    struct chunk_use *use = core->reports->use;
    char text[PART_KEY_SIZE_MAX];
    assert(use->record == NULL);
    *use = (struct chunk_use){.keys = keys,
                              .count = count,
                              .done = done,
                              .file = key_file(blob_slice(keys[0])),
                              .at_us = UINT64_MAX};
    struct toystore_request get = {.type = TOYSTORE_GET, .key = record_key(use, text), .strict = 1};
    ask(core, &get, NULL, record_on_read, 0);
}
