/* usage_count_requests: sends one request for each task of a directory usage count, and keeps the
 * replies for the census. The round ends when all its requests have ended. */
#include "core/coord/usage/usage_count_coordinator.h"
#include "core/view/view.h"

enum { REQUEST_TIMEOUT_MS = 10000, LOG_RENEW_MS = 30000 };

void sum_request_end(struct core *core, struct coord_sum *sum, struct sum_task *task)
{
    if (task->reply == NULL) {
        task->member = 0;
        sum_clear_members(sum);
    } else if (task->kind != TASK_LOG) {
        sum_on_progress(core, sum);
    }
    if (--sum->open == 0)
        sum_move(core, sum, SUM_CENSUS);
}

/* Returns the status in the reply, and in `view` the member's layouts. */
static uint32_t status_of(const struct sum_task *task, const struct rpc_answer *answer,
                          struct view *view)
{
    struct stored_reply stored;
    struct sum_reply summed;
    if (answer->status != TOYSTORE_OK)
        return TOYSTORE_UNAVAILABLE;
    if (task->kind == TASK_FILES && stored_reply_decode(answer->result, &stored)) {
        view->oldest = stored.layout_oldest;
        view->newest = stored.layout_newest;
        return stored.status;
    }
    if (task->kind == TASK_DIRECTORIES && sum_reply_decode(answer->result, &summed)) {
        view->oldest = summed.layout_oldest;
        view->newest = summed.layout_newest;
        return summed.status;
    }
    return TOYSTORE_INVALID;
}

static void request_on_reply(struct core *core, uint64_t handle, uint64_t index,
                             const struct rpc_answer *answer)
{
    struct coord_sum *sum = pool_get(&core->coord->sums, handle);
    struct sum_task *task;
    if (sum == NULL)
        return;
    memcpy((void *)&task, sum->asked.blob->data + index, sizeof(struct sum_task *));
    struct view view = view_of(core, 0);
    uint32_t status = status_of(task, answer, &view);
    if (status == TOYSTORE_OK)
        task->reply = blob_copy(answer->result);
    else if (status == TOYSTORE_STALE)
        view_adopt(core, 0, &view, answer->from, REPLICA_TIMEOUT_MS, NULL, 0);
    else
        sum->last_failed = task->member;
    sum_request_end(core, sum, task);
}

static struct blob *pack_request(struct core *core, const struct coord_sum *sum,
                                 const struct sum_task *task)
{
    const struct view view = view_of(core, 0);
    struct buf items = {0};
    struct slice prefix;
    for (size_t i = task->done; i < sum_task_count(task); i++) {
        if (task->kind == TASK_FILES) {
            wire_put_OPID(&items, sum_task_file(task, i).file);
        } else {
            sum_task_place(task, i, &prefix);
            wire_put_BYTES(&items, prefix);
        }
    }
    struct wire_list list = {(uint32_t)(sum_task_count(task) - task->done), buf_slice(&items)};
    struct blob *params;
    if (task->kind == TASK_FILES)
        params = RPC_PARAMS(paced_stored_request, {.layout_oldest = view.oldest,
                                                   .layout_newest = view.newest,
                                                   .files = list,
                                                   .priority = sum->priority});
    else
        params = RPC_PARAMS(paced_sum_request, {.layout_oldest = view.oldest,
                                                .layout_newest = view.newest,
                                                .partitions = blob_slice(task->partitions),
                                                .prefixes = list,
                                                .after = task->after,
                                                .after_name = blob_slice(task->after_name),
                                                .priority = sum->priority});
    buf_free(&items);
    return params;
}

void sum_ask(struct core *core, struct operation *operation)
{
    struct coord_sum *sum = sum_of(operation);
    enum census_phase phase = sum->census.phase;
    if ((phase == CENSUS_DIRECTORIES || phase == CENSUS_ENTRIES) &&
        core->now_us - sum->log_read_us >= LOG_RENEW_MS * 1000ULL)
        census_add_log_task(&sum->census);
    sum_assign_tasks(core, sum);
    sum->asked.size = 0;
    LIST_ITEMS (struct sum_task, task, &sum->census.tasks, link) {
        uint64_t index = sum->asked.size;
        buf_append(&sum->asked, (const void *)&task, sizeof(struct sum_task *));
        if (task->kind == TASK_LOOKUP || task->kind == TASK_LOCATE) {
            sum->open += sum_lookup_start(core, sum, task);
            continue;
        }
        sum->open++;
        if (task->kind == TASK_LOG || task->kind == TASK_LOCATIONS) {
            sum_changes_start(core, sum, task);
            continue;
        }
        rpc_call(core, task->member, task->kind == TASK_FILES ? METHOD_STORED : METHOD_SUM,
                 pack_request(core, sum, task), REQUEST_TIMEOUT_MS, request_on_reply,
                 sum->op.handle, index);
    }
    if (sum->open == 0) { /* the gets of counts that have ended still fill the pool */
        sum_clear_members(sum);
        sum_move(core, sum, SUM_CENSUS);
    }
}
