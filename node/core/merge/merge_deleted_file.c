/* merge_deleted_file: the merge task for a file record that one history has changed and the other
 * has deleted. The change wins, but the deletion of the file's name had no rival. If no name is
 * left, a reference becomes a sloppy put at a former name: the file again, or a sibling of its
 * successor.
 */
#include "core/merge/merge_task.h"

#include "wire/hard_link_list.h"

#define STATE(name) REVIVE_##name
#define TO(name)    (1u << REVIVE_##name)
#define REVIVE_STATES(S)                                                                           \
    S(NEW, NULL, TO(RECORD))                                                                       \
    S(RECORD, read_record, TO(NAME))                                                               \
    S(NAME, read_name, TO(NAME) | TO(PUT))                                                         \
    S(PUT, put_name, 0)
enum { REVIVE_STATES(OPERATION_ENUM) };

struct revive_task {
    struct toystore_attributes attributes;
    bool can_have_siblings;
    struct file_names names; /* the file's names that are still to be read */
    struct slice former;     /* key of a former name at which the file can be restored */
};

static operation_enter_fn read_record, read_name, put_name;
OPERATION_TABLE(revive_table, "revival of a file", REVIVE_STATES)

static void record_on_read(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    (void)handle;
    struct merge_task *task = merge_task_current(core);
    struct revive_task *revive = task->state;
    if (merge_task_has_failed(core, result))
        return;
    if (result->status != TOYSTORE_OK) {
        merge_task_end(core, TASK_DONE);
        return;
    }
    struct slice record = arena_copy(&task->arena, slice_public(result->versions[0].value));
    revive->attributes = result->versions[0].attributes;
    revive->attributes.file = op_to_public(key_file(task->key));
    revive->can_have_siblings = merge_sibling_is_possible(&revive->attributes, record);
    if (file_names_open(&task->arena, record, &revive->names) == 0 && revive->names.count > 0)
        operation_move(core, &task->operation, REVIVE_NAME);
    else
        merge_task_end(core, TASK_LOST);
}

static void read_record(struct core *core, struct operation *operation)
{
    (void)operation;
    merge_task_get(core, merge_task_current(core)->key, record_on_read);
}

static void name_on_read(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    (void)handle;
    struct merge_task *task = merge_task_current(core);
    struct revive_task *revive = task->state;
    if (merge_task_has_failed(core, result))
        return;
    struct file_name *name = &revive->names.items[--revive->names.count];
    file_name_set_result(name, result, &revive->attributes.file);
    if (name->found == NAME_GONE && revive->can_have_siblings && !key_is_internal(name->key) &&
        (result->status != TOYSTORE_OK || result->versions[0].kind != TOYSTORE_DIRECTORY))
        revive->former = name->key;
    if (name->found == NAME_REFERS)
        merge_task_end(core, TASK_DONE);
    else if (revive->names.count > 0)
        operation_move(core, &task->operation, REVIVE_NAME);
    else if (revive->former.size > 0)
        operation_move(core, &task->operation, REVIVE_PUT);
    else
        merge_task_end(core, TASK_LOST);
}

static void read_name(struct core *core, struct operation *operation)
{
    (void)operation;
    const struct revive_task *revive = merge_task_current(core)->state;
    merge_task_get(core, revive->names.items[revive->names.count - 1].key, name_on_read);
}

static void put_name(struct core *core, struct operation *operation)
{
    (void)operation;
    const struct revive_task *revive = merge_task_current(core)->state;
    merge_sibling_put(core, revive->former, &revive->attributes);
}

void merge_revive_begin(struct core *core, struct merge_task *task)
{
    task->state = arena_alloc(&task->arena, sizeof(struct revive_task));
    task->operation.table = &revive_table;
    operation_move(core, &task->operation, REVIVE_RECORD);
}
