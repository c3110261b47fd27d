/* merge_tasks: see merge_tasks.h. A task is the key "merge/" KIND OP KEY in TOYSTORE_META, where OP
 * is that of the loser. Its value is a record with the loser, and for TASK_FILE_MODE with the
 * winner's attributes as a sloppy put. Only the running task is in memory. */
#include "core/merge/merge_tasks.h"

#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "core/merge/merge_task.h"
#include "core/view/view.h"
#include "rules/hidden_bucket_dirs.h"
#include "rules/diverged_record_merge.h"
#include "rules/diverged_file_compare.h"
#include "wire/hard_link_list.h"

#include <stdlib.h>

#define META_TASKS     "merge/"
#define META_TASKS_END "merge0"

enum {
    KIND_AT = sizeof META_TASKS - 1,
    KEY_AT = KIND_AT + 1 + OP_TEXT_SIZE,
    POLL_MS = 100,
    WAIT_MS = 250,
    RETRY_MS = 1000,
    MISSES_MAX = 10,  /* of all tasks since the last new one, while all storage nodes run */
    FAILURES_MAX = 60 /* without progress, while all storage nodes run */
};

struct merge_tasks {
    /* QUEUE_STARTING: not yet known whether any task is stored. */
    enum { QUEUE_IDLE, QUEUE_STARTING, QUEUE_BUSY } state;
    uint64_t added; /* number of tasks that this process has stored */
    struct timer timer;
    struct merge_task task;
    struct slice stored_key; /* key under which the running task is stored, in its arena */
    uint64_t added_before;   /* value of `added` when the running task was read */
    unsigned failures, misses;
    struct merge_receipts receipts;
};

struct merge_tasks *merge_tasks_new(void)
{
    return base_alloc(sizeof(struct merge_tasks));
}

static void task_clear(struct merge_task *task)
{
    if (task->free_state != NULL)
        task->free_state(task->state);
    arena_free(&task->arena);
    *task = (struct merge_task){0};
}

void merge_tasks_free(struct merge_tasks *tasks)
{
    task_clear(&tasks->task);
    free(tasks);
}

bool merge_tasks_are_pending(const struct core *core)
{
    return core->merge_tasks->state == QUEUE_BUSY;
}

node_id merge_tasks_awaited(const struct core *core)
{
    return core->merge_tasks->receipts.awaited;
}

struct merge_receipts *merge_receipts(const struct core *core)
{
    return &core->merge_tasks->receipts;
}

struct merge_task *merge_task_current(const struct core *core)
{
    assert(core->merge_tasks->task.kind != 0);
    return &core->merge_tasks->task;
}

/* ---- the next task ---- */

static void queue_on_timer(struct core *core, struct timer *timer);

static void queue_continue(struct core *core, unsigned after_ms)
{
    if (!core->stopping)
        timer_set_after_ms(core, &core->merge_tasks->timer, after_ms, queue_on_timer);
}

/* Returns true if no partition here is recovering, so that a task reads only merged keys. */
static bool is_serving(struct core *core)
{
    for (uint32_t i = 0; core->ready && i < view_partition_count(core); i++)
        if (view_mute(core, i))
            return false;
    return core->ready;
}

static void task_begin(struct core *core, const struct scan_pair *pair)
{
    struct merge_task *task = &core->merge_tasks->task;
    struct slice stored = core->merge_tasks->stored_key = arena_copy(&task->arena, pair->key);
    struct record record = {0};
    bool is_valid =
        stored.size >= KEY_AT &&
        record_decode(&task->arena, arena_copy(&task->arena, pair->value), &record) == 0;
    task->kind = is_valid ? stored.data[KIND_AT] : '?';
    task->key = is_valid ? slice_of(stored.data + KEY_AT, stored.size - KEY_AT) : slice_of(NULL, 0);
    task->loser = record.reg.version;
    task->winner = record.sloppy_count > 0 ? &record.sloppy[0].version.attributes : NULL;
    switch (task->kind) {
    case TASK_DIRECTORY_NAME:
    case TASK_REPLACED_DIRECTORY:
    case TASK_REMOVED_DIRECTORY:
        merge_directory_begin(core, task);
        break;
    case TASK_CYCLE:
        merge_cycle_begin(core, task);
        break;
    case TASK_FILE_NAMES:
    case TASK_FILE_MODE:
        merge_record_begin(core, task);
        break;
    case TASK_FILE_REVIVE:
        merge_revive_begin(core, task);
        break;
    case TASK_FILE_COPY:
        merge_copy_begin(core, task);
        break;
    case TASK_RECEIPT:
        merge_receipt_begin(core, task);
        break;
    case TASK_WATCH:
        merge_watch_begin(core, task);
        break;
    default:
        merge_task_end(core, TASK_LOST);
    }
}

