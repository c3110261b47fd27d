/* usage_count_coordinator: counts the recursive usage of a directory
 * (protocol/directory-usage.md#counting-a-tree), in rounds. A job on another thread advances the
 * census, and then each of the census's tasks gets one request. A task whose request has failed
 * stays as it is, and is sent again once the members have been chosen anew.
 *
 * If the temporary file fails, as on a full disk, the count starts over in memory. */
#include "core/coord/usage/usage_count_coordinator.h"
#include "core/members/protocol_version.h"

#include <stdio.h>

enum {
    AGAIN_MS = 100,
    DEADLINE_MS = 60000, /* the default, without progress */
    BUFFER_SIZE = 2 << 20,
    IN_MEMORY_BYTES_MAX = 256 << 20
};

#define STATE(name) SUM_##name
#define TO(name)    (1u << SUM_##name)

static void sum_census(struct core *core, struct operation *operation);
static void sum_pause(struct core *core, struct operation *operation);
static void sum_end(struct core *core, struct operation *operation);

#define SUM_STATES(S)                                                                              \
    S(NEW, NULL, TO(CENSUS))                                                                       \
    S(CENSUS, sum_census, TO(CENSUS) | TO(WHO) | TO(ASK) | TO(PAUSE) | TO(DONE))                   \
    S(WHO, sum_select_members, TO(ASK) | TO(PAUSE) | TO(DONE))                                     \
    S(ASK, sum_ask, TO(CENSUS) | TO(DONE))                                                         \
    S(PAUSE, sum_pause, TO(WHO) | TO(DONE))                                                        \
    S(DONE, sum_end, 0)

/* Requests are open only within a round, and a round has members. */
static bool sum_holds(struct operation *operation)
{
    const struct coord_sum *sum = sum_of(operation);
    return operation->state == SUM_DONE ||
           (sum->open == 0 && (operation->state != SUM_ASK || sum->member_count > 0));
}

OPERATION_TABLE_THAT(sum_table, "sum", SUM_STATES, sum_holds)

void sum_move(struct core *core, struct coord_sum *sum, unsigned state)
{
    operation_move(core, &sum->op, state);
}

/* A check names its temporary file by its handle, which never has this bit. */
static uint64_t file_of(const struct coord_sum *sum)
{
    return sum->op.handle | UINT64_C(1) << 63;
}

/* ---- the end ---- */

static void sum_free(struct coord_sum *sum)
{
    sum_clear_members(sum);
    census_free(&sum->census);
    buf_free(&sum->asked);
    blob_unref(&sum->key);
}

static void sum_end(struct core *core, struct operation *operation)
{
    struct coord_sum *sum = sum_of(operation);
    assert(sum->op.answered);
    sum_free(sum);
    pool_delete(&core->coord->sums, sum->op.handle);
}

/* Calls `done`, unless `result` is NULL. A job that is running keeps the count until it returns. */
static void sum_answer(struct core *core, struct coord_sum *sum,
                       const struct toystore_result *result)
{
    timer_cancel(core, &sum->pause);
    timer_cancel(core, &sum->deadline);
    scratch_file_delete(core, file_of(sum));
    operation_answer(core, &sum->op, result ? toystore_status_word(result->status) : "nothing");
    if (result != NULL)
        sum->done(core, sum->done_handle, result);
    if (sum->op.state != SUM_CENSUS)
        sum_move(core, sum, SUM_DONE);
}

static void sum_fail(struct core *core, struct coord_sum *sum, enum toystore_status status,
                     const char *message)
{
    sum_answer(core, sum, &(struct toystore_result){.status = status, .message = message});
}

static void sum_on_deadline(struct core *core, struct timer *timer)
{
    struct coord_sum *sum = pool_get(&core->coord->sums, timer->handle);
    if (sum->is_deadline_fixed)
        sum_fail(core, sum, TOYSTORE_TIMEOUT, "the count has not ended in time");
    else if (sum->op.state == SUM_CENSUS && sum->failures == 0) /* it waits for no member */
        sum_on_progress(core, sum);
    else
        sum_fail(core, sum, TOYSTORE_UNAVAILABLE,
                 "a part of the directory has no replica that answers and is up to date");
}

void sum_on_progress(struct core *core, struct coord_sum *sum)
{
    sum->failures = 0;
    if (!sum->is_deadline_fixed)
        timer_set_after_ms(core, &sum->deadline, sum->deadline_ms, sum_on_deadline);
}

/* ---- the census's job ---- */

static void begin_census(const struct core *core, struct coord_sum *sum, size_t lines)
{
    uint32_t size = core->config.check_buffer_size;
    census_init(&sum->census, blob_slice(sum->key), lines, size != 0 ? size : BUFFER_SIZE);
}

static void job_run(struct scratch_job *job, struct scratch_file *file)
{
    struct coord_sum *sum = container_of(job, struct coord_sum, job);
    struct scratch *scratch = &sum->census.scratch;
    scratch->file = sum->file_problem[0] == '\0' ? file : NULL;
    census_advance(&sum->census);
    if (scratch->error != 0)
        scratch_explain(scratch, sum->file_problem, sizeof sum->file_problem);
    scratch->file = NULL;
}

