/* directory_usage_walk: reads a tree level by level, with many directories in each request, in the
 * order of the index. A directory that is renamed during the count may be read on two levels. Its
 * amounts are therefore sorted by its prefix, and only those of the first level count. It may also
 * be read on none; see directory_usage_renames.c. */
#include "core/coord/usage/directory_usage_totals.h"

#include "rules/hidden_bucket_dirs.h"
#include "rules/listing.h"

enum {
    PREFIXES_MAX = 1000,       /* directories in one request */
    PREFIX_BYTES_MAX = 1 << 20 /* bytes of their prefixes */
};

/* The value of a record in a sorter. In that of a level, a name and a prefix follow. */
struct queued {
    uint32_t line;
    uint16_t name_size;
    uint8_t kind;
    bool has_annexes;
};

/* ---- finding directories ---- */

static void queue_place(struct census *census, struct queued queued, struct slice name,
                        struct slice prefix)
{
    struct hash128 token = key_token(prefix);
    queued.name_size = (uint16_t)name.size;
    SORTER_ADD(&census->next_level, BYTES_OF(token), BYTES_OF(queued), name, prefix);
}

/* Hidden directories (annexes) are counted only for
 * possible buckets: top-level directories, and flagged ones that a restore or mirror put deeper. */
void census_queue_subdirectory(struct census *census, const struct sum_place *parent,
                               struct slice name, struct slice prefix, uint32_t flags)
{
    bool is_line = parent->kind == PLACE_TOP;
    struct queued queued = {.line = parent->line,
                            .kind = is_line                       ? PLACE_LINE
                                    : parent->kind == PLACE_ANNEX ? PLACE_ANNEX
                                                                  : PLACE_BELOW,
                            .has_annexes =
                                (flags & FLAG_VERSIONED) || (is_line && census->is_of_root)};
    queue_place(census, queued, slice_of(name.data, is_line ? name.size : 0), prefix);
}

static void queue_annexes(struct census *census, struct slice owner, uint32_t line)
{
    for (enum annex_kind kind = ANNEX_VERSIONS; kind <= ANNEX_UPLOADS; kind++) {
        struct buf prefix = {0};
        annex_prefix(&prefix, owner, kind);
        queue_place(census, (struct queued){.line = line, .kind = PLACE_ANNEX}, slice_of(NULL, 0),
                    buf_slice(&prefix));
        buf_free(&prefix);
    }
}

void census_begin_walk(struct census *census, struct slice prefix)
{
    census->is_of_root = prefix.size == 0;
    queue_place(census, (struct queued){.kind = PLACE_TOP, .has_annexes = !census->is_of_root},
                slice_of(NULL, 0), prefix);
    census_descend(census);
}

/* ---- the amounts of directories ---- */

static void note_amount(struct census *census, struct slice prefix, const struct sum_place *place,
                        struct sum_amount amount)
{
    struct hash128 token = key_token(prefix);
    const uint64_t numbers[] = {place->line,  place->kind,  census->depth,
                                amount.bytes, amount.files, amount.directories};
    struct buf value = {0};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++)
        wire_put_U64(&value, numbers[i]);
    SORTER_ADD(&census->directories, BYTES_OF(token), buf_slice(&value));
    buf_free(&value);
}

struct sum_place census_place_of_amount(struct slice value)
{
    struct cursor cursor = cursor_of(value);
    uint64_t line = 0, kind = 0;
    wire_get_U64(&cursor, &line);
    wire_get_U64(&cursor, &kind);
    return (struct sum_place){.line = (uint32_t)line, .kind = (enum place_kind)kind};
}

void census_count_directories(struct census *census)
{
    struct sorter_record record;
    struct hash128 token = {0};
    uint64_t first_depth = 0;
    sorter_seal(&census->directories);
    while (sorter_next(&census->directories, &record)) {
        struct cursor cursor = cursor_of(record.value);
        struct sum_amount amount = {0};
        uint64_t line = 0, kind = 0, depth = 0;
        uint64_t *numbers[] = {&line,         &kind,         &depth,
                               &amount.bytes, &amount.files, &amount.directories};
        for (size_t i = 0; i < ARRAY_COUNT(numbers); i++)
            wire_get_U64(&cursor, numbers[i]);
        if (!slice_equal(record.key, BYTES_OF(token)))
            first_depth = depth;
        memcpy(&token, record.key.data, sizeof token);
        if (depth == first_depth)
            census_count(census, (uint32_t)line, amount);
    }
    sorter_clear(&census->directories);
}

/* ---- levels ---- */

/* Returns true if this level of the tree equals an earlier one, so that its directories form a
 * cycle. Brent's algorithm detects that without remembering all levels. */
static bool level_repeats(struct census *census)
{
    bool repeats = census->depth > 1 && census->level_digest == census->earlier_digest;
    if ((census->depth & (census->depth - 1)) == 0)
        census->earlier_digest = census->level_digest;
    return repeats;
}

bool census_descend(struct census *census)
{
    if (level_repeats(census))
        sorter_clear(&census->next_level);
    sorter_clear(&census->entries);
    sorter_clear(&census->level);
    return census_enter_level(census);
}

bool census_enter_level(struct census *census)
{
    if (census_sorter_is_empty(&census->next_level))
        return false;
    census->level = census->next_level;
    sorter_init(&census->next_level, &census->scratch);
    sorter_seal(&census->level);
    census->depth++;
    census->level_digest = 0;
    census->last_place = (struct hash128){0};
    return true;
}