static void queue_on_scanned(struct core *core, const struct core_event *event,
                             struct resume resume)
{
    struct merge_tasks *tasks = core->merge_tasks;
    struct slice first = event->pair_count > 0 ? event->pairs[0].key : slice_of(NULL, 0);
    int kind = first.size > KIND_AT ? first.data[KIND_AT] : 0;
    tasks->added_before = resume.handle;
    if (event->pair_count > 0)
        tasks->state = QUEUE_BUSY;
    if (kind != TASK_WATCH)
        tasks->receipts.awaited = 0;
    if (event->pair_count > 0 && kind != TASK_WATCH)
        merge_receipt_note_busy(core);
    /* A receipt also stands for the tasks that were added during the scan. */
    bool is_next = kind != TASK_RECEIPT || resume.handle == tasks->added;
    if (event->pair_count > 0 && is_next && is_serving(core))
        task_begin(core, &event->pairs[0]);
    else if (event->status != 0)
        queue_continue(core, RETRY_MS);
    else if (event->pair_count > 0 || resume.handle != tasks->added)
        queue_continue(core, POLL_MS);
    else
        tasks->state = QUEUE_IDLE;
}

static void queue_scan(struct core *core)
{
    disk_scan(core, TOYSTORE_META, slice_str(META_TASKS), slice_str(META_TASKS_END), 1,
              resume_to(queue_on_scanned, core->merge_tasks->added, 0));
}

static void queue_on_timer(struct core *core, struct timer *timer)
{
    (void)timer;
    if (is_serving(core))
        queue_scan(core);
    else
        queue_continue(core, POLL_MS);
}

void merge_tasks_start(struct core *core)
{
    if (!core->config.storing || core->merge_tasks->state != QUEUE_IDLE)
        return;
    core->merge_tasks->state = QUEUE_STARTING;
    queue_scan(core);
}

/* ---- the running task ---- */

static void queue_on_deleted(struct core *core, const struct core_event *event,
                             struct resume resume)
{
    (void)resume;
    queue_continue(core, event->status == 0 ? 0 : RETRY_MS);
}

static bool all_nodes_run(struct core *core)
{
    const struct layout *layout = view_newest(core);
    bool all_run = !core->stopping && is_serving(core);
    for (size_t i = 0; i < layout->member_count; i++)
        all_run = all_run && members_alive(core, layout->members[i].id);
    return all_run;
}

/* Counts a failure of the task if all storage nodes run. Returns true if it must be given up. */
static bool count_failure(struct core *core)
{
    core->merge_tasks->failures += all_nodes_run(core);
    return core->merge_tasks->failures > FAILURES_MAX;
}

void merge_task_end(struct core *core, enum merge_task_result result)
{
    struct merge_tasks *tasks = core->merge_tasks;
    if (tasks->task.kind == TASK_RECEIPT && tasks->added != tasks->added_before)
        result = TASK_WAITS;
    if (result == TASK_WAITS || (result == TASK_REPEAT && !count_failure(core))) {
        task_clear(&tasks->task);
        queue_continue(core, result == TASK_WAITS ? WAIT_MS : POLL_MS);
        return;
    }
    if (result != TASK_DONE)
        core->hooks->discarded(core, tasks->task.key);
    struct batch batch = {.need = BATCH_ESSENTIAL};
    batch_remove(&batch, TOYSTORE_META, tasks->stored_key);
    tasks->failures = 0;
    task_clear(&tasks->task);
    disk_commit(core, &batch, false, resume_to(queue_on_deleted, 0, 0));
}

