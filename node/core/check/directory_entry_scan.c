/* directory_entry_scan: the first half of a check's pass, which reads every directory entry. An
 * inline file is checked at once, and takes no memory. A directory becomes an edge of the graph
 * (directory_reachability.c). A name that needs a file record or a copy becomes a reference, for
 * the second half (file_record_scan.c).
 *
 * It also reads the garbage lists, whose pages and chunks are not leaked
 * (protocol/open-files.md#garbage). An item leaves its list only after they are deleted, so the
 * lists must be read before the chunks. */
#include "core/check/check_priv.h"

#include "rules/open_files.h"
#include "rules/rename_intent.h"
#include "rules/sibling_name.h"

/* All keys that are not internal, and the garbage lists. '0' follows '/'. */
static const struct {
    const char *from, *to;
} ranges[] = {{"", KEY_RESERVED "/"},
              {KEY_DIRS, KEY_RESERVED "/dirs0"},
              {KEY_RESERVED "0", ""},
              {KEY_GARBAGE_LISTS, KEY_RECLAIM "garbage0"}};

/* An old version of a directory that can be followed only once its value has been fetched. In
 * SORTER_COPIED_DIRECTORIES, the key of its entry follows. */
struct copied_directory {
    view_set views;
    struct op_id op, copy;
    struct toystore_attributes attributes;
};

/* ---- one entry ---- */

static void add_reference(struct check *check, struct slice key, struct reference like)
{
    like.entry = key;
    if (check->pass == 1 || suspects_may_have_file(&check->suspects, &like.file))
        reference_add(&check->sorters[SORTER_FOUND_REFERENCES], slice_of(NULL, 0), &like);
}

/* A finding must name the conflict file, or the administrator deletes the intact file instead. */
static void follow_conflict_file(struct check *check, struct slice key,
                                 const struct version *version, struct reference like)
{
    char suffix[SIBLING_SUFFIX_SIZE];
    sibling_name_suffix(suffix, version->time_us, version->node);
    like.file = op_from_public(version->attributes.file);
    if (like.file.sequence == 0)
        like.file = version->op;
    like.suffix = slice_str(suffix);
    add_reference(check, key, like);
}

/* Follows an entry to its directory or its file record. `like` has the views and the role. */
static void follow(struct check *check, struct slice key, const struct standing *entry,
                   const struct op_id *version, struct reference like)
{
    like.file = op_from_public(entry->attributes.file);
    if (like.file.sequence == 0)
        like.file = *version;
    if (entry->kind == TOYSTORE_REFERENCE) {
        add_reference(check, key, like);
    } else if (entry->kind == TOYSTORE_FILE && check->pass > 1) {
        /* A record without a name may be that of an inline file whose promotion is unfinished. */
        like.role = NAME_IS_CHANGING;
        add_reference(check, key, like);
    } else if (entry->kind == TOYSTORE_DIRECTORY) {
        struct buf prefix = {0};
        key_entries(&prefix, key, entry->attributes.flags, &like.file, entry->value);
        directory_fact_name(&check->sorters[SORTER_DIRECTORIES], buf_slice(&prefix), key,
                            like.views, like.role == NAME_IS_CHANGING ? EDGE_CHANGING : EDGE_NAME);
        buf_free(&prefix);
    }
}

/* A claim's entry depends on the other name, which is read at another time, so both of its
 * entries count. */
static bool follow_intent(struct check *check, struct slice key, const struct version *version,
                          struct reference like)
{
    struct toystore_version stored = {.kind = TOYSTORE_DIRECTORY,
                                      .attributes = version->attributes,
                                      .value = slice_to_public(version->value)};
    struct rename_end end;
    if (!rename_intent_decode(&(struct toystore_result){.versions = &stored, .version_count = 1},
                              NULL, &end))
        return false;
    like.role = NAME_IS_CHANGING;
    if (end.state != MOVING_DONE)
        follow(check, key, &end.here, &version->op, like);
    if (end.state != MOVING_BEGUN)
        follow(check, key, &end.comes, &version->op, like);
    return true;
}

