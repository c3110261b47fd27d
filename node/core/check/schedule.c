/* schedule: starts the automatic checks. The first live storage node checks the store a week after
 * the last complete check, and after a forced removal or a merge, once no partition is moving and
 * no node is fetching chunks. It repeats a check at growing intervals if that was not complete, or
 * found copies missing that may return.
 *
 * An attempt is recorded in KEY_CHECK_ATTEMPT before it begins, and counts as failed until its
 * outcome is. A check that kills its node is therefore not repeated at once, by any node. The next
 * attempt continues from its checkpoint. */
#include "core/check/check_priv.h"

#include "core/history/cluster_snapshots_priv.h"
#include "core/members/members.h"
#include "core/members/protocol_version.h"
#include "core/move/move.h"
#include "core/move/fault_tolerance_survey.h"
#include "core/view/holders.h"
#include "core/view/view.h"
#include "rules/diverged_record_merge.h"
#include "wire/values.h"

#define META_CHECK_SINCE "check_since"

enum {
    TICK_MS = 5000,
    START_TICK_MS = 500,
    SETTLED_S = 10,
    FETCH_STALLED_S = 600,
    BACKOFF_MIN_S = 600,
    RENEW_S = BACKOFF_MIN_S / 2, /* so the back-off counts from the end of a long attempt */
    CLEAN_S = 600,               /* between two searches for outdated checkpoints */
    DAY_S = 86400,
    WEEK_S = 7 * DAY_S
};

static uint64_t now_s(const struct core *core)
{
    return core_cluster_us(core) / SECOND_US;
}

/* A time that lies ahead is from a wrong clock, and counts by its distance. */
static uint64_t age_s(const struct core *core, uint64_t then_s)
{
    return max_u64(now_s(core), then_s) - min_u64(now_s(core), then_s);
}

/* Returns the time since the last complete check, or since this node has known of none. */
static uint64_t unchecked_s(const struct core *core)
{
    const struct checker *checker = core->checker;
    uint64_t then_s = checker->last.summary.time_s;
    if (then_s == 0)
        then_s = checker->schedule.since_s;
    if (!checker->last.known || then_s == 0)
        return 0;
    return age_s(core, then_s);
}

bool check_is_overdue(const struct core *core)
{
    return unchecked_s(core) > 2ULL * WEEK_S;
}

static bool lacks_copies(const struct check_summary *summary)
{
    return summary->degraded + summary->unavailable > 0;
}

static uint64_t merges_ended(const struct core *core)
{
    return move_merges_ended(core) + core->checker->schedule.has_earlier_merge;
}

bool check_awaits_merge(const struct core *core)
{
    return merges_ended(core) > core->checker->schedule.checked_merges;
}

static void note_merges_checked(struct core *core, struct schedule_state *schedule)
{
    bool is_new = schedule->attempted_merges > schedule->checked_merges;
    schedule->checked_merges = schedule->attempted_merges;
    if (!is_new || schedule->checked_merges != merges_ended(core))
        return;
    struct batch batch = {.need = BATCH_ESSENTIAL};
    batch_remove(&batch, TOYSTORE_META, slice_str(META_MERGE_UNCHECKED));
    disk_commit(core, &batch, false, resume_to(NULL, 0, 0));
}

static void merge_on_loaded(struct core *core, const struct core_event *event, struct resume resume)
{
    (void)resume;
    core->checker->schedule.has_earlier_merge = event->status != -ENOENT;
}

/* Returns the attempts in a row that have failed. A later check by a command ends the series. */
static uint32_t failures_of(const struct core *core, const struct check_attempt *attempt)
{
    const struct check_summary *last = &last_check(core)->summary;
    return last->time_s > attempt->time_s && !lacks_copies(last) ? 0 : attempt->failures;
}

static bool has_backed_off(const struct core *core, const struct check_attempt *attempt)
{
    enum { DOUBLINGS_MAX = 16 };
    uint64_t doublings = min_u64(max_u64(failures_of(core, attempt), 1) - 1, DOUBLINGS_MAX);
    return age_s(core, attempt->time_s) >= min_u64((uint64_t)BACKOFF_MIN_S << doublings, WEEK_S);
}

/* A removal or a merge that is newer than the last attempt does not wait for the back-off. */
static bool is_due(const struct core *core)
{
    const struct last_check *last = last_check(core);
    const struct schedule_state *schedule = &core->checker->schedule;
    bool may_repeat = has_backed_off(core, &schedule->attempt);
    if (gone_count(core) > last->removed)
        return may_repeat || gone_count(core) > schedule->attempt.removed;
    /* One history may have removed the directory of a file that the other has created. */
    if (check_awaits_merge(core))
        return may_repeat || merges_ended(core) >
                                 max_u64(schedule->attempted_merges, schedule->has_earlier_merge);
    uint64_t interval_s = last->summary.time_s == 0      ? DAY_S
                          : lacks_copies(&last->summary) ? BACKOFF_MIN_S
                                                         : WEEK_S;
    return may_repeat && unchecked_s(core) >= interval_s;
}

