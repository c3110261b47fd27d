/* file_record_scan: the second half of a check's pass, which compares each file with its names,
 * pages and chunks. File records, pages, chunks and the references from the first half are all
 * ordered by FILEID, so they are joined one file at a time. The first pass takes every file in its
 * scope, and later passes only those with a suspect. */
#include "core/check/check_priv.h"

#include "core/losses/torn_file_list.h"
#include "core/retire/open_file_query.h"

#include <stdlib.h>

/* The writer of a record frees the chunks of the previous version after a pause for readers. If it
 * needs longer than this, they are suspects, which must then last (suspected_problems.c). */
#define RECLAIM_US (6 * 1000000ULL)

static const char *const prefixes[STREAMS] = {[STREAM_OF_RECORDS] = KEY_FILES,
                                              [STREAM_OF_PAGES] = KEY_PAGES,
                                              [STREAM_OF_CHUNKS] = KEY_CHUNKS};

void checked_file_free(struct check *check)
{
    struct checked_file *file = &check->file;
    sorter_clear(&check->sorters[SORTER_FILE_NAMES]);
    buf_free(&file->live_names);
    arena_free(&file->arena);
    file_parts_free(check);
    *file = (struct checked_file){.step = FILE_NEXT};
}

void check_files_begin(struct check *check)
{
    assert(check->file.step == FILE_NEXT);
    if (check->pass == 1 && check->last_file.sequence == 0)
        check->result.summary.chunks = check->result.summary.stored_chunks = 0;
    stream_open(check, STREAM_OF_RECORDS, KEY_FILES, KEY_RESERVED "/files0");
    stream_open(check, STREAM_OF_PAGES, KEY_PAGES, KEY_RESERVED "/pages0");
    stream_open(check, STREAM_OF_CHUNKS, KEY_CHUNKS, KEY_RESERVED "/chunks0");
    for (unsigned id = STREAM_OF_RECORDS; check->last_file.sequence != 0 && id < STREAMS; id++) {
        char text[PART_KEY_SIZE_MAX];
        stream_seek(&check->streams[id],
                    slice_public(key_part(text, prefixes[id], &check->last_file, NULL)));
        buf_append(&check->streams[id].from, "0", 1); /* '0' follows '/' */
    }
}

/* Like stream_peek(), but passes the keys that have no FILEID, to which nothing can refer. */
static enum stream_state peek_file(struct core *core, struct check *check, enum stream_id id,
                                   struct slice *ret_key, struct op_id *ret_file)
{
    enum stream_state state;
    while ((state = stream_peek(core, check, id, ret_key)) == STREAM_HAS_KEY) {
        *ret_file = key_file(*ret_key);
        if (ret_file->sequence != 0)
            break;
        struct arena arena = {0};
        struct scanned scanned;
        stream_take(core, check, id, &arena, *ret_key, &scanned);
        arena_free(&arena);
    }
    return state;
}

/* Like stream_peek(), for the keys of the current file. */
static enum stream_state peek_own(struct core *core, struct check *check, enum stream_id id,
                                  struct slice *ret_key)
{
    struct op_id file;
    enum stream_state state = peek_file(core, check, id, ret_key, &file);
    return state == STREAM_HAS_KEY && !op_id_equal(&file, &check->file.id) ? STREAM_AT_END : state;
}

/* ---- choosing the next file ---- */

static enum stream_state find_next(struct core *core, struct check *check, struct op_id *ret)
{
    struct sorter_record record;
    if (check->pass > 1) {
        if (!sorter_next(&check->sorters[SORTER_SUSPECT_FILES], &record))
            return STREAM_AT_END;
        *ret = op_of_key(record.key.data);
        sorter_value_take(record.value, &check->file.has_unreferenced, sizeof(bool));
        return STREAM_HAS_KEY;
    }
    bool found = sorter_peek(&check->sorters[SORTER_REFERENCES], &record), waits = false;
    if (found)
        *ret = op_of_key(record.key.data);
    for (unsigned id = STREAM_OF_RECORDS; check_is_whole(check) && id < STREAMS; id++) {
        struct slice key;
        struct op_id file;
        enum stream_state state = peek_file(core, check, id, &key, &file);
        waits = waits || state == STREAM_WAITS;
        if (state == STREAM_HAS_KEY && (!found || op_id_compare(&file, ret) < 0)) {
            *ret = file;
            found = true;
        }
    }
    return waits ? STREAM_WAITS : found ? STREAM_HAS_KEY : STREAM_AT_END;
}

/* ---- the names ---- */

