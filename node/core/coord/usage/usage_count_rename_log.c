/* usage_count_rename_log: asks which location records have changed during a count
 * (directory_usage_renames.c).
 *
 * Neither request fails its task. A failed read of the logs is a gap. A listing fails without a
 * quorum, and then no directory can be renamed, while the count can still use single replicas. */
#include "core/coord/usage/usage_count_coordinator.h"

/* A count has one such task at a time, so a request carries only the count's handle. */
static struct sum_task *task_of(const struct coord_sum *sum, enum sum_task_kind kind)
{
    struct sum_task *found = NULL;
    LIST_ITEMS (struct sum_task, task, &sum->census.tasks, link)
        if (task->kind == kind && task->reply == NULL)
            found = task;
    assert(found != NULL);
    return found;
}

static void take_names(struct sum_task *task, const struct toystore_result *result)
{
    struct buf files = {0};
    for (size_t i = 0; result->status == TOYSTORE_OK && i < result->entry_count; i++) {
        struct slice name = slice_public(result->entries[i].name);
        task->after = result->entries[i].cookie;
        if (name.size == sizeof(struct sum_directory_id))
            buf_append(&files, name.data, name.size);
    }
    task->reply = blob_copy(buf_slice(&files));
    buf_free(&files);
}

static void log_on_read(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct coord_sum *sum = pool_get(&core->coord->sums, handle);
    if (sum == NULL)
        return;
    struct sum_task *task = task_of(sum, TASK_LOG);
    take_names(task, result);
    task->has_more = result->status != TOYSTORE_OK || result->more;
    if (result->status == TOYSTORE_OK)
        task->after_name = blob_copy(slice_public(result->versions[0].value));
    sum_request_end(core, sum, task);
}

static void locations_on_listed(struct core *core, uint64_t handle,
                                const struct toystore_result *result)
{
    struct coord_sum *sum = pool_get(&core->coord->sums, handle);
    if (sum == NULL)
        return;
    struct sum_task *task = task_of(sum, TASK_LOCATIONS);
    if (result->status != TOYSTORE_BUSY && result->status != TOYSTORE_TIMEOUT) {
        take_names(task, result);
        task->has_more = result->status == TOYSTORE_OK && result->more;
    }
    sum_request_end(core, sum, task);
}

void sum_changes_start(struct core *core, struct coord_sum *sum, const struct sum_task *task)
{
    struct toystore_request request = {
        .type = TOYSTORE_LIST, .key = {KEY_DIRS, strlen(KEY_DIRS) - 1}, .after = task->after};
    if (task->kind == TASK_LOCATIONS) {
        coord_list(core, &request, locations_on_listed, sum->op.handle);
        return;
    }
    request.type = TOYSTORE_NAME_LOG;
    request.value = slice_to_public(blob_slice(task->text));
    sum->log_read_us = core->now_us;
    coord_name_log(core, &request, log_on_read, sum->op.handle);
}