/* A layout is finished before its new replicas have their records. */
static bool is_filling(const struct core *core, node_id id)
{
    for (uint32_t i = 0; i < view_partition_count(core); i++)
        if (holder_is_filling(core, id, i))
            return true;
    return false;
}

static bool is_moving(const struct core *core)
{
    const struct layout *newest = view_newest(core);
    for (size_t i = 0; i < newest->member_count; i++)
        if (gone_is(core, newest->members[i].id) || is_filling(core, newest->members[i].id))
            return true;
    return view_oldest(core)->number != newest->number;
}

/* ---- the record of attempts ---- */

static void begin(struct core *core, struct schedule_state *schedule);

static void attempt_on_put(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct schedule_state *schedule = &core->checker->schedule;
    (void)handle;
    if (schedule->step == ATTEMPT_RECORDING && result->status != TOYSTORE_OK)
        core_log(core, LOG_WARNING,
                 "the automatic check is postponed, because its attempt cannot be recorded: %s; "
                 "see toystore status",
                 toystore_status_meaning(result->status));
    if (schedule->step == ATTEMPT_RENEWING)
        schedule->step = ATTEMPT_RUNNING;
    else if (schedule->step == ATTEMPT_RECORDING && result->status == TOYSTORE_OK)
        schedule->step = ATTEMPT_RECORDED;
    else
        schedule->step = ATTEMPT_NONE;
    if (schedule->step == ATTEMPT_RECORDED)
        begin(core, schedule);
}

/* Dates the attempt now, and stores it. */
static void attempt_put(struct core *core, struct schedule_state *schedule, enum attempt_step step)
{
    struct buf value = {0};
    schedule->step = step;
    schedule->attempt.time_s = now_s(core);
    schedule->renew_due_us = core->now_us + RENEW_S * SECOND_US;
    check_attempt_encode(&value, &schedule->attempt);
    check_put(core, KEY_CHECK_ATTEMPT, buf_slice(&value), attempt_on_put, 0);
    buf_free(&value);
}

/* A malformed or corrupt record counts as none, and the new attempt replaces it. */
static void attempt_on_get(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct schedule_state *schedule = &core->checker->schedule;
    struct check_attempt *attempt = &schedule->attempt;
    (void)handle;
    schedule->step = ATTEMPT_NONE;
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND &&
        result->status != TOYSTORE_IO)
        return;
    if (result->version_count == 0 ||
        !check_attempt_decode(slice_public(result->versions[0].value), attempt))
        *attempt = (struct check_attempt){0};
    if (!is_due(core))
        return;
    attempt->failures = (uint32_t)min_u64(failures_of(core, attempt) + 1ULL, UINT32_MAX);
    attempt->removed = gone_count(core);
    schedule->attempted_merges = merges_ended(core);
    attempt_put(core, schedule, ATTEMPT_RECORDING);
}

/* ---- waiting for chunks ---- */

/* A check would report the chunks that a node has yet to fetch as missing copies. But a fetch that
 * does not advance must not keep it from finding a loss. */
static bool awaits_fetch(const struct core *core, struct fetch_sample *sample,
                         struct survey_finding fetching)
{
    if (fetching.node == 0)
        return false;
    if (fetching.node == sample->node) {
        if (core->now_us < sample->taken_us + FETCH_STALLED_S * SECOND_US)
            return true;
        if (fetching.chunks >= sample->chunks)
            return false;
    }
    *sample = (struct fetch_sample){fetching.node, fetching.chunks, core->now_us};
    return true;
}

static void attempt_on_surveyed(struct core *core, uint64_t handle,
                                const struct survey_result *result)
{
    struct schedule_state *schedule = &core->checker->schedule;
    (void)handle;
    if (awaits_fetch(core, &schedule->fetching, result->fetching) || core->stopping) {
        schedule->step = ATTEMPT_NONE;
        schedule->settled_us = core->now_us;
        return;
    }
    schedule->fetching.node = 0;
    schedule->step = ATTEMPT_READING;
    check_get(core, KEY_CHECK_ATTEMPT, attempt_on_get, 0);
}

/* ---- the check ---- */

