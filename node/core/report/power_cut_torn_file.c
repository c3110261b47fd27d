/* power_cut_torn_file: see power_cut_torn_file.h. A visit reads the record, and then each chunk, up
 * to the first part that is unreadable. That part decides the verdict. A file that is listed
 * already needs no verdict: the visit only collects its parts, to delete them after the record is
 * empty.
 *
 * A name may also have survived without its record, which then was never fsynced. It gets an empty
 * one. */
#include "core/report/power_cut_torn_file.h"

#include "core/losses/losses.h"
#include "core/report/power_cut_torn_search.h"
#include "core/retire/open_file_query.h"
#include "core/view/view.h"
#include "rules/hidden_bucket_dirs.h"
#include "wire/hard_link_list.h"

#include <stdlib.h>

enum { SCAN_TIMEOUT_MS = 10000 };

struct torn_part {
    struct op_id name;
    bool is_page;
};

/*   RECORD    reads the file record
 *   ENTRY     reads the name, if there is no record
 *   PART      reads the next chunk or page
 *   COPIES    asks every storage node what it has of the unreadable part
 *   AGE       reads when that part was stored
 *   SNAPSHOT  looks for the file in the last snapshot before the power cut
 *   IN_USE    asks every member whether it has the file open
 *   EMPTY     puts the empty record
 *   DELETE    deletes the next part */
#define STATE(name) VISIT_##name
#define TO(name)    (1U << VISIT_##name)
#define VISIT_STATES(S)                                                                            \
    S(NEW, NULL, TO(RECORD))                                                                       \
    S(RECORD, read_record, TO(ENTRY) | TO(PART) | TO(DONE))                                        \
    S(ENTRY, read_entry, TO(SNAPSHOT) | TO(EMPTY) | TO(DONE))                                      \
    S(PART, read_part, TO(PART) | TO(COPIES) | TO(IN_USE) | TO(DONE))                              \
    S(COPIES, ask_for_copies, TO(AGE) | TO(DONE))                                                  \
    S(AGE, read_age, TO(SNAPSHOT) | TO(DONE))                                                      \
    S(SNAPSHOT, read_snapshot, TO(DONE))                                                           \
    S(IN_USE, ask_if_open, TO(EMPTY) | TO(DONE))                                                   \
    S(EMPTY, put_empty, TO(DELETE) | TO(DONE))                                                     \
    S(DELETE, delete_part, TO(DELETE) | TO(DONE))                                                  \
    S(DONE, visit_end, 0)
enum { VISIT_STATES(OPERATION_ENUM) };

static void read_record(struct core *core, struct operation *operation);
static void read_entry(struct core *core, struct operation *operation);
static void read_part(struct core *core, struct operation *operation);
static void ask_for_copies(struct core *core, struct operation *operation);
static void read_age(struct core *core, struct operation *operation);
static void read_snapshot(struct core *core, struct operation *operation);
static void ask_if_open(struct core *core, struct operation *operation);
static void put_empty(struct core *core, struct operation *operation);
static void delete_part(struct core *core, struct operation *operation);
static void visit_end(struct core *core, struct operation *operation);

/* Only a listed file is changed. */
static bool visit_holds(struct operation *operation)
{
    return container_of(operation, struct torn_file, operation)->is_listed ||
           operation->state < VISIT_IN_USE || operation->state == VISIT_DONE;
}

OPERATION_TABLE_THAT(visit_table, "torn file", VISIT_STATES, visit_holds)

static void go_on(struct core *core, unsigned state)
{
    operation_move(core, &torn_search_file(core)->operation, state);
}

static void conclude(struct core *core, enum torn_verdict verdict)
{
    torn_search_file(core)->verdict = verdict;
    go_on(core, VISIT_DONE);
}

void torn_file_clear(struct torn_file *file)
{
    arena_free(&file->arena);
    buf_free(&file->parts);
    *file = (struct torn_file){0};
}