static void take_reference(struct check *check, const struct reference *name)
{
    struct checked_file *file = &check->file;
    file->is_wanted = file->is_wanted || name->is_wanted;
    if (name->copy.sequence != 0) {
        struct needed_copy *copy = arena_alloc(&file->arena, sizeof *copy);
        *copy = (struct needed_copy){file->copies, name->copy, name->views,
                                     arena_copy(&file->arena, name->entry)};
        file->copies = copy;
        return;
    }
    file->named |= name->views;
    file->certainly_named |= name->role != NAME_IS_CHANGING ? name->views : 0;
    if (name->views & VIEW_LIVE) {
        struct live_name live = {hash128(name->entry), name->role == NAME_IS_LINK};
        buf_append(&file->live_names, &live, sizeof live);
    }
    reference_add(&check->sorters[SORTER_FILE_NAMES], slice_of(NULL, 0), name);
}

/* Takes the references to the file, and passes those to earlier files. */
static bool read_names(struct core *core, struct check *check)
{
    struct sorter *references = &check->sorters[SORTER_REFERENCES];
    for (struct sorter_record record; check_sorters_ready(core, check); sorter_pop(references)) {
        if (!sorter_peek(references, &record))
            return true;
        struct reference name = reference_of(record.value);
        int order = op_id_compare(&name.file, &check->file.id);
        if (order > 0)
            return true;
        if (order == 0)
            take_reference(check, &name);
    }
    return false;
}

static void seek_file(struct check *check)
{
    for (unsigned stream = STREAM_OF_RECORDS; stream < STREAMS; stream++) {
        char text[PART_KEY_SIZE_MAX];
        stream_seek(&check->streams[stream],
                    slice_public(key_part(text, prefixes[stream], &check->file.id, NULL)));
    }
}

/* The findings of a file need its names. */
static bool keep_names(struct core *core, struct check *check)
{
    if (!op_id_equal(&check->suspects.last_file, &check->file.id))
        return true;
    for (struct sorter_record record; check_sorters_ready(core, check);) {
        if (!sorter_next(&check->sorters[SORTER_FILE_NAMES], &record))
            return true;
        struct reference name = reference_of(record.value);
        suspects_note_name(check, &name);
    }
    return false;
}

/* ---- the file record ---- */

static void note_record_lost(struct check *check, view_set views)
{
    char text[PART_KEY_SIZE_MAX];
    const struct op_id *file = &check->file.id;
    if (views != 0)
        suspect_note(check,
                     &(struct suspect){.kind = CHECK_LOST,
                                       .key = slice_public(key_part(text, KEY_FILES, file, NULL)),
                                       .file = *file,
                                       .views = views});
}

/* Returns the views in which a name may lack the record. A link can race with the removal of the
 * last name, and readers then take the record's tombstone for the removal of the link. */
static view_set removed_in(const struct check *check, const struct record *record)
{
    const struct op_id *file = &check->file.id;
    view_set views = retention_forgets(&check->views.plan, file, file, 0) ? ~VIEW_LIVE : 0;
    if (record->has_register && record->reg.version.kind == TOYSTORE_TOMBSTONE)
        views |= views_since(&check->views, record->reg.since_us);
    return views;
}

static void check_record(struct core *core, struct check *check, struct arena *arena,
                         const struct scanned *scanned)
{
    struct checked_file *file = &check->file;
    const struct record *record = &scanned->record;
    view_set wanted = file->named | VIEW_LIVE, found = 0, torn = 0, shown_views = 0;
    struct shown_list shown;
    views_show(&check->views, arena, scanned->key, record, &shown);
    file->parts.versions = base_alloc((shown.count + 1) * sizeof *file->parts.versions);
    for (size_t i = 0; i < shown.count; i++) {
        const struct shown *item = &shown.items[i];
        shown_views |= item->views;
        if (item->how == OLD_VERSION_LOST || (item->views & wanted) == 0)
            continue;
        if (item->version->attributes.flags & FLAG_UNSYNCED)
            torn_list_refresh(core); /* for the later passes */
        if (torn_list_has(core, &file->id, &item->version->attributes)) {
            torn |= item->views;
            continue;
        }
        struct file_version *version = &file->parts.versions[file->parts.version_count++];
        *version = (struct file_version){.op = item->version->op, .views = item->views & wanted};
        if (item->how == OLD_VERSION_COPIED)
            version->copy = old_version_copy_name(&version->op, item->version->value);
        else
            version->value = blob_copy(item->version->value);
        found |= version->views;
    }
    const struct toystore_attributes unsynced = {.flags = FLAG_UNSYNCED};
    if ((file->certainly_named & ~found) != 0)
        torn_list_refresh(core);
    if (record->has_register && torn_list_has(core, &file->id, &unsynced))
        torn |= ~shown_views & ~VIEW_LIVE; /* these had the name without the record */
    file->parts.unreadable = file->certainly_named & ~found & ~torn & ~removed_in(check, record);
    file->may_use_any_chunk = torn != 0 || (scanned->copies == 0 && scanned->corrupt > 0) ||
                              version_is_recent(core, &record->reg.version, RECLAIM_US);
    if (found != 0)
        suspect_note_copies(
            core, check, scanned,
            (struct suspect){.version = record->reg.version.op, .file = file->id, .views = found});
    if (found & VIEW_LIVE) {
        assert(shown.items[0].views & VIEW_LIVE);
        links_compare(core, check, scanned->key, shown.items[0].version);
    }
}