static void note_lost(struct check *check, struct slice key, view_set views)
{
    suspect_note(check,
                 &(struct suspect){.kind = CHECK_LOST, .key = key, .entry = key, .views = views});
}

static void follow_version(struct check *check, struct slice key, const struct version *version,
                           struct reference like)
{
    struct standing entry = {
        .kind = version->kind, .attributes = version->attributes, .value = version->value};
    if (version->kind != TOYSTORE_DIRECTORY || !(version->attributes.flags & TOYSTORE_FLAG_MOVING))
        follow(check, key, &entry, &version->op, like);
    else if (!follow_intent(check, key, version, like))
        note_lost(check, key, like.views);
}

static void follow_copy(struct check *check, struct slice key, const struct version *version,
                        struct reference like)
{
    struct reference copy = like;
    copy.file = version->op;
    copy.copy = old_version_copy_name(&version->op, version->value);
    add_reference(check, key, copy);
    if (version->kind != TOYSTORE_DIRECTORY ||
        !(version->attributes.flags & (TOYSTORE_FLAG_MOVING | TOYSTORE_FLAG_PREFIX))) {
        follow_version(check, key, version, like);
        return;
    }
    struct copied_directory copied = {like.views, version->op, copy.copy, version->attributes};
    SORTER_ADD(&check->sorters[SORTER_COPIED_DIRECTORIES], slice_of(NULL, 0), BYTES_OF(copied),
               key);
}

static void check_entry(struct core *core, struct check *check, struct arena *arena,
                        const struct scanned *scanned)
{
    struct slice key = scanned->key;
    struct shown_list shown;
    views_show(&check->views, arena, key, &scanned->record, &shown);
    bool is_corrupt = scanned->copies == 0 && scanned->corrupt > 0;
    if (key.size == 0 || (shown.count == 0 && !is_corrupt))
        return;
    directories_enter(check, key_parent(key));
    if (is_corrupt)
        note_lost(check, key, check->views.all);
    view_set views = 0;
    for (size_t i = 0; i < shown.count; i++) {
        const struct shown *item = &shown.items[i];
        struct reference like = {.views = item->views};
        if (scanned->record.sloppy_count > 0)
            like.role = NAME_IS_SIBLING;
        if (item->how == OLD_VERSION_LOST)
            note_lost(check, key, item->views);
        else if (item->how == OLD_VERSION_COPIED)
            follow_copy(check, key, item->version, like);
        else if (i > 0 && (item->views & VIEW_LIVE) && item->version->kind == TOYSTORE_REFERENCE)
            follow_conflict_file(check, key, item->version, like);
        else
            follow_version(check, key, item->version, like);
        if ((item->views & VIEW_LIVE) && item->version != NULL)
            versions_note_entry(&check->directories, item->version);
        views |= item->views;
    }
    if (is_corrupt || (views & VIEW_LIVE)) {
        struct entry_counts *counts = &check->directories.counts;
        counts->live_entries++;
        counts->live_files += is_corrupt || shown.items[0].version->kind != TOYSTORE_DIRECTORY;
    }
    if (!is_corrupt)
        suspect_note_copies(core, check, scanned,
                            (struct suspect){.version = scanned->record.reg.version.op,
                                             .entry = key,
                                             .views = views});
}

/* ---- one garbage list ---- */

static void note_garbage(struct check *check, const char *prefix, const struct op_id *file,
                         struct wire_list names)
{
    struct cursor cursor = cursor_of(names.items);
    char text[PART_KEY_SIZE_MAX];
    struct op_id name;
    for (uint32_t i = 0; i < names.count && wire_get_OPID(&cursor, &name); i++)
        suspects_note_referenced(check, slice_public(key_part(text, prefix, file, &name)));
}