static void visit_end(struct core *core, struct operation *operation)
{
    struct torn_file *file = container_of(operation, struct torn_file, operation);
    operation_answer(core, operation, file->verdict == TORN_UNLISTED ? "torn" : "visited");
    struct torn_file ended = *file;
    char text[PART_KEY_SIZE_MAX];
    struct slice name = slice_public(key_part(text, KEY_FILES, &ended.id, NULL));
    struct file_names names;
    *file = (struct torn_file){0}; /* `done` may begin the next visit */
    if (file_names_open(&ended.arena, slice_public(ended.version.value), &names) == 0)
        for (size_t i = names.count; i-- > 0;)
            name = file_name_is_bucket(names.items[i].key) ? name : names.items[i].key;
    ended.done(core, ended.verdict, name);
    torn_file_clear(&ended);
}

/* ---- the parts ---- */

static struct torn_part part_at(const struct torn_file *file, size_t at)
{
    struct torn_part part;
    memcpy(&part, buf_slice(&file->parts).data + at, sizeof part);
    return part;
}

static struct toystore_bytes part_key(const struct torn_file *file, char text[PART_KEY_SIZE_MAX])
{
    struct torn_part part = part_at(file, file->at);
    return key_part(text, part.is_page ? KEY_PAGES : KEY_CHUNKS, &file->id, &part.name);
}

static void add_part(struct torn_file *file, struct op_id name, bool is_page)
{
    struct torn_part part = {name, is_page};
    buf_append(&file->parts, &part, sizeof part);
}

/* Returns false if the extents are malformed. */
static bool add_chunks(struct torn_file *file, struct slice extents, size_t patch_size)
{
    struct file_extent extent;
    struct op_id last = {0};
    for (; extents.size > 0; last = extent.chunk) {
        if (file_extent_take(&extents, patch_size, &extent) != 0)
            return false;
        if (extent.chunk.sequence != 0 && !op_id_equal(&extent.chunk, &last))
            add_part(file, extent.chunk, false);
    }
    return true;
}

static void record_on_read(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct torn_file *file = torn_search_file(core);
    struct file_pieces pieces;
    (void)handle;
    if (result->status == TOYSTORE_NOT_FOUND && result->op.sequence == 0 && file->entry != NULL) {
        go_on(core, VISIT_ENTRY);
        return;
    }
    if (result->status != TOYSTORE_OK) {
        bool is_final = result->status == TOYSTORE_NOT_FOUND || result->status == TOYSTORE_IO;
        conclude(core, is_final ? TORN_NOT : TORN_FAILED);
        return;
    }
    if (result->version_count != 1 || (result->versions[0].attributes.flags &
                                       (FLAG_UNSYNCED | FLAG_VERSIONED)) != FLAG_UNSYNCED) {
        conclude(core, TORN_NOT);
        return;
    }
    struct slice value = arena_copy(&file->arena, slice_public(result->versions[0].value));
    file->version = result->versions[0];
    file->version.value = slice_to_public(value);
    file->is_listed = torn_list_has(core, &file->id, &file->version.attributes);
    if (file_pieces_open(value, &pieces) != 0 ||
        !add_chunks(file, pieces.extents, pieces.patches.size)) {
        conclude(core, TORN_NOT);
        return;
    }
    page_cursor_start(&file->cursor, &file->arena, &pieces, WALK_BOTH_TREES);
    go_on(core, VISIT_PART);
}

static void read_record(struct core *core, struct operation *operation)
{
    const struct torn_file *file = container_of(operation, struct torn_file, operation);
    char text[PART_KEY_SIZE_MAX];
    struct toystore_request get = {
        .type = TOYSTORE_GET, .key = key_part(text, KEY_FILES, &file->id, NULL), .strict = 1};
    ask(core, &get, NULL, record_on_read, 0);
}

static bool is_recent(const struct core *core, const struct torn_file *file)
{
    return file->version.time_us + core->snapshot_clock.offset_us >= file->cut.since_us;
}

