/* chunk_reference_search: see chunk_reference_search.h. Extents of the record may override those of
 * its pages. A chunk in an overridden extent still counts as used, as it does for the sweep. A torn
 * version (rules/torn_files.h) uses nothing. */
#include "core/repair/chunk_reference_search.h"

#include "core/ask/ask_priv.h"
#include "core/losses/torn_file_list.h"
#include "rules/key.h"
#include "wire/hard_link_list.h"
#include "wire/page_cursor.h"

#include <stdlib.h>

enum {
    EXAMINED_MAX = 1 << 16, /* leaves that a search remembers */
    TORN_POLL_MS = 200,
    RESTARTS_MAX = 8 /* with a newer record, after a writer has freed a page */
};

struct chunk_use {
    enum chunk_search search;
    struct blob *const *keys;
    size_t count;
    enum chunk_reread reread;
    size_t readable; /* number of leading keys that a reread has found readable */
    chunk_use_done_fn *done;
    struct op_id file;
    uint64_t at_us; /* time of the snapshot that is being read; UINT64_MAX: the live tree */
    bool exists_now;
    bool has_torn_list; /* true if this search has read the list of torn files */
    bool is_unsynced;   /* true if the file record at `at_us` has FLAG_UNSYNCED */
    struct timer pause; /* waits while a search for torn files is advancing */

    struct blob **unread; /* sibling versions of the file record that are still to be examined */
    size_t unread_count;
    struct blob *record;       /* version of the file record that was examined last */
    struct page_cursor cursor; /* position in the extent tree of `record` */
    struct arena arena;        /* memory for `cursor` */
    struct map examined;       /* set of the names of leaf pages that use none of the keys */
    unsigned restarts;
    uint64_t pages_read; /* extent pages read, including those of earlier searches */
};

struct chunk_use *chunk_uses_new(void)
{
    return base_alloc(CHUNK_SEARCHES * sizeof(struct chunk_use));
}

static void unread_clear(struct chunk_use *use)
{
    while (use->unread_count > 0)
        blob_unref(&use->unread[--use->unread_count]);
    free((void *)use->unread);
    use->unread = NULL;
}

static void examined_clear(struct chunk_use *use)
{
    map_free(&use->examined);
    use->examined = (struct map){0};
}

static void search_clear(struct chunk_use *use)
{
    unread_clear(use);
    examined_clear(use);
    arena_free(&use->arena);
}

void chunk_uses_free(struct chunk_use *uses)
{
    for (size_t i = 0; i < CHUNK_SEARCHES; i++) {
        search_clear(&uses[i]);
        blob_unref(&uses[i].record);
    }
    free(uses);
}

static struct toystore_bytes record_key(const struct chunk_use *use, char text[PART_KEY_SIZE_MAX])
{
    return key_part(text, KEY_FILES, &use->file, NULL);
}

static void search_end(struct core *core, struct chunk_use *use, enum chunk_user user)
{
    char text[PART_KEY_SIZE_MAX];
    struct slice name = slice_public(record_key(use, text));
    struct blob *record = use->record;
    struct arena arena = {0};
    struct file_names names;
    search_clear(use);
    use->record = NULL; /* `done` may begin the next search */
    if (record != NULL && file_names_open(&arena, blob_slice(record), &names) == 0)
        for (size_t i = names.count; i-- > 0;)
            name = file_name_is_bucket(names.items[i].key) ? name : names.items[i].key;
    use->done(core, user, name);
    arena_free(&arena);
    blob_unref(&record);
}

static void reread_next(struct core *core, struct chunk_use *use);

static void reread_on_fetched(struct core *core, uint64_t search,
                              const struct toystore_result *result)
{
    struct chunk_use *use = &core->chunk_uses[search];
    if (result->status != TOYSTORE_OK)
        search_end(core, use, USER_FILE);
    else if (++use->readable == use->count)
        search_end(core, use, USER_SERVED);
    else
        reread_next(core, use);
}

static void reread_next(struct core *core, struct chunk_use *use)
{
    struct toystore_request fetch = {.type = TOYSTORE_FETCH,
                                     .key = slice_to_public(blob_slice(use->keys[use->readable]))};
    ask(core, &fetch, NULL, reread_on_fetched, use->search);
}

static void torn_list_on_read(struct core *core, uint64_t search,
                              const struct toystore_result *result);