/* The collector cannot free what a malformed list names either, so that is leaked. */
static void read_garbage_list(struct check *check, const struct record *record)
{
    struct garbage_list list;
    struct garbage_item item;
    if (!record->has_register || record->reg.version.kind == TOYSTORE_TOMBSTONE ||
        !garbage_list_decode(record->reg.version.value, &list))
        return;
    struct cursor cursor = cursor_of(list.files.items);
    for (uint32_t i = 0; i < list.files.count && garbage_item_read(&cursor, &item); i++) {
        note_garbage(check, KEY_CHUNKS, &item.file, item.chunks);
        note_garbage(check, KEY_PAGES, &item.file, item.pages);
    }
}

/* ---- all entries ---- */

static void take_key(struct core *core, struct check *check, struct slice key)
{
    struct arena arena = {0};
    struct scanned scanned;
    stream_take(core, check, STREAM_OF_NAMES, &arena, key, &scanned);
    if (key_has_prefix(key, KEY_GARBAGE_LISTS))
        read_garbage_list(check, &scanned.record);
    else if (!key_has_prefix(key, KEY_DIRS) || key_parent(key).size >= strlen(KEY_DIRS))
        check_entry(core, check, &arena, &scanned);
    else if (scanned.record.has_register && scanned.record.reg.version.kind != TOYSTORE_TOMBSTONE)
        directories_note_location(check, key, &scanned.record.reg.version);
    arena_free(&arena);
}

/* The reference to a copy reports it if it is lost. */
static bool follow_copied_directories(struct core *core, struct check *check)
{
    struct sorter *sorter = &check->sorters[SORTER_COPIED_DIRECTORIES];
    for (struct sorter_record record; check_sorters_ready(core, check); sorter_pop(sorter)) {
        if (!sorter_peek(sorter, &record)) {
            sorter_clear(sorter);
            return true;
        }
        struct copied_directory copied;
        struct slice entry = sorter_value_take(record.value, &copied, sizeof copied);
        char text[PART_KEY_SIZE_MAX];
        struct slice key = slice_public(key_part(text, KEY_CHUNKS, &copied.op, &copied.copy));
        struct blob *value;
        enum fetch_state state = fetch_value(core, check, key, &value);
        if (state == FETCH_WAITS)
            return false;
        if (state == FETCH_DONE)
            follow_version(check, entry,
                           &(struct version){.op = copied.op,
                                             .kind = TOYSTORE_DIRECTORY,
                                             .attributes = copied.attributes,
                                             .value = blob_slice(value)},
                           (struct reference){.views = copied.views});
        fetch_drop(check, key);
    }
    return false;
}

void check_names_begin(struct check *check, struct slice after)
{
    struct scan_stream *stream = &check->streams[STREAM_OF_NAMES];
    assert(check->name_range < ARRAY_COUNT(ranges));
    stream_open(check, STREAM_OF_NAMES, ranges[check->name_range].from,
                ranges[check->name_range].to);
    if (after.size == 0)
        return;
    buf_append(&stream->taken, after.data, after.size);
    stream_seek(stream, after);
    buf_append(&stream->from, "", 1); /* the least key above it */
}

bool check_names_continue(struct core *core, struct check *check)
{
    while (check->name_range < ARRAY_COUNT(ranges)) {
        struct slice key;
        if (!check_sorters_ready(core, check) || checkpoint_save_if_due(core, check, HALF_NAMES))
            return false;
        enum stream_state state = stream_peek(core, check, STREAM_OF_NAMES, &key);
        if (state == STREAM_WAITS)
            return false;
        if (state == STREAM_HAS_KEY)
            take_key(core, check, key);
        else if (++check->name_range < ARRAY_COUNT(ranges))
            check_names_begin(check, slice_of(NULL, 0));
        else
            sorter_seal(&check->sorters[SORTER_COPIED_DIRECTORIES]);
    }
    return follow_copied_directories(core, check);
}