static bool read_record(struct core *core, struct check *check)
{
    struct arena arena = {0};
    struct scanned scanned = {0};
    struct slice key;
    if (torn_search_is_busy(core)) { /* or a torn file would count as lost */
        check->not_before_us = core->now_us + CHECK_RETRY_MS * 1000ULL;
        return check_may_ask(core, check);
    }
    enum stream_state state = peek_own(core, check, STREAM_OF_RECORDS, &key);
    if (state == STREAM_WAITS)
        return false;
    if (state == STREAM_HAS_KEY)
        stream_take(core, check, STREAM_OF_RECORDS, &arena, key, &scanned);
    check_record(core, check, &arena, &scanned);
    arena_free(&arena);
    return true;
}

/* ---- pages and chunks ---- */

static void note_copy(const struct core *core, struct check *check, const struct scanned *scanned,
                      const struct needed_copy *copy)
{
    suspect_note_copies(
        core, check, scanned,
        (struct suspect){.file = check->file.id, .entry = copy->entry, .views = copy->views});
}

/* A chunk that has been deleted stays readable only for snapshots. */
static void note_part(const struct core *core, struct check *check, const struct scanned *scanned,
                      const struct part *part)
{
    struct suspect like = {.key = scanned->key, .file = check->file.id, .views = part->views};
    view_set lost = scanned->deleted ? part->views & VIEW_LIVE : 0;
    if (scanned->absent == 0)
        lost |= part->unreadable;
    like.views &= ~lost;
    if (like.views != 0)
        suspect_note_copies(core, check, scanned, like);
    like.views = lost;
    like.kind = CHECK_LOST;
    if (lost != 0)
        suspect_note(check, &like);
}

/* A running writer may be about to publish its chunk
 * (protocol/orphaned-chunks.md#deleting-a-chunk). */
static void note_unreferenced(struct check *check, const struct scanned *scanned,
                              const struct op_id *name)
{
    const struct checked_file *file = &check->file;
    if (!check_is_whole(check) || scanned->deleted || file->may_use_any_chunk ||
        check_may_write(check, &name->session))
        return;
    /* Every version of the record, and every page of each, has been read. */
    assert(file->parts.step == PARTS_COMPLETE);
    assert(file->parts.unreadable == 0 && !file->parts.has_unreadable_page);
    suspect_note(check, &(struct suspect){.kind = CHECK_UNREFERENCED,
                                          .key = scanned->key,
                                          .file = file->id,
                                          .views = VIEW_LIVE,
                                          .have = scanned->size});
}

/* Judges a stored page or chunk. `part` is NULL if no version needs it. */
static void check_part(const struct core *core, struct check *check, enum stream_id id,
                       const struct part *part, const struct scanned *scanned)
{
    struct op_id name = key_part_name(scanned->key);
    bool is_referenced = part != NULL;
    if (part != NULL)
        note_part(core, check, scanned, part);
    for (struct needed_copy *copy = check->file.copies; copy != NULL; copy = copy->next) {
        if (copy->views == 0 || id != STREAM_OF_CHUNKS || !op_id_equal(&copy->name, &name))
            continue;
        note_copy(core, check, scanned, copy);
        copy->views = 0;
        is_referenced = true;
    }
    if (!is_referenced)
        note_unreferenced(check, scanned, &name);
    check->result.summary.stored_chunks += scanned->size > 0 && check->pass == 1;
    check->result.summary.chunks += is_referenced && check->pass == 1;
}

static void note_missing(const struct core *core, struct check *check, enum stream_id id,
                         const struct part *part)
{
    char text[PART_KEY_SIZE_MAX];
    struct scanned none = {
        .key = slice_public(key_part(text, prefixes[id], &check->file.id, &part->name))};
    note_part(core, check, &none, part);
}

