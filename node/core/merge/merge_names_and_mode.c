/* merge_names_and_mode: the merge tasks that add to a file record what only the losing version had:
 * its names, or its mode and owner. An inline file or a directory gets those too. A record is
 * deleted when no name that it lists refers to it, so it must list the names of both histories. */
#include "core/merge/merge_task.h"

#include "rules/directory_delegation.h"
#include "rules/diverged_file_compare.h"
#include "wire/hard_link_list.h"

#define STATE(name)      RECORD_##name
#define TO(name)         (1u << RECORD_##name)
#define RECORD_STATES(S) S(NEW, NULL, TO(UPDATE)) S(UPDATE, record_read, 0)
enum { RECORD_STATES(OPERATION_ENUM) };

static operation_enter_fn record_read;
OPERATION_TABLE(record_table, "merge of a file record", RECORD_STATES)

/* Appends the file record `record` with the names of `loser` added, all flagged for readers to
 * verify. Returns false if a record is malformed, or the names do not fit. */
static bool unite_names(struct arena *arena, struct slice record, struct slice loser,
                        struct buf *out)
{
    struct file_names own, added;
    if (file_names_open(arena, record, &own) != 0 || file_names_open(arena, loser, &added) != 0)
        return false;
    struct file_names names = {
        .items = arena_alloc(arena, (own.count + added.count + 1) * sizeof *names.items)};
    for (; names.count < own.count; names.count++)
        names.items[names.count] = own.items[names.count];
    for (size_t i = 0; i < added.count; i++)
        if (file_names_add(&names, added.items[i].key) != 0)
            return false;
    for (size_t i = 0; i < names.count; i++) {
        names.items[i].sure = false;
        names.items[i].changed = file_name_is_bucket(names.items[i].key);
    }
    file_names_encode(out, record, &names);
    return true;
}

/* Copies the loser's mode and owner to `file`, and returns true, unless `file` has them already or
 * has got others since the merge. */
static bool take_mode(struct toystore_attributes *file, const struct merge_task *task)
{
    const struct toystore_attributes *loser = &task->loser.attributes;
    bool is_changed = task->winner != NULL ? !fork_file_has_same_mode(file, task->winner)
                                           : file->ctime_ns >= loser->ctime_ns;
    if (is_changed || fork_file_has_same_mode(file, loser))
        return false;
    file->mode = loser->mode;
    file->uid = loser->uid;
    file->gid = loser->gid;
    file->ctime_ns = file->ctime_ns < loser->ctime_ns ? loser->ctime_ns : file->ctime_ns + 1;
    return true;
}

/* Returns true if the key still has the loser's file. A name loses it through a rename. */
static bool has_file(const struct merge_task *task, const struct toystore_result *result)
{
    return result->status == TOYSTORE_OK && result->versions[0].kind == task->loser.kind &&
           (task->loser.kind == TOYSTORE_INTERNAL ||
            same_op(result->versions[0].attributes.file, task->loser.attributes.file));
}

static void record_on_read(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    (void)handle;
    struct merge_task *task = merge_task_current(core);
    if (merge_task_has_failed(core, result))
        return;
    if (!has_file(task, result)) { /* a deleted record needs no mode, but had other names */
        bool is_needless = task->kind == TASK_FILE_MODE && task->loser.kind == TOYSTORE_INTERNAL;
        merge_task_end(core, is_needless ? TASK_DONE : TASK_LOST);
        return;
    }
    const struct toystore_version *stored = &result->versions[0];
    struct version record = {.kind = task->loser.kind,
                             .attributes = stored->attributes,
                             .value = slice_public(stored->value),
                             .extra = slice_public(stored->extra)};
    struct buf value = {0};
    if (task->kind == TASK_FILE_MODE && !take_mode(&record.attributes, task)) {
        merge_task_end(core, TASK_DONE);
        return;
    }
    if (task->kind == TASK_FILE_NAMES) {
        if (!unite_names(&task->arena, record.value, task->loser.value, &value)) {
            merge_task_end(core, TASK_LOST);
            return;
        }
        record.value = buf_slice(&value);
    }
    merge_task_put(core, task->key, &record, stored->op, merge_task_on_last_put);
    buf_free(&value);
}

static void record_read(struct core *core, struct operation *operation)
{
    (void)operation;
    merge_task_get(core, merge_task_current(core)->key, record_on_read);
}

void merge_record_begin(struct core *core, struct merge_task *task)
{
    task->operation.table = &record_table;
    operation_move(core, &task->operation, RECORD_UPDATE);
}