static void task_on_timer(struct core *core, struct timer *timer)
{
    (void)timer;
    struct operation *operation = &merge_task_current(core)->operation;
    operation->table->enter[operation->state](core, operation);
}

void merge_task_retry(struct core *core)
{
    if (count_failure(core))
        merge_task_end(core, TASK_LOST);
    else if (!core->stopping)
        timer_set_after_ms(core, &core->merge_tasks->timer, RETRY_MS, task_on_timer);
}

void merge_task_on_missing(struct core *core)
{
    if (all_nodes_run(core) && ++core->merge_tasks->misses > MISSES_MAX)
        merge_task_end(core, TASK_LOST);
    else
        merge_task_retry(core);
}

void merge_task_note_progress(struct core *core)
{
    core->merge_tasks->failures = 0;
}

bool merge_task_has_failed(struct core *core, const struct toystore_result *result)
{
    if (result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND ||
        result->status == TOYSTORE_CONFLICT)
        return false;
    merge_task_retry(core);
    return true;
}

void merge_task_get(struct core *core, struct slice key, ask_done_fn *done)
{
    ask(core,
        &(struct toystore_request){.type = TOYSTORE_GET, .key = slice_to_public(key), .strict = 1},
        NULL, done, 0);
}

void merge_task_put(struct core *core, struct slice key, const struct version *version,
                    struct toystore_op over, ask_done_fn *done)
{
    struct toystore_request request = {
        .type = TOYSTORE_PUT,
        .key = slice_to_public(key),
        .op = op_to_public(version->op),
        .condition = over.sequence != 0 ? TOYSTORE_IF_MATCH : TOYSTORE_IF_ABSENT,
        .match = &over,
        .match_count = over.sequence != 0,
        .change = version->kind == TOYSTORE_TOMBSTONE ? TOYSTORE_DELETE : TOYSTORE_SET,
        .kind = version->kind,
        .attributes = version->attributes,
        .value = slice_to_public(version->value),
        .extra = slice_to_public(version->extra),
        .exclusive = true,
        .durable = true,
        .strict = 1};
    ask(core, &request, NULL, done, 0);
}

void merge_task_on_last_put(struct core *core, uint64_t handle,
                            const struct toystore_result *result)
{
    (void)handle;
    if (!merge_task_has_failed(core, result))
        merge_task_end(core, result->status == TOYSTORE_OK ? TASK_DONE : TASK_REPEAT);
}

/* ---- new tasks ---- */

/* Commits a merge task before the merged record, so no crash keeps the record without the task. */
static void add_record(struct core *core, enum merge_task_kind kind, struct slice key,
                       const struct record *record)
{
    struct merge_tasks *tasks = core->merge_tasks;
    struct batch batch = {.need = BATCH_ESSENTIAL};
    struct buf stored = {0}, value = {0};
    char op[OP_TEXT_SIZE + 1];
    op_text(op, &record->reg.version.op);
    buf_append(&stored, META_TASKS, KIND_AT);
    buf_append(&stored, &(uint8_t){(uint8_t)kind}, 1);
    buf_append(&stored, op, OP_TEXT_SIZE);
    buf_append(&stored, key.data, key.size);
    if (record->has_register)
        record_encode(&value, record);
    batch_put(&batch, TOYSTORE_META, buf_slice(&stored), buf_slice(&value));
    disk_commit(core, &batch, false, (struct resume){0});
    buf_free(&stored);
    buf_free(&value);
    if (tasks->state == QUEUE_IDLE)
        queue_continue(core, POLL_MS);
    tasks->state = QUEUE_BUSY;
    tasks->added++;
    tasks->misses = 0;
}

static void add(struct core *core, enum merge_task_kind kind, struct slice key,
                const struct version *loser)
{
    struct record record = {.has_register = loser != NULL};
    if (loser != NULL)
        record.reg.version = *loser;
    add_record(core, kind, key, &record);
}

static void add_mode(struct core *core, struct slice key, const struct version *winner,
                     const struct version *loser)
{
    struct sloppy before = {
        .version = {.op = winner->op, .kind = winner->kind, .attributes = winner->attributes}};
    before.version.checksum = version_checksum(&before.version);
    struct record record = {
        .has_register = true, .reg.version = *loser, .sloppy = &before, .sloppy_count = 1};
    add_record(core, TASK_FILE_MODE, key, &record);
}

