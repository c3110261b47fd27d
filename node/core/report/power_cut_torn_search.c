/* power_cut_torn_search: see power_cut_torn_search.h. The search lists the file records page by
 * page, and visits those that are unsynced and recent (power_cut_torn_file.h). It adds the torn
 * ones to the cluster's list in batches, and then visits them again.
 *
 * Each node that has crashed searches on its own. The conditional put of the list decides which of
 * them reports a file. The notes of the power cuts stay in the store until the search has ended. */
#include "core/report/power_cut_torn_search.h"

#include "base/name_quoting.h"
#include "core/admin_log/admin_log.h"
#include "core/losses/losses.h"
#include "core/members/protocol_version.h"
#include "core/repair/chunk_refetch.h"
#include "core/report/lost_data.h"
#include "core/report/key_to_path.h"
#include "core/report/power_cut_torn_file.h"
#include "core/report/power_cut_torn_names.h"
#include "core/view/view.h"

#include <stdlib.h>

enum {
    NOTES_MAX = 1000,
    BATCH_MAX = 256,
    RETRY_MS = 200,
    REVISIT_MS = 2000,
    STALLED_MS = 20000,
    WRONG_CLOCK_S = 86400 /* a file's ctime is from the clock of its writer */
};

/*   NOTES  reads the notes of the power cuts
 *   NEXT   chooses the next step
 *   NAMES  scans a page of this node's index or keys (power_cut_torn_names.h)
 *   LIST   lists a page of file records
 *   VISIT  visits a file
 *   PATHS  finds the paths of the batch
 *   READ   reads the list of torn files
 *   ADD    adds the batch to that list
 *   PAUSE  waits for absent nodes, or after a failure */
#define STATE(name) SEARCH_##name
#define TO(name)    (1U << SEARCH_##name)
#define SEARCH_STATES(S)                                                                           \
    S(NEW, NULL, TO(NOTES))                                                                        \
    S(NOTES, read_notes, TO(NEXT) | TO(DONE))                                                      \
    S(NEXT, choose_next, TO(NAMES) | TO(LIST) | TO(VISIT) | TO(PATHS) | TO(PAUSE) | TO(DONE))      \
    S(NAMES, scan_names, TO(NEXT))                                                                 \
    S(LIST, list_records, TO(NEXT) | TO(PAUSE))                                                    \
    S(VISIT, visit_file, TO(NEXT) | TO(PAUSE))                                                     \
    S(PATHS, find_paths, TO(READ))                                                                 \
    S(READ, read_list, TO(ADD) | TO(NEXT) | TO(PAUSE))                                             \
    S(ADD, NULL, TO(READ) | TO(PAUSE))                                                             \
    S(PAUSE, NULL, TO(NEXT))                                                                       \
    S(DONE, search_end, 0)
enum { SEARCH_STATES(OPERATION_ENUM) };

struct torn_search {
    struct operation operation;
    struct timer pause;
    struct batch removal; /* deletes the stored notes of the power cuts when the search ends */
    struct power_cut cut; /* time range that covers all noted power cuts */
    uint64_t after;       /* listing cookie of the last file record that was listed */
    bool has_listed_all;
    bool is_revisiting;
    /* FILEIDs (struct op_id) to visit now, and to visit after the others. */
    struct buf queue, waiting;
    struct torn_names names;
    struct map entries; /* the text of a FILEID -> the key of a name that lacks its record */
    struct torn_file file;

    /* The batch: torn files that this node has not seen in the list. */
    struct op_id files[BATCH_MAX];
    char *paths[BATCH_MAX];
    size_t count;
};

static void read_notes(struct core *core, struct operation *operation);
static void choose_next(struct core *core, struct operation *operation);
static void scan_names(struct core *core, struct operation *operation);
static void list_records(struct core *core, struct operation *operation);
static void visit_file(struct core *core, struct operation *operation);
static void find_paths(struct core *core, struct operation *operation);
static void read_list(struct core *core, struct operation *operation);
static void search_end(struct core *core, struct operation *operation);

OPERATION_TABLE(search_table, "torn search", SEARCH_STATES)

struct torn_search *torn_search_new(void)
{
    struct torn_search *search = base_alloc(sizeof *search);
    search->operation.table = &search_table;
    return search;
}