bool census_next_directories(struct census *census)
{
    struct buf places = {0}, text = {0};
    struct sorter_record record;
    while (places.size < PREFIXES_MAX * sizeof(struct sum_place) && text.size < PREFIX_BYTES_MAX &&
           sorter_next(&census->level, &record)) {
        if (slice_equal(record.key, BYTES_OF(census->last_place)))
            continue;
        memcpy(&census->last_place, record.key.data, sizeof census->last_place);
        census->level_digest += hash64(record.key);
        struct queued queued;
        struct slice rest = sorter_value_take(record.value, &queued, sizeof queued);
        struct slice prefix = slice_of(rest.data + queued.name_size, rest.size - queued.name_size);
        struct sum_place place = {queued.line, queued.kind, text.size, prefix.size};
        if (place.kind == PLACE_LINE)
            place.line = census_new_line(census, slice_of(rest.data, queued.name_size));
        bool counts = place.kind == PLACE_LINE || place.kind == PLACE_BELOW;
        note_amount(census, prefix, &place, (struct sum_amount){.directories = counts});
        if (queued.has_annexes)
            queue_annexes(census, prefix, place.line);
        buf_append(&places, &place, sizeof place);
        buf_append(&text, prefix.data, prefix.size);
    }
    if (places.size == 0)
        return false;
    census_add_task(census, TASK_DIRECTORIES, buf_take(&places), buf_take(&text));
    return true;
}

/* ---- replies to Sum ---- */

static bool take_subdirectories(struct census *census, const struct sum_place *place,
                                struct slice parent_prefix, const struct wire_list *list)
{
    struct cursor cursor = cursor_of(list->items);
    for (uint32_t i = 0; i < list->count; i++) {
        struct sum_directory directory;
        struct buf key = {0}, prefix = {0};
        if (!sum_directory_read(&cursor, &directory) || directory.name.size > TOYSTORE_KEY_SIZE_MAX)
            return false;
        key_join(&key, parent_prefix, directory.name);
        if (directory.flags & (TOYSTORE_FLAG_MOVING | TOYSTORE_FLAG_PREFIX)) {
            struct queued queued = {.line = place->line, .kind = (uint8_t)place->kind};
            SORTER_ADD(&census->entries, buf_slice(&key), BYTES_OF(queued));
        } else {
            key_entries(&prefix, buf_slice(&key), directory.flags, &directory.file,
                        slice_of(NULL, 0));
            census_queue_subdirectory(census, place, directory.name, buf_slice(&prefix),
                                      directory.flags);
        }
        buf_free(&key);
        buf_free(&prefix);
    }
    return true;
}

static bool take_records(struct census *census, uint32_t line, const struct wire_list *list)
{
    static const uint8_t no_session[SESSION_SIZE];
    struct cursor cursor = cursor_of(list->items);
    uint64_t twin = 0;
    for (uint32_t i = 0; i < list->count; i++) {
        struct op_id file;
        if (!wire_get_OPID(&cursor, &file))
            return false;
        bool is_twin_number = memcmp(file.session.bytes, no_session, SESSION_SIZE) == 0;
        if (!is_twin_number)
            census_add_file(census, (struct sum_file){file, twin, line});
        twin = is_twin_number ? file.sequence : 0;
    }
    return true;
}

bool census_take_directories(struct census *census, struct sum_task *task)
{
    struct sum_reply reply;
    size_t asked = sum_task_count(task) - task->done;
    if (!sum_reply_decode(blob_slice(task->reply), &reply) || reply.done > asked ||
        (reply.done == 0 && reply.after == 0))
        return false;
    struct cursor cursor = cursor_of(reply.items.items);
    for (uint32_t i = 0; i < reply.items.count; i++) {
        struct sum_item item;
        struct slice prefix;
        if (!sum_item_read(&cursor, &item) || item.at >= asked)
            return false;
        struct sum_place place = sum_task_place(task, task->done + item.at, &prefix);
        if (item.files > 0)
            note_amount(census, prefix, &place, (struct sum_amount){item.bytes, item.files, 0});
        if (!take_records(census, place.line, &item.records) ||
            !take_subdirectories(census, &place, prefix, &item.directories))
            return false;
    }
    task->done += reply.done;
    task->after = reply.after;
    blob_unref(&task->after_name);
    task->after_name = reply.after_name.size ? blob_copy(reply.after_name) : NULL;
    return true;
}

/* ---- entries that need a get ---- */

bool census_next_entry(struct census *census)
{
    struct sorter_record record;
    struct queued queued;
    if (!sorter_next(&census->entries, &record))
        return false;
    sorter_value_take(record.value, &queued, sizeof queued);
    struct sum_place place = {queued.line, queued.kind, 0, record.key.size};
    census_add_task(census, TASK_LOOKUP, blob_copy(BYTES_OF(place)), blob_copy(record.key));
    return true;
}

void census_take_entry(struct census *census, struct sum_task *task)
{
    const struct sum_entry *entry = &task->entry;
    struct slice key;
    struct sum_place place = sum_task_place(task, task->done++, &key);
    if (entry->kind == TOYSTORE_DIRECTORY)
        census_queue_subdirectory(census, &place, key_name(key), blob_slice(task->reply),
                                  entry->flags);
    else if (entry->kind == TOYSTORE_REFERENCE)
        census_add_file(census, (struct sum_file){.file = entry->file, .line = place.line});
    else if (entry->kind != TOYSTORE_TOMBSTONE)
        note_amount(census, key_parent(key), &place,
                    (struct sum_amount){stored_blocks(entry->size), 1, 0});
}