static void begin(struct core *core, struct schedule_state *schedule)
{
    struct check_options options = {.is_automatic = true, .continues = true};
    schedule->running = check_begin_lasting(core, slice_of(NULL, 0), slice_of(NULL, 0), options);
    if (schedule->running == 0)
        return;
    schedule->step = ATTEMPT_RUNNING;
    schedule->failures = schedule->attempt.failures;
    core_log(core, LOG_INFO, "starting an automatic check of the store");
}

static void follow(struct core *core, struct schedule_state *schedule)
{
    const struct check *check = check_find(core, schedule->running);
    const struct check_result *result = check ? check_result(core, schedule->running) : NULL;
    if (schedule->step == ATTEMPT_RENEWING)
        return;
    if (check != NULL && result == NULL) {
        if (core->now_us < schedule->renew_due_us)
            return;
        /* Attempts that keep minutes of work come to an end, however often the node restarts. */
        if (check->checkpoint.saves > 0)
            schedule->attempt.failures = 1;
        attempt_put(core, schedule, ATTEMPT_RENEWING);
        return;
    }
    bool is_complete = result != NULL && check->problem[0] == '\0';
    if (is_complete || (result != NULL && check->scratch.error != 0))
        schedule->attempt.failures = schedule->failures;
    if (is_complete) {
        core_log(core, LOG_INFO, "the automatic check has ended with %zu findings",
                 result->finding_count);
        if (!check->checkpoint.has_continued) /* it may have begun before the last merge */
            note_merges_checked(core, schedule);
    } else if (result != NULL) {
        core_log(core, LOG_WARNING, "the automatic check was not complete: %s", check->problem);
    }
    if (is_complete && !lacks_copies(&result->summary))
        schedule->attempt.failures = 0;
    check_end_reported(core, schedule->running);
    schedule->running = 0;
    attempt_put(core, schedule, ATTEMPT_ENDING);
}

/* The time is on the disk, so that a node that restarts often still gets to its first check. */
static void since_on_loaded(struct core *core, const struct core_event *event, struct resume resume)
{
    struct schedule_state *schedule = &core->checker->schedule;
    (void)resume;
    if (event->status == 0) {
        struct cursor cursor = cursor_of(blob_slice(event->bytes));
        if (cursor_u64(&cursor, &schedule->since_s))
            return;
    }
    struct batch batch = {0};
    struct buf value = {0};
    schedule->since_s = now_s(core);
    wire_put_U64(&value, schedule->since_s);
    batch_put(&batch, TOYSTORE_META, slice_str(META_CHECK_SINCE), buf_slice(&value));
    disk_commit(core, &batch, false, resume_to(NULL, 0, 0));
    buf_free(&value);
}

static void schedule_on_tick(struct core *core, struct timer *timer)
{
    struct checker *checker = core->checker;
    struct schedule_state *schedule = &checker->schedule;
    if (core->stopping)
        return;
    timer_set_after_ms(core, timer, checker->last.known ? TICK_MS : START_TICK_MS,
                       schedule_on_tick);
    if (!core->ready || !protocol_allows(core, PROTOCOL_CHECKS))
        return;
    if (core->now_us >= schedule->clean_due_us) {
        schedule->clean_due_us = core->now_us + CLEAN_S * SECOND_US;
        slots_clean(core);
    }
    if (!schedule->has_asked_since)
        disk_load(core, TOYSTORE_META, slice_str(META_CHECK_SINCE),
                  resume_to(since_on_loaded, 0, 0));
    schedule->has_asked_since = true;
    if (core->now_us >= schedule->read_due_us)
        last_check_read(core, NULL);
    if (schedule->settled_us == 0 || is_moving(core))
        schedule->settled_us = core->now_us;
    if (schedule->running != 0) {
        follow(core, schedule);
    } else if (schedule->step == ATTEMPT_RECORDED) {
        begin(core, schedule);
    } else if (schedule->step == ATTEMPT_NONE && checker->last.known && keeper_is_first(core) &&
               is_due(core) && core->now_us - schedule->settled_us >= SETTLED_S * SECOND_US &&
               survey_start(core, SURVEY_QUICK, 0, attempt_on_surveyed, 0)) {
        schedule->step = ATTEMPT_SURVEYING;
    }
}

void checker_start(struct core *core)
{
    if (!core->config.storing)
        return;
    disk_load(core, TOYSTORE_META, slice_str(META_MERGE_UNCHECKED),
              resume_to(merge_on_loaded, 0, 0));
    core->checker->schedule.clean_due_us = core->now_us + CLEAN_S * SECOND_US;
    timer_set_after_ms(core, &core->checker->schedule.tick, START_TICK_MS, schedule_on_tick);
}