void torn_search_free(struct torn_search *search)
{
    while (search->count > 0)
        free(search->paths[--search->count]);
    torn_file_clear(&search->file);
    torn_names_free(&search->names);
    map_free_with_values(&search->entries);
    batch_free(&search->removal);
    buf_free(&search->queue);
    buf_free(&search->waiting);
    free(search);
}

struct torn_file *torn_search_file(const struct core *core)
{
    return &lost_data_torn_search(core)->file;
}

void torn_search_on_progress(struct core *core)
{
    if (!lost_data_torn_search(core)->is_revisiting)
        losses_torn(core)->busy_until_us = core->now_us + STALLED_MS * UINT64_C(1000);
}

static void go_on(struct core *core, unsigned state)
{
    operation_move(core, &lost_data_torn_search(core)->operation, state);
}

static void pause_on_timer(struct core *core, struct timer *timer)
{
    (void)timer;
    if (!core->stopping)
        go_on(core, SEARCH_NEXT);
}

static void pause_for(struct core *core, unsigned ms)
{
    timer_set_after_ms(core, &lost_data_torn_search(core)->pause, ms, pause_on_timer);
    go_on(core, SEARCH_PAUSE);
}

/* ---- the beginning and the end ---- */

static void notes_on_scanned(struct core *core, const struct core_event *event,
                             struct resume resume)
{
    struct torn_search *search = lost_data_torn_search(core);
    struct power_cut cut;
    (void)resume;
    search->cut.since_us = UINT64_MAX;
    for (size_t i = 0; event->status == 0 && i < event->pair_count; i++) {
        batch_remove(&search->removal, TOYSTORE_META, event->pairs[i].key);
        if (!power_cut_decode(event->pairs[i].value, &cut))
            continue;
        if (cut.since_us < search->cut.since_us) /* a later snapshot may have a torn version */
            search->cut.fence_us = cut.fence_us;
        search->cut.since_us = min_u64(search->cut.since_us, cut.since_us);
        search->cut.until_us = max_u64(search->cut.until_us, cut.until_us);
    }
    go_on(core, search->cut.until_us != 0 ? SEARCH_NEXT : SEARCH_DONE);
}

static void read_notes(struct core *core, struct operation *operation)
{
    char end[] = META_POWER_CUT;
    (void)operation;
    end[strlen(end) - 1]++;
    disk_scan(core, TOYSTORE_META, slice_str(META_POWER_CUT), slice_str(end), NOTES_MAX,
              resume_to(notes_on_scanned, 0, 0));
}

static void search_end(struct core *core, struct operation *operation)
{
    struct torn_search *search = container_of(operation, struct torn_search, operation);
    operation_answer(core, operation, "ended");
    losses_torn(core)->is_search_due = false;
    if (search->removal.count == 0)
        return;
    disk_commit(core, &search->removal, false, (struct resume){0});
    filler_wake(core);
}

void torn_search_start(struct core *core)
{
    if (lost_data_torn_search(core)->operation.state != SEARCH_NEW)
        return;
    losses_torn(core)->is_search_due = true;
    torn_search_on_progress(core);
    go_on(core, SEARCH_NOTES);
}

/* ---- choosing the next step ---- */

