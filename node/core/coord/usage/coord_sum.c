/* coord_sum: recursive usage of a directory (PROTOCOL 14). The usage is counted on each request and
 * never stored, so no crash can make it wrong. The tree is read level by level. One replica counts
 * for each partition, this node itself where possible. */
#include "core/coord/usage/coord_sum.h"
#include "core/members/protocol.h"
#include "core/view/view.h"

#include <stdlib.h>

enum { SUM_AGAIN_MS = 100 };

#define STATE(name) SUM_##name
#define TO(name)    (1u << SUM_##name)

static void sum_select_members(struct core *core, struct operation *operation);
static void sum_pause(struct core *core, struct operation *operation);
static void sum_end(struct core *core, struct operation *operation);

#define SUM_STATES(S)                                                                              \
    S(NEW, NULL, TO(WHO))                                                                          \
    S(WHO, sum_select_members, TO(WALK) | TO(PAUSE) | TO(DONE))                                    \
    S(WALK, sum_walk, TO(FILES) | TO(PAUSE) | TO(DONE))                                            \
    S(FILES, sum_files, TO(PAUSE) | TO(DONE))                                                      \
    S(PAUSE, sum_pause, TO(WHO) | TO(DONE))                                                        \
    S(DONE, sum_end, 0)

OPERATION_TABLE(sum_table, "sum", SUM_STATES)

void sum_move(struct core *core, struct coord_sum *sum, unsigned state)
{
    operation_move(core, &sum->op, state);
}

void *sum_array_append(void *items, size_t *count, size_t *capacity, size_t size)
{
    if (*count == *capacity) {
        *capacity = *capacity ? 2 * *capacity : 16;
        items = base_realloc(items, *capacity * size);
    }
    memset((char *)items + (*count)++ * size, 0, size);
    return items;
}

/* ---- completion ---- */

static void member_free(struct sum_member *member)
{
    blob_unref(&member->partitions);
    free(member->files);
}

static void clear_members(struct coord_sum *sum)
{
    for (size_t i = 0; i < sum->member_count; i++)
        member_free(&sum->members[i]);
    free(sum->members);
    sum->members = NULL;
    sum->member_count = 0;
}

/* Frees the state of the current attempt. */
static void clear_attempt(struct coord_sum *sum)
{
    clear_members(sum);
    for (size_t i = 0; i < sum->question_count; i++)
        blob_unref(&sum->questions[i].after_name);
    for (size_t i = 0; i < SUM_BUCKETS; i++) {
        free(sum->drawers[i].files);
        sum->drawers[i] = (struct sum_bucket){0};
    }
    free(sum->questions);
    free(sum->places);
    free(sum->looks);
    free(sum->lines);
    free(sum->twins);
    sum->twins = NULL;
    sum->twin_count = sum->twin_capacity = 0;
    map_free(&sum->visited);
    arena_free(&sum->arena);
    sum->questions = NULL;
    sum->places = sum->looks = NULL;
    sum->lines = NULL;
    sum->question_count = sum->open = 0;
    sum->place_count = sum->place_capacity = sum->place_asked = 0;
    sum->look_count = sum->look_capacity = sum->look_asked = sum->looks_open = 0;
    sum->line_count = sum->line_capacity = 0;
    sum->drawer = sum->record_count = 0;
}

static void sum_free(struct coord_sum *sum)
{
    clear_attempt(sum);
    blob_unref(&sum->key);
}

static int line_compare(const void *a, const void *b)
{
    const struct sum_line *one = a, *other = b;
    int order = compare_u64(other->bytes, one->bytes);
    return order ? order : slice_compare(one->name, other->name);
}

/* Encodes the totals and the largest lines. Line 0 covers the entries outside all subdirectories;
 * every other line is a subdirectory and adds one to the directory count. */
static void encode_result(struct coord_sum *sum, struct buf *out)
{
    struct sums sums = {.directories = sum->line_count - 1};
    struct buf lines = {0};
    for (size_t i = 0; i < sum->line_count; i++) {
        sums.bytes += sum->lines[i].bytes;
        sums.files += sum->lines[i].files;
        sums.directories += sum->lines[i].directories;
    }
    if (sum->limit > 0)
        qsort(sum->lines + 1, sum->line_count - 1, sizeof *sum->lines, line_compare);
    for (size_t i = 1; i < sum->line_count && sums.lines.count < sum->limit; i++) {
        const struct sum_line *line = &sum->lines[i];
        sums_line_encode(&lines, &(struct sums_line){.name = line->name,
                                                     .bytes = line->bytes,
                                                     .files = line->files,
                                                     .directories = line->directories});
        sums.lines.count++;
    }
    sums.more = sum->line_count - 1 - sums.lines.count;
    sums.lines.items = buf_slice(&lines);
    sums_encode(out, &sums);
    buf_free(&lines);
}