/* Adds the chunks of a page. Returns false if that is malformed. */
static bool take_part(struct torn_file *file, struct slice value)
{
    struct slice extents;
    return !part_at(file, file->at).is_page ||
           (page_cursor_enter(&file->cursor, value, &extents) == 0 && add_chunks(file, extents, 0));
}

static void part_on_read(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct torn_file *file = torn_search_file(core);
    bool is_read = result->status == TOYSTORE_OK && result->version_count == 1;
    (void)handle;
    if (!is_read && result->status != TOYSTORE_IO && result->status != TOYSTORE_NOT_FOUND) {
        conclude(core, TORN_FAILED);
    } else if (!is_read && !file->is_listed) {
        go_on(core, VISIT_COPIES);
    } else if ((is_read && !take_part(file, slice_public(result->versions[0].value))) ||
               /* Only a wrong clock makes a torn file seem old, and its first part then decides. */
               (!file->is_listed && !is_recent(core, file))) {
        conclude(core, TORN_NOT);
    } else {
        file->at += sizeof(struct torn_part);
        torn_search_on_progress(core);
        go_on(core, VISIT_PART);
    }
}

static void read_part(struct core *core, struct operation *operation)
{
    struct torn_file *file = container_of(operation, struct torn_file, operation);
    char text[PART_KEY_SIZE_MAX];
    if (file->is_listed)
        file->at = file->parts.size;
    if (file->at == file->parts.size && page_cursor_next(&file->cursor))
        add_part(file, file->cursor.page.page, true);
    if (file->at == file->parts.size) {
        go_on(core, file->is_listed ? VISIT_IN_USE : VISIT_DONE);
        return;
    }
    /* All of it: the beginning of a torn body can be readable. */
    struct toystore_request fetch = {.type = TOYSTORE_FETCH, .key = part_key(file, text)};
    ask(core, &fetch, NULL, part_on_read, 0);
}

/* ---- the verdict ---- */

/* A failed read does not show that every node has answered, nor that no disk is absent. */
static void copies_on_answers(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                              size_t count)
{
    size_t intact = 0, absent = 0, needed = 1;
    bool has_other_cause = false;
    (void)handle;
    for (size_t i = 0; i < count; i++) {
        struct scan_reply reply;
        struct scan_item item;
        if (answers[i].status != TOYSTORE_OK || !scan_reply_decode(answers[i].result, &reply) ||
            reply.status != TOYSTORE_OK) {
            conclude(core, TORN_FAILED);
            return;
        }
        struct cursor cursor = cursor_of(reply.items.items);
        if (reply.items.count == 0)
            continue;
        if (!scan_item_read(&cursor, &item)) {
            conclude(core, TORN_FAILED);
            return;
        }
        intact += item.state == SCAN_INTACT;
        absent += item.state == SCAN_BODY_ABSENT;
        needed = max_size(needed, item.stripe);
        has_other_cause |=
            item.deleted || item.state == SCAN_TOMBSTONE || item.state == SCAN_CORRUPT;
    }
    if (has_other_cause)
        conclude(core, TORN_NOT);
    else if (intact + absent >= needed)
        conclude(core, TORN_WAITS);
    else
        go_on(core, VISIT_AGE);
}

static void ask_for_copies(struct core *core, struct operation *operation)
{
    char text[PART_KEY_SIZE_MAX];
    struct slice key =
        slice_public(part_key(container_of(operation, struct torn_file, operation), text));
    struct buf next = {0};
    size_t count;
    node_id *nodes = view_everybody(core, &count);
    buf_append(&next, key.data, key.size);
    buf_append(&next, "", 1);
    members_call(core, nodes, count, METHOD_SCAN,
                 RPC_PARAMS(scan_request, {.from = key, .to = buf_slice(&next)}), SCAN_TIMEOUT_MS,
                 copies_on_answers, 0);
    buf_free(&next);
    free(nodes);
}