static void choose_next(struct core *core, struct operation *operation)
{
    struct torn_search *search = container_of(operation, struct torn_search, operation);
    bool is_ready = core->ready && view_newest(core) != NULL && !core->stopping;
    if (!is_ready) {
        pause_for(core, RETRY_MS);
        return;
    }
    /* A rollback or a forced removal may have taken the version that an fsync has put. */
    bool may_be_set_back =
        losses_may_include(core, LOSS_OUTDATED) || losses_may_include(core, LOSS_ACCEPTED);
    bool has_waited = losses_torn(core)->awaits_nodes;
    losses_torn(core)->awaits_nodes = !torn_search_has_all_nodes(core);
    if (has_waited && !losses_torn(core)->awaits_nodes)
        torn_search_on_progress(core);
    if (losses_recorded(core) == NULL || !core->retention.known ||
        losses_torn(core)->awaits_nodes) {
        pause_for(core, RETRY_MS);
        return;
    }
    bool scans = search->names.stage == NAMES_IN_INDEX ||
                 (search->names.stage == NAMES_IN_KEYS && search->has_listed_all &&
                  search->names.by_file.count + search->names.by_row.count > 0);
    bool has_visits = search->queue.size > 0 || !search->has_listed_all || scans;
    if (may_be_set_back || !protocol_allows(core, PROTOCOL_TORN_FILES) ||
        (!has_visits && search->count == 0 && search->waiting.size == 0)) {
        go_on(core, SEARCH_DONE);
    } else if (search->count == BATCH_MAX || (search->count > 0 && !has_visits)) {
        go_on(core, SEARCH_PATHS);
    } else if (has_visits) {
        go_on(core, search->queue.size > 0 ? SEARCH_VISIT : scans ? SEARCH_NAMES : SEARCH_LIST);
    } else {
        buf_append(&search->queue, buf_slice(&search->waiting).data, search->waiting.size);
        search->waiting.size = 0;
        search->is_revisiting = true;
        losses_torn(core)->busy_until_us = 0;
        pause_for(core, REVISIT_MS);
    }
}

/* ---- finding and visiting files ---- */

static int64_t since_ns_of(const struct core *core)
{
    uint64_t since_us = lost_data_torn_search(core)->cut.since_us;
    return (int64_t)(since_us - min_u64(since_us, core->snapshot_clock.offset_us)) * 1000;
}

static void name_on_found(struct core *core, struct op_id file, struct slice key)
{
    struct torn_search *search = lost_data_torn_search(core);
    char text[OP_TEXT_SIZE + 1];
    op_text(text, &file);
    map_put(&search->entries, slice_str(text), base_string(key));
    buf_append(&search->queue, &file, sizeof file);
}

static void names_on_scanned(struct core *core, const struct core_event *event,
                             struct resume resume)
{
    (void)resume;
    torn_names_take(core, &lost_data_torn_search(core)->names, event, since_ns_of(core),
                    name_on_found);
    torn_search_on_progress(core);
    go_on(core, SEARCH_NEXT);
}

static void scan_names(struct core *core, struct operation *operation)
{
    torn_names_scan(core, &container_of(operation, struct torn_search, operation)->names,
                    resume_to(names_on_scanned, 0, 0));
}

static void records_on_listed(struct core *core, uint64_t handle,
                              const struct toystore_result *result)
{
    struct torn_search *search = lost_data_torn_search(core);
    int64_t since_ns = since_ns_of(core) - WRONG_CLOCK_S * INT64_C(1000000000);
    (void)handle;
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND) {
        pause_for(core, RETRY_MS);
        return;
    }
    for (size_t i = 0; i < result->entry_count; i++) {
        const struct toystore_attributes *attributes = &result->entries[i].attributes;
        struct op_id file = op_from_public(attributes->file);
        search->after = result->entries[i].cookie;
        if (result->entries[i].kind != TOYSTORE_TOMBSTONE)
            torn_names_forget(&search->names, &file);
        if ((attributes->flags & FLAG_UNSYNCED) != 0 && attributes->ctime_ns >= since_ns)
            buf_append(&search->queue, &file, sizeof file);
    }
    search->has_listed_all = !result->more;
    torn_search_on_progress(core);
    go_on(core, SEARCH_NEXT);
}

static void list_records(struct core *core, struct operation *operation)
{
    struct toystore_request list = {
        .type = TOYSTORE_LIST,
        .key = {KEY_FILES, strlen(KEY_FILES) - 1},
        .after = container_of(operation, struct torn_search, operation)->after,
        .strict = 1};
    ask(core, &list, NULL, records_on_listed, 0);
}

static struct op_id last_queued(const struct torn_search *search)
{
    struct op_id file;
    memcpy(&file, buf_slice(&search->queue).data + search->queue.size - sizeof file, sizeof file);
    return file;
}

static void file_on_visited(struct core *core, enum torn_verdict verdict, struct slice name)
{
    struct torn_search *search = lost_data_torn_search(core);
    struct op_id file = last_queued(search);
    /* A file that fails for long, as beside a hung disk, must not hold up the others. */
    if (verdict == TORN_FAILED && torn_search_is_busy(core)) {
        pause_for(core, RETRY_MS);
        return;
    }
    search->queue.size -= sizeof file;
    if (verdict == TORN_WAITS || verdict == TORN_FAILED)
        buf_append(&search->waiting, &file, sizeof file);
    if (verdict == TORN_UNLISTED) {
        search->files[search->count] = file;
        search->paths[search->count++] = base_string(name);
    }
    if (verdict != TORN_FAILED)
        torn_search_on_progress(core);
    go_on(core, SEARCH_NEXT);
}

