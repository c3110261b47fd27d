/* usage_count_replica_choice: chooses the replica that counts for each partition, this node itself
 * where possible, and divides the tasks among those members. */
#include "core/coord/usage/usage_count_coordinator.h"
#include "core/view/view.h"

#include <stdlib.h>

void sum_clear_members(struct coord_sum *sum)
{
    for (size_t i = 0; i < sum->member_count; i++)
        blob_unref(&sum->members[i].partitions);
    free(sum->members);
    sum->members = NULL;
    sum->member_count = 0;
}

/* ---- choosing the members ---- */

static size_t common_bits(struct slice a, const struct blob *b)
{
    size_t count = 0;
    for (size_t i = 0; i < a.size && i < b->size; i++)
        count += (size_t)__builtin_popcount(a.data[i] & b->data[i]);
    return count;
}

/* Assigns to member `id` the partitions that are in both bitmaps, and clears them in
 * `unassigned`. */
static void assign_partitions(struct coord_sum *sum, node_id id, struct slice offered,
                              struct blob *unassigned)
{
    struct sum_member *member = &sum->members[sum->member_count++];
    *member = (struct sum_member){.id = id, .partitions = blob_new(unassigned->size)};
    for (size_t i = 0; i < unassigned->size; i++) {
        member->partitions->data[i] = i < offered.size ? unassigned->data[i] & offered.data[i] : 0;
        unassigned->data[i] &= (uint8_t)~member->partitions->data[i];
    }
}

/* Assigns the partitions to as few members as a greedy choice finds, because each member reads the
 * index of all partitions. Returns false, and chooses none, if a partition is left over. */
static bool assign_all_partitions(struct core *core, struct coord_sum *sum,
                                  const struct rpc_answer *answers, size_t count, node_id avoided)
{
    uint32_t partitions = view_ring_size(core);
    struct blob *unassigned = blob_new((partitions + 7) / 8);
    memset(unassigned->data, 0, unassigned->size);
    for (uint32_t p = 0; p < partitions; p++)
        unassigned->data[p / 8] |= (uint8_t)(1U << (p % 8));
    sum->members = base_alloc(count * sizeof *sum->members);
    size_t most;
    do {
        struct sum_reply reply, best = {0};
        node_id id = 0;
        most = 0;
        for (size_t i = 0; i < count; i++) {
            if (answers[i].status != TOYSTORE_OK || answers[i].from == avoided ||
                !sum_reply_decode(answers[i].result, &reply) || reply.status != TOYSTORE_OK ||
                common_bits(reply.partitions, unassigned) <= most)
                continue;
            most = common_bits(reply.partitions, unassigned);
            best = reply;
            id = answers[i].from;
        }
        if (most > 0)
            assign_partitions(sum, id, best.partitions, unassigned);
    } while (most > 0);
    bool all = common_bits(blob_slice(unassigned), unassigned) == 0;
    blob_unref(&unassigned);
    if (!all)
        sum_clear_members(sum);
    return all;
}

static void query_partitions(struct core *core, struct coord_sum *sum, const node_id *ids,
                             size_t count, members_done_fn *done)
{
    const struct view view = view_of(core, 0);
    members_call(
        core, ids, count, METHOD_SUM,
        RPC_PARAMS(sum_request, {.layout_oldest = view.oldest, .layout_newest = view.newest}),
        REPLICA_TIMEOUT_MS, done, sum->op.handle);
}

static void select_on_all_replies(struct core *core, uint64_t handle,
                                  const struct rpc_answer *answers, size_t count)
{
    struct coord_sum *sum = pool_get(&core->coord->sums, handle);
    if (sum == NULL)
        return;
    bool is_covered = assign_all_partitions(core, sum, answers, count, sum->last_failed) ||
                      assign_all_partitions(core, sum, answers, count, 0);
    sum_move(core, sum, is_covered ? SUM_ASK : SUM_PAUSE);
}

/* Asks the reachable nodes which partitions they can count; witnesses only after failures. */
static void query_all_members(struct core *core, struct coord_sum *sum)
{
    size_t count, kept = 0;
    node_id *ids = view_everybody(core, &count);
    for (size_t i = 0; i < count; i++)
        if (rpc_reachable(core, ids[i]) && (sum->failures > 1 || !view_is_witness(core, ids[i])))
            ids[kept++] = ids[i];
    if (kept > 0)
        query_partitions(core, sum, ids, kept, select_on_all_replies);
    else
        sum_move(core, sum, SUM_PAUSE);
    free(ids);
}

static void select_on_own_reply(struct core *core, uint64_t handle,
                                const struct rpc_answer *answers, size_t count)
{
    struct coord_sum *sum = pool_get(&core->coord->sums, handle);
    if (sum == NULL)
        return;
    if (assign_all_partitions(core, sum, answers, count, sum->last_failed))
        sum_move(core, sum, SUM_ASK);
    else
        query_all_members(core, sum);
}

void sum_select_members(struct core *core, struct operation *operation)
{
    struct coord_sum *sum = sum_of(operation);
    if (core->config.storing)
        query_partitions(core, sum, &core->id, 1, select_on_own_reply);
    else
        query_all_members(core, sum);
}

/* ---- dividing the tasks ---- */

/* Splits `task` into one task per member, for that member's partitions, at the same position. */
static void divide_directories(struct coord_sum *sum, const struct sum_task *task)
{
    for (size_t m = 0; m < sum->member_count; m++) {
        struct blob *share = blob_copy(blob_slice(sum->members[m].partitions));
        for (size_t i = 0; task->partitions != NULL && i < share->size; i++)
            share->data[i] &= task->partitions->data[i];
        if (common_bits(blob_slice(share), share) == 0) {
            blob_unref(&share);
            continue;
        }
        struct sum_task *part =
            census_add_task(&sum->census, task->kind, blob_ref(task->items), blob_ref(task->text));
        part->done = task->done;
        part->after = task->after;
        part->after_name = blob_ref(task->after_name);
        part->member = sum->members[m].id;
        part->partitions = share;
    }
}

static size_t member_for_file(struct core *core, const struct coord_sum *sum,
                              const struct op_id *file)
{
    char text[PART_KEY_SIZE_MAX];
    if (sum->member_count == 1)
        return 0;
    uint32_t p = view_partition_of(core, slice_public(key_part(text, KEY_FILES, file, NULL)));
    size_t m = 0;
    while (m + 1 < sum->member_count &&
           (sum->members[m].partitions->data[p / 8] >> (p % 8) & 1) == 0)
        m++;
    return m;
}

static void divide_files(struct core *core, struct coord_sum *sum, const struct sum_task *task)
{
    struct buf *shares = base_alloc(sum->member_count * sizeof *shares);
    for (size_t i = task->done; i < sum_task_count(task); i++) {
        struct sum_file file = sum_task_file(task, i);
        buf_append(&shares[member_for_file(core, sum, &file.file)], &file, sizeof file);
    }
    for (size_t m = 0; m < sum->member_count; m++)
        if (shares[m].size > 0)
            census_add_task(&sum->census, task->kind, buf_take(&shares[m]), NULL)->member =
                sum->members[m].id;
    free(shares);
}

void sum_assign_tasks(struct core *core, struct coord_sum *sum)
{
    LIST_ITEMS (struct sum_task, task, &sum->census.tasks, link) {
        if (task->member != 0 || (task->kind != TASK_FILES && task->kind != TASK_DIRECTORIES))
            continue;
        if (task->kind == TASK_FILES)
            divide_files(core, sum, task);
        else
            divide_directories(sum, task);
        sum_task_free(task);
    }
}