static void sum_end(struct core *core, struct operation *operation)
{
    struct coord_sum *sum = sum_of(operation);
    timer_cancel(core, &sum->timer);
    timer_cancel(core, &sum->deadline);
    if (!sum->op.answered) {
        struct buf value = {0};
        encode_result(sum, &value);
        struct toystore_version version = {.kind = TOYSTORE_INTERNAL,
                                           .value = slice_to_public(buf_slice(&value))};
        struct toystore_result result = {
            .status = TOYSTORE_OK, .message = "", .versions = &version, .version_count = 1};
        operation_answer(core, &sum->op, toystore_status_word(result.status));
        sum->done(core, sum->done_handle, &result);
        buf_free(&value);
    }
    sum_free(sum);
    pool_delete(&core->coord->sums, sum->op.handle);
}

void sum_fail(struct core *core, struct coord_sum *sum, enum toystore_status status,
              const char *message)
{
    operation_answer(core, &sum->op, toystore_status_word(status));
    sum->done(core, sum->done_handle,
              &(struct toystore_result){.status = status, .message = message});
    sum_move(core, sum, SUM_DONE);
}

static void on_deadline(struct core *core, struct timer *timer)
{
    sum_fail(core, pool_get(&core->coord->sums, timer->handle), TOYSTORE_UNAVAILABLE,
             "some of it has no owner that answers and has all of it");
}

/* ---- retries ---- */

static void pause_on_timer(struct core *core, struct timer *timer)
{
    sum_move(core, pool_get(&core->coord->sums, timer->handle), SUM_WHO);
}

static void sum_pause(struct core *core, struct operation *operation)
{
    struct coord_sum *sum = sum_of(operation);
    clear_attempt(sum);
    sum->attempt++;
    timer_set_after_ms(core, &sum->timer, SUM_AGAIN_MS, pause_on_timer);
}

void sum_retry(struct core *core, struct coord_sum *sum)
{
    sum_move(core, sum, SUM_PAUSE);
}

void sum_handle_failure(struct core *core, struct coord_sum *sum, const struct rpc_answer *answer,
                        uint32_t status, uint32_t oldest, uint32_t newest)
{
    struct view view = view_of(core, 0);
    if (answer->status == TOYSTORE_OK && status == TOYSTORE_STALE) {
        view.oldest = oldest;
        view.newest = newest;
        view_adopt(core, 0, &view, answer->from, REPLICA_TIMEOUT_MS, NULL, 0);
    }
    sum_retry(core, sum);
}

/* ---- requests to members ---- */

struct sum_call *sum_call_new(struct coord_sum *sum)
{
    for (size_t i = 0; i < sum->question_count; i++)
        if (!sum->questions[i].open) {
            sum->questions[i] = (struct sum_call){.open = true};
            sum->open++;
            return &sum->questions[i];
        }
    return NULL;
}

void sum_call_end(struct coord_sum *sum, struct sum_call *question)
{
    blob_unref(&question->after_name);
    question->open = false;
    sum->open--;
}

uint64_t sum_index(const struct coord_sum *sum, const struct sum_call *question)
{
    return (uint64_t)sum->attempt << 32 | (uint64_t)(question - sum->questions);
}

struct coord_sum *sum_find_request(struct core *core, uint64_t handle, uint64_t index,
                                   unsigned state, struct sum_call **ret_question)
{
    struct coord_sum *sum = pool_get(&core->coord->sums, handle);
    if (sum == NULL || index >> 32 != sum->attempt || sum->op.state != state)
        return NULL;
    *ret_question = &sum->questions[(uint32_t)index];
    return sum;
}

/* ---- choosing the members that count ---- */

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
 * index of all partitions. Returns false if some partition is left without a member. */