/* Returns the last snapshot that may have been listed before the power cut, or 0. */
static uint64_t last_snapshot_us(const struct core *core, const struct power_cut *cut)
{
    size_t count = core->retention.time_count;
    while (count > 0 && core->retention.times[count - 1] > cut->fence_us)
        count--;
    return count > 0 ? core->retention.times[count - 1] : 0;
}

static void conclude_unless_promised(struct core *core)
{
    if (last_snapshot_us(core, &torn_search_file(core)->cut) != 0)
        go_on(core, VISIT_SNAPSHOT);
    else
        conclude(core, TORN_UNLISTED);
}

/* A node that gives up a corrupt record reports the loss `unreadable`. */
static void entry_on_read(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct torn_file *file = torn_search_file(core);
    (void)handle;
    if (result->status != TOYSTORE_OK) {
        bool is_final = result->status == TOYSTORE_NOT_FOUND || result->status == TOYSTORE_IO;
        conclude(core, is_final ? TORN_NOT : TORN_FAILED);
        return;
    }
    const struct toystore_version *entry = result->versions;
    struct op_id id = op_from_public(entry->attributes.file);
    struct buf record = {0};
    file_names_encode_empty(&record, slice_str(file->entry));
    file->version = (struct toystore_version){
        .attributes = entry->attributes,
        .time_us = entry->time_us,
        .value = slice_to_public(arena_copy(&file->arena, buf_slice(&record)))};
    buf_free(&record);
    file->is_listed = torn_list_has(core, &file->id, &entry->attributes);
    if (entry->kind != TOYSTORE_REFERENCE || !op_id_equal(&id, &file->id) ||
        (entry->attributes.flags & FLAG_UNSYNCED) == 0 || !is_recent(core, file) ||
        losses_may_include(core, LOSS_UNREADABLE))
        conclude(core, TORN_NOT);
    else if (file->is_listed)
        go_on(core, VISIT_EMPTY);
    else
        conclude_unless_promised(core);
}

static void read_entry(struct core *core, struct operation *operation)
{
    const struct torn_file *file = container_of(operation, struct torn_file, operation);
    struct toystore_request get = {
        .type = TOYSTORE_GET, .key = slice_to_public(slice_str(file->entry)), .strict = 1};
    ask(core, &get, NULL, entry_on_read, 0);
}

/* A part's time may be too early, and the record's is from its writer's clock, so the later one
 * counts. Only the part's time shows that it precedes the restart: a chmod changes the record's. */
static void age_on_read(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    const struct torn_file *file = torn_search_file(core);
    (void)handle;
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND) {
        conclude(core, TORN_FAILED);
        return;
    }
    uint64_t offset_us = core->snapshot_clock.offset_us;
    uint64_t part_us = result->status == TOYSTORE_OK ? result->versions[0].time_us : 0;
    if ((part_us < file->cut.since_us && !is_recent(core, file)) ||
        part_us > file->cut.until_us + offset_us)
        conclude(core, TORN_NOT);
    else
        conclude_unless_promised(core);
}

static void read_age(struct core *core, struct operation *operation)
{
    char text[PART_KEY_SIZE_MAX];
    struct toystore_request head = {
        .type = TOYSTORE_FOOTPRINT,
        .key = part_key(container_of(operation, struct torn_file, operation), text)};
    ask(core, &head, NULL, age_on_read, 0);
}

/* A listed snapshot promises as much as an fsync. */
static void snapshot_on_read(struct core *core, uint64_t handle,
                             const struct toystore_result *result)
{
    (void)handle;
    if (result->status == TOYSTORE_NOT_FOUND)
        conclude(core, TORN_UNLISTED);
    else if (result->status == TOYSTORE_OK || result->status == TOYSTORE_IO)
        conclude(core, TORN_NOT);
    else
        conclude(core, TORN_FAILED);
}

