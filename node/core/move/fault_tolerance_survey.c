/* fault_tolerance_survey: the steps of a fault tolerance survey; see fault_tolerance_survey.h. ASK
 * sends Missing to every storage node that seems alive, which is all that a quick survey does. A
 * thorough one ends there too if the answers already rule a removal out. Otherwise it compares the
 * replicas' Merkle trees in rounds, while anti-entropy makes them equal. CONFIRM then asks again,
 * because a replica that has gained a head may lack its body. A node that does not answer counts as
 * having nothing. */
#include "core/move/fault_tolerance_survey_priv.h"

#include "core/members/members.h"
#include "core/move/move_priv.h"

#include <stdlib.h>

enum {
    SURVEYS_MAX = 64,
    COMPARE_ROUNDS_MIN = 3, /* the first may only learn the replicas' epochs */
    COMPARE_MS = 3000,      /* no further round begins after this time */
    COMPARE_PAUSE_MS = 100,
    /* A removal is noted for much longer than the answers that allow it are valid. */
    ANSWERS_VALID_MS = 2 * SURVEY_TIMEOUT_MS,
    REMOVAL_NOTED_MS = 30000
};

struct removal_note {
    node_id leaver;
    uint64_t until_us;
};

enum { SURVEY_NEW, SURVEY_ASK, SURVEY_COMPARE, SURVEY_PAUSE, SURVEY_CONFIRM, SURVEY_DONE };

#define STATE(name) SURVEY_##name
#define TO(name)    (1U << SURVEY_##name)

static void survey_ask(struct core *core, struct operation *operation);
static void survey_round(struct core *core, struct operation *operation);
static void survey_pause(struct core *core, struct operation *operation);
static void survey_end(struct core *core, struct operation *operation);

#define SURVEY_ROWS(S)                                                                             \
    S(NEW, NULL, TO(ASK))                                                                          \
    S(ASK, survey_ask, TO(COMPARE) | TO(DONE))                                                     \
    S(COMPARE, survey_round, TO(PAUSE) | TO(CONFIRM) | TO(DONE))                                   \
    S(PAUSE, survey_pause, TO(COMPARE))                                                            \
    S(CONFIRM, survey_ask, TO(DONE))                                                               \
    S(DONE, survey_end, 0)

/* No request of an earlier state is still open. */
static bool survey_holds(struct operation *operation)
{
    return container_of(operation, struct survey, op)->open_calls == 0;
}

OPERATION_TABLE_THAT(survey_table, "survey", SURVEY_ROWS, survey_holds)

struct surveys *surveys_new(void)
{
    struct surveys *surveys = base_alloc(sizeof *surveys);
    pool_init(&surveys->running, sizeof(struct survey), SURVEYS_MAX);
    pool_init(&surveys->calls, sizeof(struct compare_call),
              (size_t)SURVEYS_MAX * COMPARE_CALLS_MAX);
    return surveys;
}

static void survey_clear(struct survey *survey)
{
    for (uint32_t i = 0; i < survey->partition_count; i++)
        free(survey->partitions[i].buckets);
    free(survey->partitions);
    free(survey->nodes);
}

void surveys_free(struct surveys *surveys)
{
    struct survey *survey;
    POOL_EACH(survey, &surveys->running)
    {
        survey_clear(survey);
    }
    pool_free(&surveys->running);
    pool_free(&surveys->calls);
    free(surveys->notes);
    free(surveys);
}

struct survey *survey_of(struct core *core, uint64_t handle)
{
    return pool_get(&core->move->surveys->running, handle);
}

/* ---- concurrent removals ---- */

static bool is_in_live_layout(const struct core *core, node_id id)
{
    return layout_find(view_newest(core), id) != NULL || layout_find(view_oldest(core), id) != NULL;
}

uint32_t survey_note_removal(struct core *core, node_id leaver, struct buf *ids)
{
    struct surveys *surveys = core->move->surveys;
    size_t kept = 0;
    uint32_t count = 0;
    for (size_t i = 0; i < surveys->note_count; i++) {
        struct removal_note note = surveys->notes[i];
        if (note.until_us > core->now_us && note.leaver != leaver)
            surveys->notes[kept++] = note;
    }
    if (is_in_live_layout(core, leaver)) {
        surveys->notes = base_realloc(surveys->notes, (kept + 1) * sizeof *surveys->notes);
        surveys->notes[kept++] =
            (struct removal_note){leaver, core->now_us + REMOVAL_NOTED_MS * 1000ULL};
    }
    surveys->note_count = kept;
    for (; count < kept; count++)
        wire_put_NODE(ids, surveys->notes[count].leaver);
    for (size_t i = 0; i < gone_count(core); i++)
        if (is_in_live_layout(core, gone_at(core, i))) {
            wire_put_NODE(ids, gone_at(core, i));
            count++;
        }
    return count;
}

/* ---- the states ---- */

static void survey_end(struct core *core, struct operation *operation)
{
    struct survey *survey = container_of(operation, struct survey, op);
    struct survey_result result = survey_evaluate(core, survey);
    survey_done_fn *done = survey->done;
    uint64_t handle = survey->done_handle;
    if (result.silent.node == 0 && core->now_us - survey->asked_us > ANSWERS_VALID_MS * 1000ULL)
        result.silent.node = core->id; /* this process was paused */
    operation_answer(core, operation, tolerance_keeps_all(&result.now) ? "kept" : "not kept");
    survey_clear(survey);
    pool_delete(&core->move->surveys->running, operation->handle);
    done(core, handle, &result);
}