static bool assign_all_partitions(struct core *core, struct coord_sum *sum,
                                  const struct rpc_answer *answers, size_t count)
{
    uint32_t partitions = view_ring_size(core);
    struct blob *unassigned = blob_new((partitions + 7) / 8);
    memset(unassigned->data, 0, unassigned->size);
    for (uint32_t p = 0; p < partitions; p++)
        unassigned->data[p / 8] |= (uint8_t)(1u << (p % 8));
    sum->members = base_alloc(count * sizeof *sum->members);
    size_t most;
    do {
        struct sum_reply reply, best = {0};
        node_id id = 0;
        most = 0;
        for (size_t i = 0; i < count; i++) {
            if (answers[i].status != TOYSTORE_OK || !sum_reply_decode(answers[i].result, &reply) ||
                reply.status != TOYSTORE_OK || common_bits(reply.partitions, unassigned) <= most)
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

static void start_walk(struct core *core, struct coord_sum *sum)
{
    sum->question_count = SUM_CALLS_MAX * sum->member_count;
    sum->questions = base_alloc(sum->question_count * sizeof *sum->questions);
    sum_move(core, sum, SUM_WALK);
}

static void select_on_all_replies(struct core *core, uint64_t handle,
                                  const struct rpc_answer *answers, size_t count)
{
    struct coord_sum *sum = pool_get(&core->coord->sums, handle);
    if (sum == NULL)
        return;
    if (assign_all_partitions(core, sum, answers, count))
        start_walk(core, sum);
    else
        sum_retry(core, sum);
}

/* Asks witnesses only when the data nodes have not sufficed. */
static void query_all_members(struct core *core, struct coord_sum *sum)
{
    size_t count, kept = 0;
    node_id *ids = view_everybody(core, &count);
    for (size_t i = 0; i < count; i++)
        if (rpc_reachable(core, ids[i]) && (sum->attempt > 0 || !view_is_witness(core, ids[i])))
            ids[kept++] = ids[i];
    if (kept > 0)
        query_partitions(core, sum, ids, kept, select_on_all_replies);
    else
        sum_retry(core, sum);
    free(ids);
}

static void select_on_own_reply(struct core *core, uint64_t handle,
                                const struct rpc_answer *answers, size_t count)
{
    struct coord_sum *sum = pool_get(&core->coord->sums, handle);
    if (sum == NULL)
        return;
    if (assign_all_partitions(core, sum, answers, count)) {
        start_walk(core, sum);
        return;
    }
    clear_members(sum);
    query_all_members(core, sum);
}

static void sum_select_members(struct core *core, struct operation *operation)
{
    struct coord_sum *sum = sum_of(operation);
    if (core->config.storing)
        query_partitions(core, sum, &core->id, 1, select_on_own_reply);
    else
        query_all_members(core, sum);
}

/* ---- entry point ---- */

void coord_sum(struct core *core, const struct toystore_request *request, ask_done_fn *done,
               uint64_t handle)
{
    pool_handle own;
    if (!protocol_allows(core, PROTOCOL_SUMS)) {
        ask_refuse(core, done, handle, TOYSTORE_NO_METHOD,
                   "some members of the cluster are older and cannot count yet");
        return;
    }
    if (key_is_internal(slice_public(request->key))) {
        ask_refuse(core, done, handle, TOYSTORE_RESERVED, "");
        return;
    }
    struct coord_sum *sum = pool_new(&core->coord->sums, &own);
    if (sum == NULL) {
        ask_refuse(core, done, handle, TOYSTORE_BUSY, "too many counts under way");
        return;
    }
    sum->op = (struct operation){.table = &sum_table, .handle = own};
    sum->done = done;
    sum->done_handle = handle;
    sum->key = blob_copy(slice_public(request->key));
    sum->limit = min_size(request->limit, SUM_LINES_MAX);
    sum->timer.handle = sum->deadline.handle = own;
    timer_set_after_ms(core, &sum->deadline,
                       request->deadline_ms ? request->deadline_ms : SUM_DEADLINE_MS, on_deadline);
    sum_move(core, sum, SUM_WHO);
}

void coord_sum_init(struct coord *coord)
{
    pool_init(&coord->sums, sizeof(struct coord_sum), SUMS_MAX);
    pool_init(&coord->sum_looks, sum_lookup_size, SUMS_MAX * SUM_LOOKUPS_MAX);
}

void coord_sum_free_all(struct coord *coord)
{
    struct coord_sum *sum;
    POOL_EACH(sum, &coord->sums)
    sum_free(sum);
    pool_free(&coord->sums);
    sum_lookups_free(coord);
}