/* Joins the pages or chunks that the versions need with the stored ones. Both are in name order. */
static bool join_parts(struct core *core, struct check *check, enum stream_id id)
{
    struct part *needed = &check->file.needed;
    struct scanned scanned;
    struct slice key;
    for (;;) {
        enum stream_state wanted = extents_next_part(core, check, id, needed);
        enum stream_state stored =
            wanted != STREAM_WAITS ? peek_own(core, check, id, &key) : STREAM_WAITS;
        if (stored == STREAM_WAITS || (stored == STREAM_AT_END && wanted == STREAM_AT_END))
            return stored == STREAM_AT_END;
        int order = stored == STREAM_AT_END ? -1 : 1;
        if (stored == STREAM_HAS_KEY && wanted == STREAM_HAS_KEY) {
            struct op_id name = key_part_name(key);
            order = name.sequence != 0 ? op_id_compare(&needed->name, &name) : 1;
        }
        if (order < 0) {
            note_missing(core, check, id, needed);
        } else {
            stream_take(core, check, id, NULL, key, &scanned);
            check_part(core, check, id, order == 0 ? needed : NULL, &scanned);
        }
        if (order <= 0)
            *needed = (struct part){0};
    }
}

static void note_unseen_copies(const struct core *core, struct check *check)
{
    char text[PART_KEY_SIZE_MAX];
    for (const struct needed_copy *copy = check->file.copies; copy != NULL; copy = copy->next) {
        struct scanned none = {
            .key = slice_public(key_part(text, KEY_CHUNKS, &check->file.id, &copy->name))};
        if (copy->views != 0)
            note_copy(core, check, &none, copy);
    }
}

static void file_on_in_use(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                           size_t count)
{
    struct check *check = check_find(core, handle);
    if (check == NULL || check->problem[0] != '\0')
        return;
    assert(check->file.step == FILE_IN_USE && check->pass == CHECK_PASSES);
    struct in_use in_use = in_use_evaluate(answers, count);
    check->file.may_use_any_chunk = in_use.open || !in_use.answered;
    check->file.step = FILE_PAGES;
    check_continue(core, check);
}

/* Before chunks count as leaked, asks whether a mount has their file open, as the sweep does.
 * Returns true if it has asked. */
static bool ask_if_open(struct core *core, struct check *check)
{
    const struct checked_file *file = &check->file;
    if (check->pass < CHECK_PASSES || file->may_use_any_chunk || !file->has_unreferenced)
        return false;
    in_use_ask(core, &file->id, NULL, 0, file_on_in_use, check->operation.handle);
    return true;
}

/* ---- all files ---- */

/* Returns false if the step has to wait. */
static bool take_step(struct core *core, struct check *check)
{
    struct checked_file *file = &check->file;
    switch (file->step) {
    case FILE_NEXT:
        break;
    case FILE_NAMES:
        if (!read_names(core, check))
            return false;
        if (!file->is_wanted) {
            checked_file_free(check);
            break;
        }
        sorter_seal(&check->sorters[SORTER_FILE_NAMES]);
        seek_file(check);
        file->step = FILE_RECORD;
        break;
    case FILE_RECORD:
        if (!read_record(core, check))
            return false;
        file->step = FILE_EXTENTS;
        break;
    case FILE_EXTENTS:
        if (!extents_continue(core, check))
            return false;
        note_record_lost(check, file->parts.unreadable);
        file->may_use_any_chunk = file->may_use_any_chunk || file->parts.unreadable != 0 ||
                                  file->parts.has_unreadable_page;
        file->step = ask_if_open(core, check) ? FILE_IN_USE : FILE_PAGES;
        break;
    case FILE_IN_USE:
        return false;
    case FILE_PAGES:
        if (!join_parts(core, check, STREAM_OF_PAGES))
            return false;
        file->step = FILE_CHUNKS;
        break;
    case FILE_CHUNKS:
        if (!join_parts(core, check, STREAM_OF_CHUNKS))
            return false;
        note_unseen_copies(core, check);
        file->step = FILE_END;
        break;
    case FILE_END:
        if (!keep_names(core, check))
            return false;
        checked_file_free(check);
        break;
    }
    return true;
}

bool check_files_continue(struct core *core, struct check *check)
{
    struct checked_file *file = &check->file;
    while (check_sorters_ready(core, check)) {
        if (file->step != FILE_NEXT) {
            if (!take_step(core, check))
                return false;
            continue;
        }
        if (checkpoint_save_if_due(core, check, HALF_FILES))
            return false;
        enum stream_state state = find_next(core, check, &file->id);
        if (state == STREAM_AT_END)
            sorter_clear(&check->sorters[SORTER_REFERENCES]);
        if (state != STREAM_HAS_KEY)
            return state == STREAM_AT_END;
        file->is_wanted = check_is_whole(check) || check->pass > 1;
        file->step = FILE_NAMES;
        check->last_file = file->id;
    }
    return false;
}