void merge_task_keep_access(struct core *core, struct slice key, const struct version *winner,
                            const struct version *loser)
{
    enum fork_access access = fork_file_access(winner, loser);
    if (access == ACCESS_OF_LOSER)
        add_mode(core, key, winner, loser);
    else if (access == ACCESS_UNKNOWN)
        core->hooks->discarded(core, key);
}

/* Stores the tasks that preserve the names, data and mode of the file version `loser`. Returns
 * false unless both versions are file records or hard link buckets. */
static bool add_for_file(struct core *core, struct slice key, const struct version *winner,
                         const struct version *loser)
{
    struct file_pieces kept, lost;
    if (file_pieces_open(winner->value, &kept) != 0 || file_pieces_open(loser->value, &lost) != 0)
        return false;
    if (!slice_equal(kept.names, lost.names))
        add(core, TASK_FILE_NAMES, key, loser);
    if (file_name_is_bucket(key))
        return true;
    enum fork_access access = fork_file_access(winner, loser);
    if (access == ACCESS_OF_LOSER)
        add_mode(core, key, winner, loser);
    if (access == ACCESS_UNKNOWN || !fork_file_includes(winner, loser) ||
        !slice_equal(kept.xattrs, lost.xattrs))
        add(core, TASK_FILE_COPY, key, loser);
    return true;
}

/* Returns true if the versions are of one file or directory, and can differ only in attributes. */
static bool has_same_contents(struct slice key, const struct version *winner,
                              const struct version *loser)
{
    if (winner->kind != loser->kind ||
        ((winner->attributes.flags | loser->attributes.flags) & TOYSTORE_FLAG_MOVING))
        return false;
    if (winner->kind == TOYSTORE_DIRECTORY)
        return fork_has_same_entries(key, winner, loser);
    return winner->kind != TOYSTORE_REFERENCE && slice_equal(winner->value, loser->value) &&
           slice_equal(winner->extra, loser->extra);
}

void merge_tasks_on_displaced(struct core *core, struct slice key, const struct version *winner,
                              const struct version *loser)
{
    /* An older node puts no receipt. A node that only watches puts one for those that follow it. */
    if (protocol_allows(core, PROTOCOL_MERGE_RECEIPTS)) {
        add(core, TASK_RECEIPT, slice_of(NULL, 0), NULL);
        merge_receipt_note_busy(core);
        if (winner == NULL)
            add(core, TASK_WATCH, key, loser);
    }
    if (winner == NULL)
        return;
    bool is_of_file = key_has_prefix(key, KEY_FILES) || file_name_is_bucket(key);
    if (loser->kind == TOYSTORE_TOMBSTONE && key_has_prefix(key, KEY_FILES))
        add(core, TASK_FILE_REVIVE, key, loser);
    if (loser->kind == TOYSTORE_TOMBSTONE && (is_of_file || fork_is_location(key)))
        return;
    if (is_of_file && add_for_file(core, key, winner, loser))
        return;
    if (has_same_contents(key, winner, loser)) {
        merge_task_keep_access(core, key, winner, loser);
        return;
    }
    if (fork_is_location(key) && loser->value.size > 0) {
        add(core, TASK_DIRECTORY_NAME, loser->value, NULL);
        return;
    }
    if (winner->kind == TOYSTORE_DIRECTORY)
        add(core, TASK_DIRECTORY_NAME, key, NULL);
    if (loser->kind != TOYSTORE_DIRECTORY || (loser->attributes.flags & TOYSTORE_FLAG_MOVING))
        core->hooks->discarded(core, key);
    else if (winner->kind == TOYSTORE_DIRECTORY && !key_has_prefix(key, HIDDEN_ROOT))
        add(core, TASK_REPLACED_DIRECTORY, key, loser);
    else
        add(core, TASK_REMOVED_DIRECTORY, key, loser);
}

void merge_tasks_on_relocated(struct core *core, struct slice key)
{
    add(core, TASK_CYCLE, key, NULL);
}