static void read_snapshot(struct core *core, struct operation *operation)
{
    const struct torn_file *file = container_of(operation, struct torn_file, operation);
    char text[PART_KEY_SIZE_MAX];
    struct toystore_request get = {.type = TOYSTORE_GET_AT,
                                   .key = key_part(text, KEY_FILES, &file->id, NULL),
                                   .op.sequence = last_snapshot_us(core, &file->cut)};
    ask(core, &get, NULL, snapshot_on_read, 0);
}

/* ---- emptying ---- */

/* A writer that has survived the power cut would continue in the empty file. If its mount is
 * cut off and unknown here, that mount notices it (torn_is_emptied()), and gives the writer an
 * error. */
static void open_on_answers(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                            size_t count)
{
    struct in_use in_use = in_use_evaluate(answers, count);
    (void)handle;
    if (in_use.answered && !in_use.open)
        go_on(core, VISIT_EMPTY);
    else
        conclude(core, TORN_WAITS);
}

static void ask_if_open(struct core *core, struct operation *operation)
{
    in_use_ask(core, &container_of(operation, struct torn_file, operation)->id, NULL, 0,
               open_on_answers, 0);
}

static void empty_on_put(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    (void)handle;
    torn_search_file(core)->at = 0;
    if (result->status == TOYSTORE_OK)
        go_on(core, VISIT_DELETE);
    else
        conclude(core, TORN_WAITS);
}

static void put_empty(struct core *core, struct operation *operation)
{
    const struct torn_file *file = container_of(operation, struct torn_file, operation);
    char text[PART_KEY_SIZE_MAX];
    struct buf value = {0};
    file_pieces_replace(&value, slice_public(file->version.value), slice_str(""), slice_str(""));
    struct toystore_request put = {.type = TOYSTORE_PUT,
                                   .key = key_part(text, KEY_FILES, &file->id, NULL),
                                   .condition = TOYSTORE_IF_MATCH,
                                   .match = &file->version.op,
                                   .match_count = file->version.op.sequence != 0,
                                   .kind = TOYSTORE_INTERNAL,
                                   .attributes = file->version.attributes,
                                   .value = slice_to_public(buf_slice(&value)),
                                   .exclusive = true,
                                   .durable = true,
                                   .strict = 1};
    put.attributes.size = put.attributes.rdev = 0; /* the latter has the bytes in holes */
    put.attributes.flags &= ~FLAG_UNSYNCED;
    put.attributes.mtime_ns = put.attributes.ctime_ns = (int64_t)core_cluster_us(core) * 1000;
    ask(core, &put, NULL, empty_on_put, 0);
    buf_free(&value);
}

/* After a failure, the part is left to the sweep. */
static void part_on_deleted(struct core *core, uint64_t handle,
                            const struct toystore_result *result)
{
    (void)handle, (void)result;
    torn_search_file(core)->at += sizeof(struct torn_part);
    torn_search_on_progress(core);
    go_on(core, VISIT_DELETE);
}

static void delete_part(struct core *core, struct operation *operation)
{
    const struct torn_file *file = container_of(operation, struct torn_file, operation);
    char text[PART_KEY_SIZE_MAX];
    if (file->at == file->parts.size || core->stopping) {
        conclude(core, TORN_NOT);
        return;
    }
    struct toystore_request request = {.type = TOYSTORE_STORE,
                                       .key = part_key(file, text),
                                       .change = TOYSTORE_DELETE,
                                       .exclusive = true,
                                       .kind = TOYSTORE_INTERNAL};
    ask(core, &request, NULL, part_on_deleted, 0);
}

void torn_file_visit(struct core *core, struct op_id id, const char *entry, struct power_cut cut,
                     torn_file_done_fn *done)
{
    struct torn_file *file = torn_search_file(core);
    assert(file->done == NULL);
    *file = (struct torn_file){
        .operation.table = &visit_table, .id = id, .entry = entry, .cut = cut, .done = done};
    go_on(core, VISIT_RECORD);
}