/* Answers if the census has ended, or cannot go on. */
static void answer_if_ended(struct core *core, struct coord_sum *sum)
{
    const struct census *census = &sum->census;
    if (census->phase == CENSUS_COMPLETE) {
        struct toystore_version version = {.kind = TOYSTORE_INTERNAL,
                                           .value = slice_to_public(buf_slice(&census->result))};
        sum_answer(
            core, sum,
            &(struct toystore_result){.message = "", .versions = &version, .version_count = 1});
    } else if (census->phase == CENSUS_MALFORMED) {
        sum_fail(core, sum, TOYSTORE_IO, "a replica has sent a malformed reply");
    } else if (sum->file_problem[0] != '\0' &&
               census_buffered_bytes(census) > IN_MEMORY_BYTES_MAX) {
        char message[sizeof sum->file_problem + 120];
        snprintf(message, sizeof message, "on %.60s, %s, or count a subdirectory", core->self.name,
                 sum->file_problem);
        sum_fail(core, sum, TOYSTORE_NO_SPACE, message);
    }
}

static void job_on_event(struct core *core, const struct core_event *event, struct resume resume)
{
    struct coord_sum *sum = pool_get(&core->coord->sums, resume.handle);
    if (event->more)
        return;
    if (!sum->op.answered && sum->census.scratch.error != 0) {
        size_t lines = sum->census.lines_wanted;
        census_free(&sum->census);
        begin_census(core, sum, lines);
        scratch_file_delete(core, file_of(sum));
        sum_move(core, sum, SUM_CENSUS);
        return;
    }
    if (!sum->op.answered)
        answer_if_ended(core, sum);
    if (sum->op.answered)
        sum_move(core, sum, SUM_DONE);
    else if (sum->member_count > 0)
        sum_move(core, sum, SUM_ASK);
    else
        sum_move(core, sum, sum->asked.size > 0 ? SUM_PAUSE : SUM_WHO);
}

static void sum_census(struct core *core, struct operation *operation)
{
    struct coord_sum *sum = sum_of(operation);
    scratch_job_start(core, file_of(sum), &sum->job, resume_to(job_on_event, sum->op.handle, 0));
}

/* ---- retries ---- */

static void pause_on_timer(struct core *core, struct timer *timer)
{
    sum_move(core, pool_get(&core->coord->sums, timer->handle), SUM_WHO);
}

static void sum_pause(struct core *core, struct operation *operation)
{
    struct coord_sum *sum = sum_of(operation);
    sum->failures++;
    timer_set_after_ms(core, &sum->pause, AGAIN_MS, pause_on_timer);
}

/* ---- entry points ---- */

uint64_t coord_sum_paced(struct core *core, const struct toystore_request *request,
                         enum pace_priority priority, ask_done_fn *done, uint64_t handle)
{
    pool_handle own;
    if (!protocol_allows(core, PROTOCOL_SUMS)) {
        ask_refuse(core, done, handle, TOYSTORE_NO_METHOD,
                   "some members of the cluster are older and cannot count yet");
        return 0;
    }
    if (key_is_internal(slice_public(request->key))) {
        ask_refuse(core, done, handle, TOYSTORE_RESERVED, "");
        return 0;
    }
    struct coord_sum *sum = pool_new(&core->coord->sums, &own);
    if (sum == NULL) {
        ask_refuse(core, done, handle, TOYSTORE_BUSY, "too many counts under way");
        return 0;
    }
    sum->op = (struct operation){.table = &sum_table, .handle = own};
    sum->done = done;
    sum->done_handle = handle;
    sum->key = blob_copy(slice_public(request->key));
    sum->priority = priority;
    sum->deadline_ms = request->deadline_ms ? request->deadline_ms : DEADLINE_MS;
    sum->is_deadline_fixed = request->after == 1;
    sum->pause.handle = sum->deadline.handle = own;
    sum->job.run = job_run;
    begin_census(core, sum, request->limit);
    timer_set_after_ms(core, &sum->deadline, sum->deadline_ms, sum_on_deadline);
    sum_move(core, sum, SUM_CENSUS);
    return own;
}

void coord_sum(struct core *core, const struct toystore_request *request, ask_done_fn *done,
               uint64_t handle)
{
    coord_sum_paced(core, request, PACE_FOREGROUND, done, handle);
}

void coord_sum_cancel(struct core *core, uint64_t count)
{
    struct coord_sum *sum = pool_get(&core->coord->sums, count);
    if (sum != NULL && !sum->op.answered)
        sum_answer(core, sum, NULL);
}

void coord_sum_init(struct coord *coord)
{
    pool_init(&coord->sums, sizeof(struct coord_sum), SUMS_MAX);
    sum_lookups_init(coord);
}

void coord_sum_free_all(struct coord *coord)
{
    struct coord_sum *sum;
    POOL_EACH(sum, &coord->sums)
    sum_free(sum);
    pool_free(&coord->sums);
    sum_lookups_free(coord);
}