static bool is_worth_comparing(const struct core *core, const struct survey *survey)
{
    struct survey_result result = survey_evaluate(core, survey);
    return tolerance_keeps_all(&result.at_best) && result.silent.node == 0 &&
           result.other_view.node == 0 && result.fetching.node == 0;
}

static void survey_on_answers(struct core *core, uint64_t handle, const struct rpc_answer *answers,
                              size_t count)
{
    struct survey *survey = survey_of(core, handle);
    survey_absorb(core, survey, answers, count);
    bool compares = survey->op.state == SURVEY_ASK && survey->depth == SURVEY_THOROUGH &&
                    is_worth_comparing(core, survey);
    operation_move(core, &survey->op, compares ? SURVEY_COMPARE : SURVEY_DONE);
}

/* This node is always asked, so that the removals that it has noted are heard too. */
static void survey_ask(struct core *core, struct operation *operation)
{
    struct survey *survey = container_of(operation, struct survey, op);
    bool is_quick = survey->depth == SURVEY_QUICK;
    bool is_last = is_quick || operation->state == SURVEY_CONFIRM;
    node_id *ids = base_alloc((survey->node_count + 1) * sizeof *ids);
    size_t count = 0;
    for (size_t i = 0; i < survey->node_count; i++)
        if (survey->nodes[i].answer != ANSWER_NONE) {
            survey->nodes[i].answer = ANSWER_AWAITED;
            ids[count++] = survey->nodes[i].id;
        }
    if (survey_node(survey, core->id) == NULL || count == 0)
        ids[count++] = core->id;
    survey->asked_us = core->now_us;
    members_call(core, ids, count, METHOD_MISSING,
                 RPC_PARAMS(survey_request, {.asker = core->id,
                                             .oldest = survey->oldest,
                                             .newest = survey->newest,
                                             .leaver = is_last ? survey->leaver : 0}),
                 is_quick ? REPLICA_TIMEOUT_MS : SURVEY_TIMEOUT_MS, survey_on_answers,
                 operation->handle);
    free(ids);
}

static void survey_round(struct core *core, struct operation *operation)
{
    survey_compare(core, container_of(operation, struct survey, op));
}

void survey_on_round_end(struct core *core, struct survey *survey)
{
    bool has_time = ++survey->rounds < COMPARE_ROUNDS_MIN ||
                    core->now_us - survey->began_us < COMPARE_MS * 1000ULL;
    if (!survey_is_current(core, survey) || !is_worth_comparing(core, survey))
        operation_move(core, &survey->op, SURVEY_DONE);
    else if (has_time && !survey_has_compared_all(core, survey))
        operation_move(core, &survey->op, SURVEY_PAUSE);
    else
        operation_move(core, &survey->op, SURVEY_CONFIRM);
}

static void survey_on_pause_end(struct core *core, struct timer *timer)
{
    operation_move(core, &container_of(timer, struct survey, pause)->op, SURVEY_COMPARE);
}

static void survey_pause(struct core *core, struct operation *operation)
{
    timer_set_after_ms(core, &container_of(operation, struct survey, op)->pause, COMPARE_PAUSE_MS,
                       survey_on_pause_end);
}

/* ---- starting ---- */

static int compare_nodes(const void *a, const void *b)
{
    return compare_u64(((const struct surveyed_node *)a)->id,
                       ((const struct surveyed_node *)b)->id);
}

static void add_node(const struct core *core, struct survey *survey, node_id id)
{
    bool asks = id != survey->leaver && !gone_is(core, id) && members_alive(core, id);
    survey->nodes[survey->node_count++] =
        (struct surveyed_node){.id = id, .answer = asks ? ANSWER_AWAITED : ANSWER_NONE};
}

bool survey_start(struct core *core, enum survey_depth depth, node_id leaver, survey_done_fn *done,
                  uint64_t handle)
{
    const struct layout *oldest = view_oldest(core), *newest = view_newest(core);
    pool_handle own;
    struct survey *survey = newest != NULL ? pool_new(&core->move->surveys->running, &own) : NULL;
    if (survey == NULL)
        return false;
    *survey = (struct survey){.op = {.table = &survey_table, .handle = own},
                              .depth = depth,
                              .leaver = leaver,
                              .done = done,
                              .done_handle = handle,
                              .oldest = oldest->number,
                              .newest = newest->number,
                              .partition_count = layout_partition_count(oldest),
                              .began_us = core->now_us};
    survey->partitions = base_alloc(survey->partition_count * sizeof *survey->partitions);
    for (uint32_t i = 0; i < survey->partition_count; i++) {
        survey->partitions[i].known.unknown = UINT32_MAX;
        survey->partitions[i].view = view_of(core, i);
    }
    survey->nodes =
        base_alloc((oldest->member_count + newest->member_count) * sizeof *survey->nodes);
    for (size_t i = 0; i < newest->member_count; i++)
        add_node(core, survey, newest->members[i].id);
    for (size_t i = 0; i < oldest->member_count; i++)
        if (layout_find(newest, oldest->members[i].id) == NULL)
            add_node(core, survey, oldest->members[i].id);
    qsort(survey->nodes, survey->node_count, sizeof *survey->nodes, compare_nodes);
    operation_move(core, &survey->op, SURVEY_ASK);
    return true;
}