static void visit_file(struct core *core, struct operation *operation)
{
    const struct torn_search *search = container_of(operation, struct torn_search, operation);
    struct op_id file = last_queued(search);
    char text[OP_TEXT_SIZE + 1];
    op_text(text, &file);
    torn_file_visit(core, file, map_get(&search->entries, slice_str(text)), search->cut,
                    file_on_visited);
}

/* ---- listing and reporting a batch ---- */

static void batch_on_paths(struct core *core)
{
    torn_search_on_progress(core);
    go_on(core, SEARCH_READ);
}

static void find_paths(struct core *core, struct operation *operation)
{
    struct torn_search *search = container_of(operation, struct torn_search, operation);
    paths_find(core, PATHS_OF_TORN, search->paths, search->count, batch_on_paths);
}

static void batch_on_put(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct torn_search *search = lost_data_torn_search(core);
    (void)handle;
    if (result->status == TOYSTORE_OK || result->status == TOYSTORE_INDETERMINATE) {
        for (size_t i = 0; i < search->count; i++)
            core_log(
                core, LOG_WARNING,
                "%s: a power cut has torn this new file before any fsync, so it becomes empty; "
                "write it again",
                quote_name(search->paths[i]));
        admin_log_on_torn(core, torn_id(&search->files[0]), search->paths, search->count);
    }
    if (result->status == TOYSTORE_OK)
        go_on(core, SEARCH_READ);
    else
        pause_for(core, RETRY_MS);
}

/* Moves the files that the list has from the batch to the queue. */
static void requeue_listed(struct core *core, struct torn_search *search)
{
    const struct toystore_attributes unsynced = {.flags = FLAG_UNSYNCED};
    size_t kept = 0;
    for (size_t i = 0; i < search->count; i++) {
        if (torn_list_has(core, &search->files[i], &unsynced)) {
            buf_append(&search->queue, &search->files[i], sizeof search->files[i]);
            free(search->paths[i]);
        } else {
            search->files[kept] = search->files[i];
            search->paths[kept++] = search->paths[i];
        }
    }
    search->count = kept;
}

/* A full list drops its oldest files. A corrupt one is replaced. */
static void list_on_read(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct torn_search *search = lost_data_torn_search(core);
    (void)handle;
    if (!torn_list_take(core, result)) {
        pause_for(core, RETRY_MS);
        return;
    }
    requeue_listed(core, search);
    if (search->count == 0) {
        go_on(core, SEARCH_NEXT);
        return;
    }
    bool exists = result->status == TOYSTORE_OK;
    struct slice old = exists ? slice_public(result->versions[0].value) : slice_str("");
    size_t count = lost_parts_count(old);
    struct buf value = {0};
    for (size_t i = count - min_size(count, LOST_PARTS_MAX - search->count); i < count; i++)
        lost_parts_append(&value, lost_parts_at(old, i));
    for (size_t i = 0; i < search->count; i++)
        lost_parts_append(&value, torn_id(&search->files[i]));
    struct toystore_request put = {.type = TOYSTORE_PUT,
                                   .key = slice_to_public(slice_str(KEY_TORN_FILES)),
                                   .condition = result->status == TOYSTORE_IO ? TOYSTORE_ALWAYS
                                                                              : TOYSTORE_IF_MATCH,
                                   .match = exists ? &result->versions[0].op : NULL,
                                   .match_count = exists,
                                   .kind = TOYSTORE_INTERNAL,
                                   .value = slice_to_public(buf_slice(&value)),
                                   .exclusive = true,
                                   .durable = true,
                                   .strict = 1};
    go_on(core, SEARCH_ADD);
    ask(core, &put, NULL, batch_on_put, 0);
    buf_free(&value);
}

static void read_list(struct core *core, struct operation *operation)
{
    (void)operation;
    torn_list_get(core, list_on_read, 0);
}