static void pause_on_timer(struct core *core, struct timer *timer)
{
    struct chunk_use *use = container_of(timer, struct chunk_use, pause);
    if (torn_search_is_busy(core) && !core->stopping) {
        timer_set_after_ms(core, timer, TORN_POLL_MS, pause_on_timer);
        return;
    }
    search_clear(use);
    blob_unref(&use->record);
    use->cursor = (struct page_cursor){0};
    torn_list_get(core, torn_list_on_read, use->search);
}

/* A file that may yet turn out to be torn must not be reported as lost meanwhile. */
static void search_end_used(struct core *core, struct chunk_use *use)
{
    if (use->is_unsynced && torn_search_is_busy(core) && !core->stopping)
        timer_set_after_ms(core, &use->pause, TORN_POLL_MS, pause_on_timer);
    else if (use->is_unsynced && torn_search_is_due(core))
        search_end(core, use, USER_UNKNOWN);
    else if (use->at_us != UINT64_MAX)
        search_end(core, use, USER_SNAPSHOT);
    else if (use->reread == REREAD_IF_USED)
        reread_next(core, use);
    else
        search_end(core, use, USER_FILE);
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

static void record_on_read(struct core *core, uint64_t search,
                           const struct toystore_result *result);

static void read_present(struct core *core, struct chunk_use *use)
{
    char text[PART_KEY_SIZE_MAX];
    struct toystore_request get = {.type = TOYSTORE_GET, .key = record_key(use, text), .strict = 1};
    ask(core, &get, NULL, record_on_read, use->search);
}

/* Reads the record in the snapshot before the one that was read last. */
static void read_earlier(struct core *core, struct chunk_use *use)
{
    const struct retention *plan = &core->retention;
    char text[PART_KEY_SIZE_MAX];
    size_t count = plan->time_count;
    while (count > 0 && plan->times[count - 1] >= use->at_us)
        count--;
    if (!plan->known || count == 0) {
        enum chunk_user nobody = use->exists_now ? USER_NONE : USER_NO_FILE;
        search_end(core, use, plan->known ? nobody : USER_UNKNOWN);
        return;
    }
    use->at_us = plan->times[count - 1];
    struct toystore_request get = {
        .type = TOYSTORE_GET_AT, .key = record_key(use, text), .op.sequence = use->at_us};
    ask_snapshot(core, &get, !plan->incomplete[count - 1], record_on_read, use->search);
}

static void examine_next(struct core *core, struct chunk_use *use);

static struct slice page_name(const struct chunk_use *use, char text[OP_TEXT_SIZE + 1])
{
    op_text(text, &use->cursor.page.page);
    return slice_of(text, OP_TEXT_SIZE);
}

/* A writer may replace the version, and free its pages, faster than a large tree can be read. The
 * search then goes on in the new version, which shares most of the examined leaves. */
static void page_on_failure(struct core *core, struct chunk_use *use, enum toystore_status status)
{
    if (status == TOYSTORE_IO) {
        search_end_used(core, use);
    } else if (status == TOYSTORE_NOT_FOUND && use->at_us == UINT64_MAX &&
               use->restarts++ < RESTARTS_MAX) {
        blob_unref(&use->record);
        read_present(core, use);
    } else {
        search_end(core, use, USER_UNKNOWN);
    }
}

static void page_on_fetched(struct core *core, uint64_t search,
                            const struct toystore_result *result)
{
    struct chunk_use *use = &core->chunk_uses[search];
    char text[OP_TEXT_SIZE + 1];
    struct slice extents;
    if (result->status != TOYSTORE_OK || result->version_count != 1 || core->stopping) {
        page_on_failure(core, use, result->status);
        return;
    }
    if (page_cursor_enter(&use->cursor, slice_public(result->versions[0].value), &extents) != 0 ||
        may_use(use, extents, 0)) {
        search_end_used(core, use);
        return;
    }
    use->pages_read++;
    if (use->cursor.page.height == 0 && use->examined.count < EXAMINED_MAX)
        map_put(&use->examined, page_name(use, text), use);
    examine_next(core, use);
}

/* Makes the next sibling the current version. Returns true if its own extents use a key. */
static bool next_version_may_use(struct chunk_use *use)
{
    struct blob *version = use->unread[--use->unread_count];
    if (use->record != NULL && slice_equal(blob_slice(version), blob_slice(use->record))) {
        blob_unref(&version);
        return false;
    }
    blob_unref(&use->record);
    use->record = version;
    if (use->examined.count == EXAMINED_MAX)
        examined_clear(use); /* the next versions are most like this one */
    struct file_pieces pieces;
    if (file_pieces_open(blob_slice(use->record), &pieces) != 0)
        return true;
    bool wants_pages = key_has_prefix(blob_slice(use->keys[use->count - 1]), KEY_PAGES);
    page_cursor_start(&use->cursor, &use->arena, &pieces,
                      wants_pages ? WALK_BOTH_TREES : WALK_EXTENT_TREE);
    return may_use(use, pieces.extents, pieces.patches.size);
}

/* Returns true if the current page may refer to one of the keys, of which chunks sort first. */
static bool must_read(const struct chunk_use *use)
{
    const struct file_page *page = &use->cursor.page;
    char text[OP_TEXT_SIZE + 1];
    return page->height > 0 || (page->tree == FILE_TREE_EXTENTS &&
                                key_has_prefix(blob_slice(use->keys[0]), KEY_CHUNKS) &&
                                map_get(&use->examined, page_name(use, text)) == NULL);
}

/* Goes on with the next page, the next sibling, or the next snapshot. */
static void examine_next(struct core *core, struct chunk_use *use)
{
    const struct op_id *page = &use->cursor.page.page;
    char text[PART_KEY_SIZE_MAX];
    for (bool is_used = false; !is_used;) {
        bool has_page = use->record != NULL && page_cursor_next(&use->cursor);
        if (!has_page && use->unread_count == 0) {
            read_earlier(core, use);
            return;
        }
        is_used = has_page ? is_wanted(use, KEY_PAGES, page) : next_version_may_use(use);
        if (has_page && !is_used && must_read(use)) {
            struct toystore_request fetch = {.type = TOYSTORE_FETCH,
                                             .key = key_part(text, KEY_PAGES, &use->file, page)};
            ask(core, &fetch, NULL, page_on_fetched, use->search);
            return;
        }
    }
    search_end_used(core, use);
}

/* Begins the search again. */
static void torn_list_on_read(struct core *core, uint64_t search,
                              const struct toystore_result *result)
{
    struct chunk_use *use = &core->chunk_uses[search];
    use->has_torn_list = true;
    use->at_us = UINT64_MAX;
    if (torn_list_take(core, result))
        read_present(core, use);
    else
        search_end(core, use, USER_UNKNOWN);
}

static void record_on_read(struct core *core, uint64_t search, const struct toystore_result *result)
{
    struct chunk_use *use = &core->chunk_uses[search];
    bool exists = result->status == TOYSTORE_OK && result->version_count > 0;
    bool is_absent = result->status == TOYSTORE_NOT_FOUND || result->status == TOYSTORE_EXPIRED ||
                     (result->status == TOYSTORE_IO && use->at_us != UINT64_MAX);
    if (!exists && !is_absent) {
        blob_unref(&use->record);
        search_end(core, use, result->status == TOYSTORE_IO ? USER_FILE : USER_UNKNOWN);
        return;
    }
    unread_clear(use);
    use->is_unsynced = exists && (result->versions[0].attributes.flags & FLAG_UNSYNCED) != 0;
    if (use->is_unsynced && !use->has_torn_list) {
        torn_list_get(core, torn_list_on_read, search);
        return;
    }
    if (use->at_us == UINT64_MAX)
        use->exists_now = exists;
    if (exists)
        use->unread = (struct blob **)base_alloc(result->version_count * sizeof(struct blob *));
    for (size_t i = exists ? result->version_count : 0; i-- > 0;)
        if (result->versions[i].kind != TOYSTORE_TOMBSTONE &&
            !torn_list_has(core, &use->file, &result->versions[i].attributes))
            use->unread[use->unread_count++] = blob_copy(slice_public(result->versions[i].value));
    examine_next(core, use);
}

void chunk_use_find(struct core *core, enum chunk_search search, struct blob *const *keys,
                    size_t count, enum chunk_reread reread, chunk_use_done_fn *done)
{
    struct chunk_use *use = &core->chunk_uses[search];
    assert(use->record == NULL && use->unread == NULL);
    *use = (struct chunk_use){.search = search,
                              .keys = keys,
                              .count = count,
                              .reread = reread,
                              .done = done,
                              .file = key_file(blob_slice(keys[0])),
                              .at_us = UINT64_MAX,
                              .pages_read = use->pages_read};
    read_present(core, use);
}

uint64_t chunk_use_pages_read(const struct core *core, enum chunk_search search)
{
    return core->chunk_uses[search].pages_read;
}
