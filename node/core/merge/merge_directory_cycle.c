/* merge_directory_cycle: the merge task that finds directories which the two histories have moved
 * below each other. No path leads to them, so a mirror or backup must not take them for deleted.
 *
 * A rename between parents writes the location record of the directory and of all its new ancestors
 * (protocol/directory-rename.md#renames-between-parents), so these records lead around any cycle.
 * Brent's algorithm detects it. */
#include "core/merge/merge_task.h"

#include "core/losses/losses.h"
#include "rules/diverged_record_merge.h"

#define STATE(name)     CYCLE_##name
#define TO(name)        (1u << CYCLE_##name)
#define CYCLE_STATES(S) S(NEW, NULL, TO(READ)) S(READ, cycle_read, TO(READ))
enum { CYCLE_STATES(OPERATION_ENUM) };

struct cycle_task {
    /* Keys of the current location record, and of the earlier one that would close a cycle. */
    struct slice at, passed;
    uint64_t steps;
};

static operation_enter_fn cycle_read;
OPERATION_TABLE(cycle_table, "search for a cycle", CYCLE_STATES)

static void cycle_on_read(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    (void)handle;
    struct merge_task *task = merge_task_current(core);
    struct cycle_task *cycle = task->state;
    if (merge_task_has_failed(core, result))
        return;
    struct slice parent = slice_of(NULL, 0);
    if (result->status == TOYSTORE_OK)
        parent = key_parent(slice_public(result->versions[0].value));
    if (slice_equal(parent, cycle->passed)) {
        losses_add(core, LOSS_OUTDATED, slice_of(NULL, 0),
                   "directories were moved into each other before and after the rollback of a "
                   "node, and have no path; run toystore repair, which puts them into lost+found");
        losses_save(core);
    } else if (fork_is_location(parent)) {
        cycle->at = arena_copy(&task->arena, parent);
        cycle->steps++;
        if ((cycle->steps & (cycle->steps - 1)) == 0)
            cycle->passed = cycle->at;
        operation_move(core, &task->operation, CYCLE_READ);
        return;
    }
    merge_task_end(core, TASK_DONE);
}

static void cycle_read(struct core *core, struct operation *operation)
{
    (void)operation;
    const struct cycle_task *cycle = merge_task_current(core)->state;
    merge_task_get(core, cycle->at, cycle_on_read);
}

void merge_cycle_begin(struct core *core, struct merge_task *task)
{
    struct cycle_task *cycle = task->state = arena_alloc(&task->arena, sizeof *cycle);
    cycle->at = cycle->passed = task->key;
    task->operation.table = &cycle_table;
    operation_move(core, &task->operation, CYCLE_READ);
}
